package model

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/model/ratelimit"
)

// directPriority is the priority of a call that belongs to no run. It is that of a normal run.
const directPriority = 1

// permit is the permission of the limiter and the router for one attempt at a backend outside the node.
type permit struct {
	g         *Gateway
	target    Target
	ticket    *limiter.Ticket
	size      ratelimit.Size
	admission *Admission // nil for a call that can't queue
	refused   bool       // the backend has refused the attempt because of a limit
}

func keyOf(m Info) limiter.Key { return limiter.Key{Server: m.Backend, Resource: m.Model} }

func saleOf(caller *Caller) Sale {
	if caller.BuyerID == "" {
		return Sale{}
	}
	return Sale{BuyerID: caller.BuyerID, PrincipalID: caller.Auth.Principal.ID, UserID: caller.UserID, RunID: caller.RunID}
}

func targetOf(caller *Caller, m Info) Target {
	return Target{TenantID: caller.Tenant.ID, Backend: m.Backend, Model: m.Model, Sale: saleOf(caller)}
}

// directTicket admits a call that doesn't queue, unless calls of its size are paused.
func directTicket(set *limiter.Set, c limiter.Caller, m Info) (*limiter.Ticket, error) {
	ticket, wait := set.Direct(c, keyOf(m))
	if ticket == nil {
		pause, limit := set.Paused(c, keyOf(m))
		if pause > 0 { // all callers are told the provider's time, although the node tries again sooner
			wait = max(wait, limit.Wait)
		}

		return nil, limit.Refusal(m.Backend, wait)
	}

	return ticket, nil
}

// begin asks the router whether a call that the limiter has admitted may be sent now. If not, it ends the ticket.
func (g *Gateway) begin(caller Caller, m Info, ticket *limiter.Ticket, size ratelimit.Size) (*permit, error) {
	target := targetOf(&caller, m)

	var err error
	if r, ok := g.o.Routes.(ModelRouter); ok {
		err = r.BeginModel(target)
	} else {
		err = g.o.Routes.Begin(m.Backend)
	}
	if err != nil {
		ticket.Done(limiter.Result{})
		return nil, err
	}

	ticket.Send(size)

	return &permit{g: g, target: target, ticket: ticket, size: size}, nil
}

// answers tells the router that an answer has begun.
func (p *permit) answers() {
	if r, ok := p.g.o.Routes.(ModelRouter); ok {
		r.Answers(p.target)
	}
}

// release ends the ticket of a direct call, unless end has done so. A run ends its own.
func (p *permit) release() {
	if p.admission == nil {
		p.ticket.Done(limiter.Result{Outcome: limiter.Failed})
	}
}

// ending is how an attempt has ended.
type ending struct {
	Report
	header http.Header // of the response, or nil
	// spent says that the backend has worked on the call, so that no limit has kept it out.
	spent bool
	// leastInput returns a low count of the input tokens. It may be slow.
	leastInput func() int64
}

// end tells the router and the limiter how the attempt has ended, and returns the error for the caller.
func (p *permit) end(ctx context.Context, e ending) error {
	err := e.Err
	if err != nil && !e.Left && !e.spent {
		e.Err = p.diagnose(ctx, e)
	}

	e.TenantID = p.target.TenantID
	e.Sale = p.target.Sale
	p.g.o.Routes.End(p.target.Backend, p.target.Model, e.Report)

	result := resultOf(e)
	p.refused = result.Outcome == limiter.Refused
	if p.admission != nil {
		p.admission.report(result, e.Err)
		return e.Err
	}

	p.ticket.Done(result)
	if result.Limit.Unit == ratelimit.Capacity { // clients know an overload as 503
		return err
	}

	return e.Err
}

// diagnose corrects a backend's error by what the adapter can't know: the size of the call, and whether
// the model is serving other calls.
func (p *permit) diagnose(ctx context.Context, e ending) error {
	limit, ok := ratelimit.Of(e.Err)

	switch {
	case !ok || limit.Oversized || limit.Shared:
		return e.Err
	case limit.Unit == ratelimit.Capacity, limit.Unit == ratelimit.Credit:
		if p.ticket.Busy(ctx) {
			return limit.Refusal(p.target.Backend, limit.Wait)
		}

		return e.Err
	case limit.Tokens == 0 || limit.Used+limit.Count(p.size) <= limit.Tokens:
		return e.Err
	}

	limit.Unit = ratelimit.Tokens
	if limit.MayFit || limit.Count(p.size) <= limit.Tokens || p.ticket.Fits() {
		return ratelimit.Wrap(e.Err, limit)
	}

	tokens := limit.Count(ratelimit.Size{Input: e.leastInput(), Output: p.size.Output})
	if tokens <= limit.Tokens {
		return ratelimit.Wrap(e.Err, limit)
	}

	return errOversized(p.target.Backend, limit, tokens)
}

// lowCount leaves a margin on a likely count of tokens, since the model's vocabulary may be more efficient.
func lowCount(tokens int64, exact bool) int64 {
	if exact {
		return tokens
	}

	return tokens - tokens/10
}

func errOversized(backend string, limit ratelimit.Limit, tokens int64) error {
	limit.Oversized = true

	counted := "input and output limit"
	if limit.InputOnly {
		counted = "input"
	}

	reason := fmt.Sprintf("it is too long for the %s. Its %s must total at most %d tokens, got at least %d.",
		limit, counted, limit.Tokens, tokens)
	err := fault.BackendRejected(backend, reason)

	return ratelimit.Wrap(TooLong(WithScope(err, ScopeRequest)), limit)
}

// resultOf returns what an attempt tells the limiter.
func resultOf(e ending) limiter.Result {
	r := limiter.Result{Outcome: limiter.Failed, Header: e.header}

	switch {
	case e.Err == nil:
		r.Outcome = limiter.Served
		return r
	case e.Left:
		return r
	case fault.Is(e.Err, fault.RateLimited):
		r.Outcome = limiter.Refused
	case ScopeOf(e.Err) != ScopeModel:
		return r
	}

	r.RetryAfter = fault.Of(e.Err).RetryAfter
	limit, described := ratelimit.Of(e.Err)
	if described && r.RetryAfter <= time.Second {
		r.RetryAfter = limit.Wait // the error has a wait for clients even if the server has named none
	}
	r.Limit = limit
	r.Concurrent = limit.Shared

	return r
}

// paused returns RouteQuery.Paused for a call. It calls sizeAt, which may be slow, only for a model with a pause.
func (g *Gateway) paused(sizeAt func(Info) ratelimit.Size) func(Info) time.Duration {
	return func(m Info) time.Duration {
		wait, _ := g.o.Limiter.Paused(limiter.Caller{Size: ratelimit.Size{Input: ratelimit.MaxTokens}}, keyOf(m))
		if wait > 0 {
			wait, _ = g.o.Limiter.Paused(limiter.Caller{Size: sizeAt(m)}, keyOf(m))
		}

		return wait
	}
}
