package model

import (
	"context"
	"errors"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/model/outputlimit"
	"github.com/nexixai/agentos/model/ratelimit"
	"github.com/nexixai/agentos/tenancy/quota"
)

// This file reduces an output limit that the node has chosen, when a limit on tokens refuses it. An
// answer that reaches the reduced limit is discarded. Its repetition is a call of its own, so that
// budgets, run limits and the limiter apply to it as to any other.

const (
	// drainTime is how long after the start of a reduction a direct call waits for the calls that
	// were sent with the full limit. They occupy the account's tokens until they end.
	drainTime = 4 * time.Second
	// refillTime is how long a direct call waits for the tokens that its discarded answer has used.
	refillTime = time.Minute
)

// errDiscarded is the cause of the error for an answer that a call with a higher limit may complete.
var errDiscarded = errors.New("model: the answer reached a reduced output limit")

// reducedLimit replaces the output limit of a call at one model.
type reducedLimit struct {
	tokens int64 // 0 if the limit isn't reduced
	// largest says that the account takes no higher limit.
	largest bool
	// tentative says that an answer which reaches the limit is discarded. Nothing of the answer may
	// reach the caller before its end.
	tentative bool
}

// reducible reports whether the call at m has an output limit that the caller has not chosen.
func (c *chatCall) reducible(m *candidate) bool {
	return m.reductions != nil && m.fullLimit() > 0 && c.req.MaxOutputTokens == nil && c.req.ThinkingBudget == 0
}

// startReduced applies the model's current reduction, unless the answer is known to be long.
func (c *chatCall) startReduced(m *candidate) {
	if !c.reducible(m) || c.caller.Discarded > 0 {
		return
	}

	m.reduction, _ = m.reductions.Get(m.ID, c.g.now())
	c.reduce(m)
}

// reduce applies m.reduction, and reports whether that has lowered the limit.
func (c *chatCall) reduce(m *candidate) bool {
	input := m.roughInput()
	next := reducedLimit{tokens: m.reduction.Limit(input, m.fullLimit(), c.caller.Discarded), tentative: true}
	if next.tokens == 0 || !c.affordsDiscard(m, next.tokens) {
		// To a run, the account's limit is like the model's own: the answer is marked as truncated.
		next = reducedLimit{tokens: m.reduction.Largest(input), largest: true, tentative: c.caller.RunID == ""}
	}

	if next.tokens == 0 || next.tokens >= m.outputLimit() {
		return false
	}
	m.reduced = next
	return true
}

// affordsDiscard reports whether budgets and limits cover a discarded answer of this length, and
// then one of twice the length.
func (c *chatCall) affordsDiscard(m *candidate, output int64) bool {
	both := c.worstCase(m, output).plus(c.worstCase(m, 2*output))
	if both.TotalTokens > c.left.preferred.tokens || both.CostNUSD > c.left.preferred.nusd {
		return false
	}
	if most := c.req.Requirements.MaxCostUSD; most > 0 && quota.USD(both.CostNUSD) > most {
		return false
	}

	if c.caller.Limits != nil {
		for _, a := range c.caller.Limits.Allowances {
			if a.Measure(both) > a.Left {
				return false
			}
		}
	}
	return true
}

// reduceAfter lowers the limit of a call that was refused with err, and reports whether it did.
func (c *chatCall) reduceAfter(m *candidate, err error) bool {
	l, ok := ratelimit.Of(err)
	if !ok || !l.MayCountTokens() || l.InputOnly || !c.reducible(m) {
		return false
	}
	if l.Unit != ratelimit.Tokens && !m.sent { // the services whose adapters add a limit name their unit
		return false
	}

	m.reduction = m.reduction.After(l, m.roughInput(), m.outputLimit())
	limitDominates := m.roughInput() < lowest(m.fullLimit(), l.Tokens)
	limitCounts := l.Oversized || tokensOccupied(err)
	if limitDominates && limitCounts {
		m.reductions.Put(m.ID, m.reduction, c.g.now())
	}
	return c.reduce(m)
}

// tokensOccupied reports whether err is from a limit on tokens that names neither its size nor a
// wait. That is how Bedrock refuses calls while others have reserved the tokens.
func tokensOccupied(err error) bool {
	l, _ := ratelimit.Of(err)
	return l.Unit == ratelimit.Tokens && !l.Daily && l.Tokens == 0 && fault.Of(err).RetryAfter <= time.Second
}

