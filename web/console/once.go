package console

import (
	"net/http"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
)

// noteOutcome remembers an error after which the form's change may have been made all the same.
func (q *request) noteOutcome(err error) {
	if err == nil {
		return
	}

	switch fault.Of(err).Code {
	case fault.Timeout, fault.Unavailable, fault.Internal:
		q.outcomeUnknown = true
	}
}

// once returns the idempotency key for a form's hidden field. While the outcome of the submitted form is
// unknown, the key stays the same, so that submitting the form again has no second effect.
func (q *request) once(field string) string {
	sent := q.sent.values.Get(field) // a form's page may be shown by a request of its own
	if sent != "" && q.outcomeUnknown && q.sent.method == http.MethodPost {
		return sent
	}
	return id.New(id.Idempotency)
}
