package model

import (
	"cmp"

	"github.com/nexixai/agentos/model/outputlimit"
)

const (
	// usualOutput is the number of output tokens reserved for an answer whose length neither the caller nor policy bounds. Models can
	// write far more, but hardly ever do; reserving all of it would let a few calls block the budget.
	usualOutput = 4096
	// leastOutput is what an answer needs to be of use. A call that the budget leaves less for is refused instead of being cut short.
	leastOutput = 256
)

// candidate is a model of the route, with the limits of the call at that model.
type candidate struct {
	Info
	req     *ChatRequest // after policy, and shortened if it was too long
	whole   *ChatRequest // req before it was shortened
	input   int64
	exact   bool   // input is an exact count, not an estimate
	counted bool   // input has been counted at all
	stopped bool   // the count was above a limit, and may have stopped there
	bound   int64  // the lowest bound on output tokens that caller, policy and quotas set; 0 if there is none
	sent    bool   // the backend is told the bound
	reserve int64  // output tokens to reserve
	ceiling Usage  // the most that the call can spend; set only for a run with limits
	boundBy string // see ChatResult.BoundBy
	cuts    int    // how often the backend has refused the call as too long
	cut     Cut    // what is left out of a run's history

	inProcess  bool
	movesNotes bool                // the backend gets the node's notes in the user's messages
	implied    int64               // the limit that the adapter sends if it is told none; 0 if it sends none
	watched    bool                // the answer is streamed even without a sink, so that clip stops it in time
	reductions *outputlimit.Memory // of the backend; nil if the backend is gone
	reduction  outputlimit.Reduction
	reduced    reducedLimit
}

// defaultLimited is implemented by providers that add an output limit to a request without one.
type defaultLimited interface {
	DefaultOutput(model string) int64
}

func (m candidate) most() Usage {
	return Usage{InputTokens: m.input, OutputTokens: m.reserve, TotalTokens: satAdd(m.input, m.reserve)}
}

// bound returns the limits and the maximum size of the call at m, or an error if the call already exceeds a limit.
func (c *chatCall) bound(m Info) (candidate, error) {
	if b, ok := c.boundWithSchema(m); ok {
		return b, nil
	}
	return c.boundRequest(m, c.req)
}

// boundRequest is bound for one form of the call's request.
func (c *chatCall) boundRequest(m Info, req *ChatRequest) (candidate, error) {
	b := c.candidateFor(m, req)
	if e, err := c.g.catalog.find(m.Backend); err == nil {
		b.inProcess = e.inProcess
		b.movesNotes = !e.inProcess && c.caller.RunID != ""
		b.reductions = &e.list.reductions
		if p, ok := e.Provider.(defaultLimited); ok {
			b.implied = p.DefaultOutput(m.Model)
		}
	}

	if b, ok := c.uncounted(b); ok {
		return b, nil
	}
	limit := c.refusedAbove(&b)
	meter := c.meterUpTo(limit)
	b.count(meter)
	b.stopped = limit > 0 && b.input > limit
	if c.caller.RunID != "" {
		if room := c.room(m, b.exact); room > 0 {
			c.shorten(&b, room)
		}
		c.makeRoom(&b)
		c.dropRemembered(&b)
	}
	if err := b.exceeds(); err != nil {
		return b, err
	}
	err := c.limit(&b)
	if (err != nil || c.overBudget(&b) || c.crowded(&b)) && c.approximate(&b, meter) {
		err = c.limit(&b)
	}
	return b, err
}

// approximate replaces an upper estimate of the input by the likely count, and reports whether that
// is lower. No call is refused because of the estimate.
func (c *chatCall) approximate(b *candidate, meter Meter) bool {
	likely := b.likelyInput(meter)
	if c.caller.Limits != nil { // they must hold even if the model's vocabulary is a less efficient one
		likely += likely / 3
	}
	lower := likely < b.input
	b.input = min(b.input, likely)
	return lower
}

// crowded reports whether the input leaves less room than the answer needs: in the context, or in
// the tenant's limit per request. The context only matters for an answer with a bound (see tells).
func (c *chatCall) crowded(b *candidate) bool {
	needed := cmp.Or(deref(c.req.MaxOutputTokens), usualOutput)
	most := deref(c.caller.Tenant.Quotas.Models.MaxTokensPerRequest)
	if b.bound > 0 {
		most = lowest(most, b.ContextWindowTokens)
	}
	return needed < most && b.input >= most-needed
}

// uncounted is bound for a call whose limits don't depend on the length of its input, which then needn't be counted: they are the same
// for an empty one and for one of the estimated length.
func (c *chatCall) uncounted(b candidate) (candidate, bool) {
	m := b.Info
	meter, ok := c.g.o.Meter.(Estimator)
	if !ok || b.inProcess || c.req.Requirements.MaxCostUSD > 0 || c.caller.Limits != nil || c.timesFilled(m) > 0 {
		return b, false
	}
	empty := b
	b.input = meter.EstimateRequest(b.req)
	if room := c.room(m, true); room > 0 && b.input > room {
		return b, false
	}
	ok = c.limit(&empty) == nil && c.limit(&b) == nil && !c.overBudget(&b) && !c.crowded(&b) && b.exceeds() == nil
	return b, ok && b.reserve == empty.reserve && b.sent == empty.sent
}