// attemptReduced is attempt, repeated with a lower limit if a limit on tokens refuses it.
func (c *chatCall) attemptReduced(ctx, callCtx context.Context, m *candidate, sink func(Delta) error, more bool) (*try, error) {
	var refusal error // that has lowered the limit
	var waited time.Duration
	for {
		t, err := c.attempt(ctx, callCtx, m, sink, more)
		switch {
		case err == nil && lasting(refusal): // so the provider counts the limit, which not all do
			m.reductions.Put(m.ID, m.reduction, c.g.now())
			return t, nil
		case err == nil || t.spent():
			return t, err
		case c.reduceAfter(m, err):
			refusal = err
		case t.trace.LimitRefused, c.mayExceedMaximum(m, err):
			return c.attemptUnbounded(ctx, callCtx, m, sink, more)
		default:
			if fitsSooner(err, refusal) { // the caller is told the wait of the reduced call, so its retry must be reduced
				m.reductions.Put(m.ID, m.reduction, c.g.now())
			}

			pause := max(fault.Of(err).RetryAfter, time.Second, waited/4)
			waited += pause
			if more || waited > c.patience(m, err) || !retry.Wait(callCtx, nil, pause) {
				return t, err
			}
		}
	}
}

// lasting reports whether a refusal would have met the same call again a moment later.
func lasting(refusal error) bool {
	l, ok := ratelimit.Of(refusal)
	if !ok {
		return false
	}
	return l.Unit == ratelimit.Tokens || fault.Of(refusal).RetryAfter > time.Second
}

// fitsSooner reports whether the refusal of a reduced call names a clearly shorter wait than the
// refusal of the full call, which may be nil. That shows that the provider counts the output limit.
func fitsSooner(reduced, full error) bool {
	after, _ := ratelimit.Of(reduced)
	before, _ := ratelimit.Of(full)

	return after.Wait > 0 && after.Wait+time.Second < before.Wait
}

// patience returns how long a call may wait in all after the refusal err. Direct calls can't queue,
// so they wait here where the node's choice of a limit is what keeps them from an answer.
func (c *chatCall) patience(m *candidate, err error) time.Duration {
	switch {
	case c.caller.RunID != "" || !fault.Is(err, fault.RateLimited):
		return 0
	case c.caller.Discarded > 0:
		return refillTime
	case m.reduced.tokens == 0 || !tokensOccupied(err):
		return 0
	}

	now := c.g.now()
	if _, since := m.reductions.Get(m.ID, now); now.Sub(since) < drainTime {
		return drainTime
	}
	return 0
}

// discards reports whether a complete attempt's answer has reached a tentative limit.
func (r reducedLimit) discards(resp *ChatResponse) bool {
	usedUp := resp.Usage != nil && resp.Usage.OutputTokens == r.tokens // some servers report an ordinary end
	reached := usedUp || resp.FinishReason == "length"
	return r.tentative && reached
}

// discardError returns the error for an answer that has reached the reduced limit.
func (m *candidate) discardError() error {
	if m.reduced.largest {
		return errLongAnswer(m.Backend)
	}

	return fault.New(fault.RateLimited,
		"The answer reached the output limit of %d tokens that the node chose for the rate limit of the model backend %q, "+
			"and was discarded.", m.reduced.tokens, m.Backend).
		With("service", m.Backend).With("reason", outputlimit.ReasonDiscarded).Because(errDiscarded)
}

// repetition returns the direct call that follows c after its answer was discarded.
func (c *chatCall) repetition(ctx context.Context) (*chatCall, error) {
	caller := c.caller
	caller.Discarded++

	next := c.g.newCall(ctx, caller, c.req, c.rules, c.in)
	next.decision = c.decision
	return next, next.reserve(ctx)
}

// explainRepetition makes a provider's refusal of a repetition final. Clients retry a 429 by
// themselves, and would pay for another discarded answer each time.
func explainRepetition(result *ChatResult, err error) error {
	if _, limited := ratelimit.Of(err); limited && fault.Is(err, fault.RateLimited) {
		return errLongAnswer(result.Route.Backend)
	}
	return err
}

func errLongAnswer(backend string) error {
	return fault.Invalid("max_output_tokens",
		"The answer is longer than the rate limit of the model backend %q leaves room for. "+
			"The request must ask for a shorter answer, or set max_output_tokens.", backend)
}
