package model

import (
	"cmp"
	"context"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/internal/sending"
	"github.com/nexixai/agentos/internal/turns"
	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/model/ratelimit"
	"github.com/nexixai/agentos/tenancy/quota"
)

// MaxEmbedTexts limits the number of texts in one embedding call.
const MaxEmbedTexts = 2048

// embedCall is an embedding call that has passed policy and routing.
type embedCall struct {
	req      EmbedRequest // after policy
	outcome  PolicyOutcome
	decision Decision
	reserve  quota.Reservation
}

// Embed passes texts through the same stages as Chat.
func (g *Gateway) Embed(ctx context.Context, caller Caller, asked *EmbedRequest) (*EmbedResult, error) {
	return g.EmbedIf(ctx, caller, asked, func(quota.Reservation) error { return nil })
}

// EmbedIf is like Embed, but first gives admit what the call would reserve. An error of admit ends the call.
func (g *Gateway) EmbedIf(
	ctx context.Context, caller Caller, asked *EmbedRequest, admit func(quota.Reservation) error,
) (*EmbedResult, error) {
	c, err := g.prepareEmbed(ctx, caller, asked, false)
	if err != nil {
		return nil, err
	}
	if err := admit(c.reserve); err != nil {
		return nil, err
	}

	if err := g.reserveDirect(ctx, caller, c.reserve); err != nil {
		return nil, err
	}

	f := funds{caller: caller, reservation: c.reserve, maxNUSD: c.req.Requirements.maxCost()}
	result, err := g.embed(ctx, caller, &c.req, c.decision.Candidates, &f)
	result.PolicyOutcome = c.outcome
	g.passed(caller, c.outcome)
	g.settle(ctx, caller, c.reserve, result.Settlement)
	g.releaseSurcharges(ctx, &f)
	return result, err
}

// prepareEmbed passes a call through policy and routing and computes the required reservation. It has no side effects. If no
// model fits, the considered models are returned together with the error.
func (g *Gateway) prepareEmbed(ctx context.Context, caller Caller, asked *EmbedRequest, explain bool) (*embedCall, error) {
	c := &embedCall{req: *asked}
	if err := c.req.validate(); err != nil {
		return c, err
	}
	rules, err := g.o.Policy.Rules(ctx, caller.Tenant.ID, caller.policyID())
	if err != nil {
		return c, err
	}
	var blocked error
	c.req.Texts, c.outcome, blocked = rules.Texts(asked.Texts, "input.texts")
	turns.FromContext(ctx).Reset() // as in govern
	if !explain {
		g.o.Observer.Governed(c.outcome)
	}
	if blocked != nil && !(explain && fault.Is(blocked, fault.PolicyBlocked)) {
		return c, blocked
	}
	c.req.ModelRef = cmp.Or(c.req.ModelRef, DefaultModelRef)
	counting := Counting{TenantID: caller.Tenant.ID, Memo: new(memo.Memo), Done: ctx.Done()}
	usage := func(m Info) (Usage, error) {
		tokens, _ := g.meterFor(counting).CountTexts(m.Backend, m.Model, c.req.Texts)
		return Usage{InputTokens: tokens, TotalTokens: tokens}, nil
	}
	q, _, err := g.query(ctx, caller, OpEmbed, c.req.ModelRef)
	if err != nil {
		return c, err
	}
	q.Explain, q.Requirements = explain, c.req.Requirements
	q.Paused = g.paused(func(m Info) ratelimit.Size {
		u, _ := usage(m)
		return ratelimit.Size{Input: u.InputTokens}
	})
	if c.decision, err = g.decide(q, usage); err != nil || blocked != nil {
		return c, cmp.Or(err, blocked)
	}
	c.reserve = g.newReservation(ctx, caller, c.decision.Candidates)
	for _, m := range c.decision.Candidates {
		err := g.checkTexts(caller, rules, m, c.req.Texts, counting)
		var u Usage
		if err == nil {
			u, _ = usage(m)
		}
		if ctx.Err() != nil { // the counts may be estimates
			return c, explainEnd(ctx, ctx, ctx.Err())
		}
		if err != nil {
			return c, err
		}

		nusd, _ := g.o.Meter.Cost(m.Backend, m.Model, u)
		c.reserve.Tokens, c.reserve.CostNUSD = max(c.reserve.Tokens, u.InputTokens), max(c.reserve.CostNUSD, nusd)
	}
	return c, nil
}

// checkTexts applies the limits per call to each text, because a model reads each by itself.
func (g *Gateway) checkTexts(caller Caller, rules Rules, m Info, texts []string, counting Counting) error {
	perRequest := caller.Tenant.Quotas.Models.MaxTokensPerRequest
	limit := rules.Limits().MaxInput
	if perRequest != nil && (limit == 0 || *perRequest < limit) {
		limit = *perRequest
	} else if limit == 0 {
		return nil
	}

	counting.Limit = limit
	meter := g.meterFor(counting)
	for _, text := range texts {
		if int64(len(text)) <= limit { // a token has at least one byte
			continue
		}
		if upper, _ := meter.CountTexts(m.Backend, m.Model, []string{text}); upper <= limit {
			continue
		}
		tokens, _ := meter.CountMessage(m.Backend, m.Model, &Message{Content: text})
		if tokens > limit {
			return cmp.Or(overInput(rules, tokens), overRequest(caller.Tenant.ID, limit, tokens, nil))
		}
	}
	return nil
}

