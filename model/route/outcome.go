package route

import (
	"maps"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/sending"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/ratelimit"
)

// outcomeMemory is how long the last call of a backend counts for its health.
const outcomeMemory = 24 * time.Hour

// Outcome is the result of the last call that says something about a backend as a whole.
type Outcome struct {
	At time.Time `json:"at"`
	// Failure is "" if the backend has answered.
	Failure string `json:"failure,omitempty"`
	// Limit is the limit that the backend has hit lately, if any. It doesn't affect At.
	Limit Limit `json:"limit,omitzero"`
	// Unreachable says that the member's last attempt had no connection, even if no circuit is open yet.
	Unreachable bool `json:"unreachable,omitempty"`
	// Models are the backend's ModelOutcomes, if they were asked for.
	Models []ModelOutcome `json:"models,omitempty"`
}

// ModelOutcome is a model's last answer, or the last failure of one whose circuit is open for one tenant.
type ModelOutcome struct {
	Model string    `json:"model"`
	At    time.Time `json:"at"`
	// Failure and TenantID are "" for an answer.
	Failure  string `json:"failure,omitempty"`
	TenantID string `json:"tenant_id,omitempty"`
}

// limitMemory is the least time for which a limit is reported after its last refusal.
const limitMemory = time.Minute

// Limit is a limit of a backend's account that has refused a call.
type Limit struct {
	At    time.Time `json:"at"`
	Model string    `json:"model"`
	// Name is a fixed phrase, such as "daily limit on tokens".
	Name string `json:"name"`
	// Until is the end of the wait that the provider has asked for, or zero.
	Until time.Time `json:"until,omitzero"`
	// Exhausted says that it is a daily limit, and that the model has served no call since.
	Exhausted bool `json:"exhausted,omitempty"`
}

// supersedes reports whether l is more important to report than other, which may be zero.
func (l Limit) supersedes(other Limit) bool {
	if l.Exhausted != other.Exhausted {
		return l.Exhausted
	}

	return !l.At.Before(other.At)
}

// limited records the limit that has refused a call. The caller holds h.mu.
func (h *health) limited(t model.Target, err error) {
	limit, _ := ratelimit.Of(err)

	hit := Limit{At: h.now(), Model: t.Model, Name: limit.String(), Exhausted: limit.Daily}
	if limit.Wait > 0 {
		hit.Until = hit.At.Add(limit.Wait)
	}

	if hit.supersedes(h.limits[t.Backend]) {
		h.limits[t.Backend] = hit
	}
}

// served records that a model's limit isn't exhausted. The caller holds h.mu.
func (h *health) served(t model.Target) {
	if l := h.limits[t.Backend]; l.Exhausted && l.Model == t.Model {
		l.Exhausted = false
		h.limits[t.Backend] = l
	}
}

// Outcomes returns the recent outcomes by backend. They don't affect routing.
func (r *Router) Outcomes() map[string]Outcome {
	h := r.health
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.outcomes, func(_ string, o Outcome) bool { return h.now().Sub(o.At) > outcomeMemory })
	maps.DeleteFunc(h.limits, func(_ string, l Limit) bool {
		if l.Exhausted && l.Until.IsZero() {
			return h.now().Sub(l.At) > outcomeMemory
		}

		return h.now().Sub(l.At) > limitMemory && h.now().After(l.Until)
	})

	outcomes := maps.Clone(h.outcomes)
	for backend, l := range h.limits {
		o := outcomes[backend]
		o.Limit = l
		outcomes[backend] = o
	}

	for backend, c := range h.circuits {
		if c.cause == causeUnreachable && c.reach == everybody { // never that of a model
			o := outcomes[backend]
			o.Unreachable = true
			outcomes[backend] = o
		}
	}

	return outcomes
}

// modelMemory is how long a ModelOutcome is reported. A tenant may never call a model again that has failed.
const modelMemory = time.Hour

// ModelOutcomes returns the recent outcomes of single models, by backend.
func (r *Router) ModelOutcomes() map[string][]ModelOutcome {
	h := r.health
	h.mu.Lock()
	defer h.mu.Unlock()

	outcomes := make(map[string][]ModelOutcome)
	add := func(id string, o ModelOutcome) {
		backend, name, isModel := strings.Cut(id, "/")
		if isModel && h.now().Sub(o.At) <= modelMemory {
			o.Model = name
			outcomes[backend] = append(outcomes[backend], o)
		}
	}

	for id, s := range h.seen {
		add(id, ModelOutcome{At: s.at})
	}
	for id, c := range h.circuits {
		if c.IsOpen() && c.reach != everybody {
			add(id, ModelOutcome{At: c.failedAt, Failure: c.cause, TenantID: c.last.tenantID})
		}
	}
	return outcomes
}

const causeUnreachable = "the server is unreachable"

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
		return causeUnreachable, ""
	}
	return "the server returns errors", ""
}

// refusal returns the error for a call that c holds back because of earlier failures.
func (c *breaker) refusal(s subject, wait time.Duration) error {
	e := fault.New(fault.Unavailable,
		"The %s has failed repeatedly, so its circuit breaker is open: %s. Retry later or use another model.", s.name(), c.cause)
	if c.reason != "" {
		e = e.With("reason", c.reason)
	}
	e = e.With("service", s.backend).After(wait)

	if c.cause == causeUnreachable {
		return sending.MarkUnreachable(e)
	}
	return e
}
