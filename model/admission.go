package model

import (
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/limiter"
)

// Limited is implemented by calls that can be admitted by the node's limiter. Calls for which it
// isn't used, such as those of Gateway.Chat, never wait.
type Limited interface {
	// LimiterKeys returns the models that are worth waiting for, in the order of the route. It leaves
	// out those that are failing, or paused for longer than patience.
	LimiterKeys(patience time.Duration) []limiter.Key
	// Limit makes Do call only the models that a admits.
	Limit(a *Admission)
}

// Admission connects a call with the limiter.
type Admission struct {
	Set *limiter.Set
	// Ticket admits one of the call's models, or is nil. The caller must end it, in case Do hasn't.
	Ticket *limiter.Ticket
	// Advice and RetryAfter are set by Do, from the last backend that it has called.
	limiter.Advice
	RetryAfter time.Duration
	// Only restricts the call to some of its models, unless it is empty.
	Only []limiter.Key

	denied []limiter.Key // models that had no room
	failed bool          // a model has failed for another reason than a limit
}

// Untried returns the models that had no room for a call which another model has failed. The next
// attempt must queue for these alone, or it would be admitted to the failing one again.
func (a *Admission) Untried() []limiter.Key {
	if !a.failed {
		return nil
	}
	return a.denied
}

// restrict returns the candidates that Only allows. a may be nil.
func (a *Admission) restrict(all []candidate) []candidate {
	if a == nil || len(a.Only) == 0 {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(m candidate) bool { return !slices.Contains(a.Only, m.key()) })
}

// limitedRouter is implemented by routers that work with the limiter.
type limitedRouter interface {
	BeginAdmitted(t Target) error
	Unusable(t Target, patience time.Duration) bool
}

func (m *candidate) key() limiter.Key { return limiter.Key{Server: m.Backend, Resource: m.Model} }

// LimiterKeys implements Limited.
func (c *chatCall) LimiterKeys(patience time.Duration) (keys []limiter.Key) {
	r, ok := c.g.o.Routes.(limitedRouter)
	for i := range c.candidates {
		m := &c.candidates[i]
		if !ok || !r.Unusable(Target{TenantID: c.caller.Tenant.ID, Backend: m.Backend, Model: m.Model}, patience) {
			keys = append(keys, m.key())
		}
	}
	return keys
}

// Limit implements Limited.
func (c *chatCall) Limit(a *Admission) { c.admission = a }

// begin asks the limiter and the router whether m may be called now.
func (c *chatCall) begin(m *candidate) (answers func(), err error) {
	a := c.admission
	if a == nil {
		return c.g.begin(c.caller, m.Info, false)
	}
	ticket := a.Ticket
	if !ticket.Admits(m.key()) {
		ticket = a.Set.Try(m.key())
	}
	if ticket == nil && a.Ticket != nil {
		a.denied = append(a.denied, m.key())
		return nil, fault.New(fault.RateLimited, "The model %q is rate limited; retry later or use another model.", m.ID).
			With("service", m.Backend).After(time.Second)
	}
	if answers, err = c.g.begin(c.caller, m.Info, ticket != nil); err != nil {
		ticket.Done(limiter.Result{})
	} else if ticket != a.Ticket {
		a.Ticket.Done(limiter.Result{})
		a.Ticket = ticket
	}
	return answers, err
}

// report tells the limiter how an attempt has ended. a may be nil.
func (a *Admission) report(trace *Trace, err error) {
	if a == nil {
		return
	}
	a.failed = err != nil && (a.failed || !fault.Is(err, fault.RateLimited))
	if fault.Is(err, fault.InvalidRequest) { // it keeps its ticket for a shorter request
		return
	}
	r := limiter.Result{Outcome: limiter.Failed, Header: trace.Header}
	if err == nil {
		r.Outcome = limiter.Served
	} else if fault.Is(err, fault.RateLimited) {
		r.Outcome, r.RetryAfter = limiter.Refused, fault.Of(err).RetryAfter
		if h := r.Header; h != nil && r.RetryAfter == time.Second && h.Get("Retry-After")+h.Get("Retry-After-Ms") == "" {
			r.RetryAfter = 0 // the adapter's default
		}
	}
	a.Advice, a.RetryAfter = a.Ticket.Done(r), r.RetryAfter
}