func (r *EmbedRequest) validate() error {
	if len(r.Texts) == 0 || len(r.Texts) > MaxEmbedTexts {
		return fault.Invalid("input", "input must contain 1 to %d strings, got %d.", MaxEmbedTexts, len(r.Texts))
	}
	return r.Requirements.validate()
}

// embed calls the candidates in order. The result is never nil.
func (g *Gateway) embed(
	ctx context.Context, caller Caller, req *EmbedRequest, candidates []Info, f *funds,
) (*EmbedResult, error) {
	reserved := f.reservation
	meter := g.meterFor(Counting{TenantID: caller.Tenant.ID})
	began := g.now()
	callCtx, cancel := context.WithTimeoutCause(ctx, g.o.Timeout, errOutOfTime)
	defer cancel()
	result := &EmbedResult{Route: RouteTaken{Node: g.o.NodeID}, Settlement: quota.Settlement{ReservationID: reserved.ID}}
	var err error
	for i, m := range candidates {
		result.Route.Backend, result.Route.Model, result.Route.FallbackUsed = m.Backend, m.Model, i > 0
		var resp *EmbedResponse
		var worked bool
		resp, worked, err = g.embedAt(ctx, callCtx, caller, m, req, ratelimit.Size{Input: reserved.Tokens})
		if worked {
			used := g.priced(m, embedUsage(meter, m, req, resp), resp.billing())
			used = g.withinLimits(f, m, used, result.Usage)
			result.Usage, result.Settlement = g.booked(caller, m, OpEmbed, used, result.Usage, reserved.ID)
		}
		if err == nil {
			result.Vectors = resp.Vectors
			break
		}
		result.Route.Attempts = append(result.Route.Attempts, Attempt{Backend: m.Backend, Model: m.Model, Code: string(fault.CodeOf(err))})
		if callCtx.Err() != nil || !mayFallBack(err) {
			break
		}
	}
	result.LatencyMS = g.now().Sub(began).Milliseconds()
	return result, explainEnd(ctx, callCtx, err)
}

// embedUsage returns the usage that the backend reported or, failing that, the node's own count. resp is nil if nobody waited for the
// answer.
func embedUsage(meter Meter, m Info, req *EmbedRequest, resp *EmbedResponse) Usage {
	if resp != nil && resp.Usage != nil {
		return *resp.Usage
	}
	tokens, exact := meter.CountTexts(m.Backend, m.Model, req.Texts)
	return Usage{InputTokens: tokens, Estimated: !exact || resp == nil}
}

// embedAt calls one backend once. worked reports whether the backend has worked on the texts, with or without an answer.
func (g *Gateway) embedAt(
	ctx, callCtx context.Context, caller Caller, m Info, req *EmbedRequest, size ratelimit.Size,
) (resp *EmbedResponse, worked bool, err error) {
	if err := callCtx.Err(); err != nil {
		return nil, false, err
	}
	e, err := g.catalog.find(m.Backend)
	if err != nil {
		return nil, false, err
	}

	var p *permit
	if !e.inProcess {
		// Without an ID, a batch of documents never holds back the queries of searches.
		ticket, err := directTicket(g.o.Limiter, limiter.Caller{Priority: directPriority, Size: size}, m)
		if err != nil {
			return nil, false, err
		}
		if p, err = g.begin(caller, m, ticket, size); err != nil {
			return nil, false, err
		}
		defer p.release()
	}

	var sent sending.Trace
	began := g.now()
	resp, err = e.Provider.Embed(sent.Watch(callCtx), m.Model, req)
	worked = err == nil || abandoned(callCtx, err) && !sent.Unsent() || brokeOff(err)
	if err == nil && (resp == nil || len(resp.Vectors) != len(req.Texts)) {
		err = fault.New(fault.Unavailable, "The backend %q did not return exactly one embedding per input.",
			m.Backend).With("service", m.Backend)
	}
	if err == nil {
		err = checkDimensions(m, req, resp)
	}
	if !e.inProcess {
		err = p.end(callCtx, ending{
			Report:     Report{Err: err, Left: ctx.Err() != nil, Latency: g.now().Sub(began)},
			spent:      worked,
			leastInput: func() int64 { return g.leastTextTokens(caller, m, req.Texts) },
		})
	}
	if err != nil {
		return nil, worked, err
	}
	return resp, worked, nil
}

// leastTextTokens returns a count of the tokens of texts that is rather too low than too high.
func (g *Gateway) leastTextTokens(caller Caller, m Info, texts []string) (sum int64) {
	meter := g.meterFor(Counting{TenantID: caller.Tenant.ID})
	for _, text := range texts {
		sum += lowCount(meter.CountMessage(m.Backend, m.Model, &Message{Content: text}))
	}

	return sum
}

// checkDimensions returns an error if a backend has ignored the length that a request asks for.
// Cutting the vectors would be wrong for the models that weren't trained for it.
func checkDimensions(m Info, req *EmbedRequest, resp *EmbedResponse) error {
	for _, v := range resp.Vectors {
		if req.Dimensions > 0 && len(v) != req.Dimensions {
			return fault.Invalid("dimensions", "The model %q returns embeddings with %d dimensions, not %d; omit the dimensions field.",
				m.ID, len(v), req.Dimensions)
		}
	}
	return nil
}