// asSent returns the request with the words that the backend gets, which its limits must cover.
func (b *candidate) asSent() *ChatRequest {
	if b.movesNotes {
		return withNotesAsUser(b.req)
	}
	return b.req
}

// count counts the input tokens.
func (b *candidate) count(m Meter) {
	b.input, b.exact = m.CountRequest(b.Backend, b.Model, b.asSent())
	b.counted = true
}

// likelyInput returns the most accurate number of input tokens that the meter can give.
func (b *candidate) likelyInput(m Meter) int64 {
	if a, ok := m.(Approximator); ok && !b.exact {
		return a.ApproximateRequest(b.Backend, b.Model, b.asSent())
	}
	if !b.counted {
		b.count(m)
	}
	return b.input
}

// roughInput returns a number of input tokens for display, without counting them.
func (b *candidate) roughInput() int64 {
	if b.counted {
		return b.input
	}
	return b.input - b.input/4 // estimates are high
}

// limit determines the limits on the answer, or returns an error if the input already exceeds one.
func (c *chatCall) limit(b *candidate) error {
	if err := overInput(c.rules, b.input); err != nil {
		return err
	}
	b.bound = lowest(c.rules.Limits().MaxOutput, deref(c.req.MaxOutputTokens))
	usual := b.bound == 0
	if b.reserve = lowest(b.bound, b.MaxOutputTokens); usual {
		b.reserve = lowest(b.reserve, usualOutput)
	}
	if limit := c.caller.Tenant.Quotas.Models.MaxTokensPerRequest; limit != nil {
		if err := overRequest(c.caller.Tenant.ID, *limit, b.input, c.req.MaxOutputTokens); err != nil {
			return err
		}
		b.bound, b.reserve = lowest(b.bound, *limit-b.input), lowest(b.reserve, *limit-b.input)
	}
	if p := c.g.catalog.bounded(b.Backend); p != nil {
		if known := p.MaxOutput(b.Model, b.asSent()); known < b.reserve || b.reserve == 0 {
			b.reserve, usual = known, false
		}
	}
	byBudget := usual && c.fit(b)
	if c.caller.Limits != nil {
		return c.fitRun(b, usual)
	}
	b.sent = b.tells(c.req.MaxOutputTokens != nil || byBudget) && !c.looselyBound(b)
	return nil
}

// looselyBound reports whether the only bound is the quota per request, and leaves most of what the
// model can write. It isn't worth sending then, since providers count it against their rate limits.
func (c *chatCall) looselyBound(b *candidate) bool {
	if b.MaxOutputTokens == 0 || b.inProcess || b.implied > 0 || c.req.MaxOutputTokens != nil {
		return false
	}

	byPolicy := lowest(c.rules.Limits().MaxOutput, b.MaxOutputTokens) < b.MaxOutputTokens
	return !byPolicy && b.bound > max(b.MaxOutputTokens/2, outputlimit.Modest)
}

// tells reports whether the backend is to be told the bound. Services refuse one that exceeds what the model can write, so it's only
// sent if it is below the model's limit. If the limit isn't known, the bound is sent only if it is needed; otherwise
// it is enforced here (clip).
func (b *candidate) tells(needed bool) bool {
	switch room := b.ContextWindowTokens - b.input; { // without any, the input was overestimated or will be refused
	case b.bound == 0 || room > 0 && b.bound >= room:
		return false
	case b.MaxOutputTokens > 0:
		return b.bound < b.MaxOutputTokens
	case b.bound < b.implied:
		return true
	}
	return needed
}

// clipped returns the number of output tokens after which an answer is cut, or 0 if the backend sees to the bound.
func (b *candidate) clipped() int64 {
	if b.sent || b.MaxOutputTokens > 0 && b.bound >= b.MaxOutputTokens {
		return 0
	}
	return b.bound
}

// fullLimit returns the output limit that the backend gets unless it is reduced, or 0 if it gets none.
func (b *candidate) fullLimit() int64 {
	if b.sent {
		return b.bound
	}
	return b.implied
}

// outputLimit returns the output limit that the backend gets, or 0 if it gets none.
func (b *candidate) outputLimit() int64 { return cmp.Or(b.reduced.tokens, b.fullLimit()) }

// bounded returns the request for the backend, with the bound that it is told.
func (m *candidate) bounded() *ChatRequest {
	var bound *int64
	if m.sent || m.reduced.tokens > 0 {
		bound = new(m.outputLimit())
	}
	if deref(bound) == deref(m.req.MaxOutputTokens) {
		return m.req
	}
	copied := *m.req
	copied.MaxOutputTokens = bound
	return &copied
}

// lowest returns the lowest of limits, of which 0 stands for none.
func lowest(limits ...int64) int64 {
	least := int64(0)
	for _, n := range limits {
		if n > 0 && (least == 0 || n < least) {
			least = n
		}
	}
	return least
}

func deref(n *int64) int64 {
	if n == nil {
		return 0
	}
	return *n
}
