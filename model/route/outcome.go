package route

import (
	"maps"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// outcomeMemory is how long the last call of a backend counts for its health.
const outcomeMemory = 24 * time.Hour

// Outcome is the result of the last call that says something about a backend as a whole.
type Outcome struct {
	At time.Time `json:"at"`
	// Failure is "" if the backend has answered.
	Failure string `json:"failure,omitempty"`
}

// Outcomes returns the recent outcomes by backend. They don't affect routing.
func (r *Router) Outcomes() map[string]Outcome {
	h := r.health
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.outcomes, func(_ string, o Outcome) bool { return h.now().Sub(o.At) > outcomeMemory })
	return maps.Clone(h.outcomes)
}

// causeOf describes a failure to any tenant. The error's own message may quote a prompt. reason is
// set if the failure lasts until an operator acts.
func causeOf(err error) (cause, reason string) {
	switch f := fault.Of(err); {
	case f.Details["reason"] == "credit":
		return "the account has no credit left", "credit"
	case f.Details["reason"] == "key":
		return "the server refused this node's key, or the key can't be read", "key"
	case f.Code == fault.Timeout:
		return "calls time out", ""
	case model.ScopeOf(err) == model.ScopeBackend:
		return "the server is unreachable", ""
	}
	return "the server returns errors", ""
}

// refusal returns the error for a call that c holds back because of earlier failures.
func (c *circuit) refusal(s subject, wait time.Duration) error {
	e := fault.New(fault.Unavailable,
		"The %s has failed repeatedly, so its circuit breaker is open: %s. Retry later or use another model.", s.name(), c.cause)
	if c.reason != "" {
		e = e.With("reason", c.reason)
	}
	return e.With("service", s.backend).After(wait)
}
