package model

import "github.com/nexixai/agentos/internal/memo"

// Counting says for whom tokens are counted, and how far.
type Counting struct {
	// TenantID is the tenant in whose turn long texts are counted.
	TenantID string
	// Limit, if positive, lets a count stop once it is above Limit. Such a count is a lower bound.
	Limit int64
	// Memo, if set, keeps the counts of long texts, which one call may need several times.
	Memo *memo.Memo
	// Done, once closed, ends the wait for a turn. The rest is then estimated, so the counts and
	// Memo must be discarded. A count that is charged has no Done.
	Done <-chan struct{}
}

// SharedMeter is implemented by meters that limit the processor time of counting.
type SharedMeter interface {
	// For returns a meter with the same prices that counts as c says.
	For(c Counting) Meter
}

func (g *Gateway) meterFor(c Counting) Meter {
	if shared, ok := g.o.Meter.(SharedMeter); ok {
		return shared.For(c)
	}
	return g.o.Meter
}

// meter returns the meter for the call's complete counts.
func (c *chatCall) meter() Meter { return c.meterUpTo(0) }

func (c *chatCall) meterUpTo(limit int64) Meter {
	return c.g.meterFor(Counting{TenantID: c.caller.Tenant.ID, Limit: limit, Memo: c.counts, Done: c.abandoned})
}

// refusedAbove returns a number of input tokens above which the call at b is refused, or 0. A run's
// call has none: it is shortened by its whole count, and the run's limits bound its size.
func (c *chatCall) refusedAbove(b *candidate) int64 {
	if c.caller.RunID != "" {
		return 0
	}

	limit := lowest(c.rules.Limits().MaxInput, deref(c.caller.Tenant.Quotas.Models.MaxTokensPerRequest))
	context := b.ContextWindowTokens
	contextIsLower := context > 0 && lowest(limit, context) == context
	if contextIsLower && int64(Size(b.req.Messages)) > context && LeastTokens(b.req.Messages) > context {
		return context
	}
	return limit
}
