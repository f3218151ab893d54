package model

import (
	"slices"
	"strconv"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/model/ratelimit"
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
	// Caller describes the call to the limiter.
	Caller limiter.Caller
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
	Unusable(t Target) bool
}

func (m *candidate) key() limiter.Key { return keyOf(m.Info) }

// size returns what the call may count against a limit on tokens when it arrives.
func (m *candidate) size() ratelimit.Size {
	return ratelimit.Size{Input: m.input, Output: m.outputLimit()}
}

// leastInput returns a count of the input tokens that is rather too low than too high.
func (m candidate) leastInput(meter Meter) int64 {
	m.count(meter)

	return lowCount(m.likelyInput(meter), m.exact)
}

// LimiterSizes returns the size of the call at its first model, and at those where it has another.
func (c *chatCall) LimiterSizes() (first ratelimit.Size, others map[limiter.Key]ratelimit.Size) {
	first = c.candidates[0].size()

	for i := range c.candidates {
		m := &c.candidates[i]
		if m.size() == first {
			continue
		}

		if others == nil {
			others = make(map[limiter.Key]ratelimit.Size)
		}
		others[m.key()] = m.size()
	}

	return first, others
}

// sizeAt returns the size that the call would have at m.
func (c *chatCall) sizeAt(m Info) ratelimit.Size {
	b, _ := c.bound(m) // a call that exceeds a limit fails later
	c.startReduced(&b)

	return b.size()
}

// LimiterKeys implements Limited.
func (c *chatCall) LimiterKeys(patience time.Duration) (keys []limiter.Key) {
	r, ok := c.g.o.Routes.(limitedRouter)

	for i := range c.candidates {
		m := &c.candidates[i]
		failing := ok && r.Unusable(targetOf(&c.caller, m.Info))
		pause, _ := c.g.o.Limiter.Paused(limiter.Caller{Size: m.size()}, m.key())

		if !failing && pause <= max(patience, 0) {
			keys = append(keys, m.key())
		}
	}

	return keys
}

// Limit implements Limited.
func (c *chatCall) Limit(a *Admission) { c.admission = a }

// begin asks the limiter and the router whether m may be called now, and sets c.permit if so.
func (c *chatCall) begin(m *candidate) error {
	ticket, err := c.ticketFor(m)
	if err != nil {
		return err
	}

	p, err := c.g.begin(c.caller, m.Info, ticket, m.size())
	if err != nil {
		return err
	}
	p.admission = c.admission
	c.permit = p

	if a := c.admission; a != nil && a.Ticket != ticket {
		a.Ticket.Done(limiter.Result{})
		a.Ticket = ticket
	}

	return nil
}

// ticketFor returns the limiter's admission for an attempt at m.
func (c *chatCall) ticketFor(m *candidate) (*limiter.Ticket, error) {
	last := c.permit
	sameModel := last != nil && last.target.Backend == m.Backend && last.target.Model == m.Model
	if sameModel && last.refused && last.size != m.size() {
		if ticket := last.ticket.Repeat(m.size()); ticket != nil {
			return ticket, nil
		}
	}

	if c.admission != nil {
		return c.admission.ticketFor(m)
	}

	// Clients repeat a refused call under another request ID, but with the same input.
	callID := c.caller.Tenant.ID + "/" + strconv.FormatInt(m.input, 10)

	return directTicket(c.g.o.Limiter, limiter.Caller{ID: callID, Priority: directPriority, Size: m.size()}, m.Info)
}

func (a *Admission) ticketFor(m *candidate) (*limiter.Ticket, error) {
	if a.Ticket.Admits(m.key()) {
		return a.Ticket, nil
	}

	caller := a.Caller
	caller.Size = m.size()
	caller.Sizes = nil
	if ticket := a.Set.TryFor(caller, m.key()); ticket != nil {
		return ticket, nil
	}
	if a.Ticket == nil { // no model is worth waiting for, and the error has to say why
		return directTicket(a.Set, caller, m.Info)
	}

	a.denied = append(a.denied, m.key())
	_, limit := a.Set.Paused(caller, m.key())

	return nil, fault.Of(limit.Refusal(m.Backend, 0)) // without the limit, which has not refused this call
}

// report tells the limiter how an attempt has ended.
func (a *Admission) report(r limiter.Result, err error) {
	if !fault.Is(err, fault.RateLimited) {
		a.failed = err != nil
	}
	if fault.Is(err, fault.InvalidRequest) { // it keeps its ticket for a shorter request
		return
	}

	a.Advice = a.Ticket.Done(r)
	a.RetryAfter = 0
	if r.Outcome == limiter.Refused {
		a.RetryAfter = r.RetryAfter
	}
}
