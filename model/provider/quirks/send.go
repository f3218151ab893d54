package quirks

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/transport"
)

// maxForms limits how often one call is repeated in another form.
const maxForms = 6

// Memory remembers the forms of a backend's requests. The zero value is ready for use.
type Memory struct{ Cache[Form] }

// Send sends req in the form that a model wants, and returns that form. If it isn't known, the service's refusals tell: reason returns
// the message of one.
func (m *Memory) Send(
	ctx context.Context, c *transport.Client, name string, req *model.ChatRequest,
	request func(Form) transport.Request, reason func(*transport.Refusal) string,
) (*transport.Response, Form, error) {
	known := m.Of(ctx, name, req)
	form := known
	for range maxForms {
		resp, err := c.Do(ctx, request(form))
		if err == nil {
			if lasting := form.Lasting(); lasting != known {
				m.Keep(ctx, name, req, lasting)
			}
			return resp, form, nil
		}
		var refusal *transport.Refusal
		if !errors.As(err, &refusal) || !aboutForm(refusal.Status, reason(refusal)) {
			return nil, form, err
		}
		next, learned := form.Learn(reason(refusal))
		if !learned {
			return nil, form, err
		}
		form = next
	}
	return nil, form, c.Odd("a new refusal for every form of the request")
}

// aboutForm reports whether a refusal can be about the form of a request. Bedrock answers 403 to cache
// points for a model without a cache.
func aboutForm(status int, reason string) bool {
	return status == http.StatusBadRequest || status == http.StatusForbidden && strings.Contains(reason, "prompt caching")
}
