package model

import (
	"context"
	"math"

	"github.com/nexixai/agentos/tenancy/quota"
)

// room is an amount of a caller's budgets. Its numbers are math.MaxInt64 without a budget.
type room struct{ tokens, nusd int64 }

func unlimited() room { return room{math.MaxInt64, math.MaxInt64} }

// remainder is what is left of a caller's budgets.
type remainder struct {
	// preferred is what an answer is fitted to if possible. For a direct call, which can't wait, it
	// leaves out what others have reserved.
	preferred room
	// unspent includes what others have reserved, and free doesn't.
	unspent, free room
}

// unreserved returns the remainder of budgets in which no reservations are known.
func unreserved(left room) remainder { return remainder{preferred: left, unspent: left, free: left} }

// left returns what is left of the caller's budgets. It is only a hint, by which an answer without a
// bound gets one that fits; the reservation decides. So a failure to read it is none of the call.
func (g *Gateway) left(ctx context.Context, caller Caller) remainder {
	t := caller.Tenant
	if left, ok := g.blocks.left(t, caller.spender()); ok && caller.RunID == "" { // a run must know what is only reserved
		return unreserved(left)
	}

	if l, ok := g.o.Budget.(*Ledger); ok {
		if left, err := l.left(ctx, t, caller.spender()); err == nil {
			return remainderOf(left, caller)
		}
	} else if b, ok := g.o.Budget.(Remaining); ok && t.Quotas.Models.TokenBudget != nil {
		if tokens, nusd, err := b.Remaining(ctx, t); err == nil {
			return unreserved(room{tokens, nusd})
		}
	}
	return unreserved(unlimited())
}

func remainderOf(left quota.Left, caller Caller) remainder {
	unspent := room{left.UnspentTokens, left.Cost.Unspent}
	free := room{left.FreeTokens, left.Cost.Free}
	if caller.RunID != "" {
		return remainder{preferred: unspent, unspent: unspent, free: free}
	}
	return remainder{preferred: free, unspent: unspent, free: free}
}

// overBudget reports whether the budgets don't cover the call, but might if its input was overestimated.
func (c *chatCall) overBudget(b *candidate) bool {
	switch {
	case c.left.unspent.tokens < b.input/lettersPerToken || c.left.unspent.nusd <= 0:
		return false
	case b.most().TotalTokens > c.left.preferred.tokens:
		return true
	case c.left.preferred.nusd == math.MaxInt64:
		return false
	}

	nusd, _ := c.g.o.Meter.Cost(b.Backend, b.Model, b.most())
	return nusd > c.left.preferred.nusd
}

// fit bounds an answer of unknown length to what is left of the budget, if that is enough for an answer.
// It reports whether it did. Such a bound is below usualOutput, which any model can write.
func (c *chatCall) fit(b *candidate) bool {
	affordable := c.affordable(b, c.left.preferred)
	if affordable < leastOutput { // so that it is told to retry, and not that the budget is exhausted
		affordable = c.affordable(b, c.left.unspent)
	}
	if affordable < leastOutput || affordable >= b.reserve {
		return false
	}

	b.reserve = affordable
	b.bound = lowest(b.bound, affordable)
	return true
}

// affordable returns how many of the output tokens that b reserves fit into left.
func (c *chatCall) affordable(b *candidate, left room) int64 {
	tokens := min(b.reserve, left.tokens-b.input)
	all, _ := c.g.o.Meter.Cost(b.Backend, b.Model, b.most())
	if all <= left.nusd {
		return tokens
	}

	input, _ := c.g.o.Meter.Cost(b.Backend, b.Model, Usage{InputTokens: b.input})
	share := float64(left.nusd-input) / float64(max(all-input, 1))
	return min(tokens, int64(share*float64(b.reserve)))
}

// flexible returns quota.Reservation.Flexible. It is false once the call exceeds what this node knows
// to be unspent, so the retries end.
func (c *chatCall) flexible() bool {
	unspent := c.left.unspent
	fits := c.reservation.Tokens <= unspent.tokens && c.reservation.CostNUSD <= unspent.nusd
	return fits && unspent != unlimited() && c.req.MaxOutputTokens == nil
}
