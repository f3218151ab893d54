package model

import (
	"cmp"
	"context"
	"slices"
	"sort"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/ratelimit"
	"github.com/nexixai/agentos/tenancy/quota"
)

// longestOutput is the assumed output limit of a model that doesn't state one.
const longestOutput = 128_000

// RunLimits are the limits that bind the model calls of a run.
type RunLimits struct {
	Allowances []Allowance
}

// Allowance is what remains of one limit, in the unit of that limit.
type Allowance struct {
	// Left is what has not been spent, Free the part of it that other runs have not reserved, and
	// Share the run's equal part of Left among the runs that may spend at the same time.
	Left, Free, Share int64
	// Measure returns how much of the limit a call with this usage takes.
	Measure func(Usage) int64
	// Exceeded is the error for a call that doesn't fit into Left.
	Exceeded error
}

// option returns the run option that sets the limit, or "" if the limit is the host's.
func (a *Allowance) option() (name string) {
	if e := fault.Of(a.Exceeded); e != nil && e.Details["reason"] == quota.ReasonRunLimit {
		name, _ = e.Details["quota"].(string)
	}
	return name
}

// fitRun bounds an answer to what the run's limits allow. open says that its length is unknown, so that
// only a usual one has been reserved.
//
// The bound may need more than is free. The reservation is then refused for now, and the run waits
// for the runs that hold the rest instead of getting a needlessly short answer.
func (c *chatCall) fitRun(b *candidate, open bool) error {
	maximum := cmp.Or(b.MaxOutputTokens, longestOutput)
	looseAtUnknown := b.mayOverrun() && lowest(b.bound, maximum) > maximum/2
	loose := looseAtUnknown || c.looselyBound(b)
	if open && loose {
		if longest := c.worstCase(b, maximum); c.caller.Limits.spare(longest) {
			b.ceiling = longest
			b.bound = lowest(b.bound, maximum)
			b.sent = false
			return nil
		}
	}

	wanted := b.reserve
	if open {
		wanted = lowest(b.bound, maximum)
	}
	output := wanted
	for _, a := range c.caller.Limits.Allowances {
		affordable := func(amount int64) int64 { // -1 if not even the input fits
			return int64(sort.Search(int(wanted)+1, func(n int) bool { return a.Measure(c.worstCase(b, int64(n))) > amount })) - 1
		}
		left, share := affordable(a.Left), affordable(a.Share)
		if left < min(wanted, leastOutput) {
			return a.Exceeded
		}
		least := min(max(share/2, leastOutput), usualOutput)
		if left < output {
			b.boundBy = a.option()
		}
		output = min(output, left, max(share, usualOutput), max(affordable(a.Free), least))
	}
	if open || output < wanted {
		b.bound = lowest(b.bound, output)
	}
	b.reserve, b.ceiling = min(b.reserve, output), c.worstCase(b, output)
	b.sent = b.tells(c.req.MaxOutputTokens != nil || b.bound <= usualOutput || b.mayOverrun())
	b.watched = output < wanted && b.clipped() > 0
	return nil
}

// mayOverrun reports whether the model's maximum output is unknown, and its reasoning may be hidden.
// A run's limit must be sent to such a model, because the node can't enforce it.
func (b *candidate) mayOverrun() bool {
	return b.MaxOutputTokens == 0 && b.implied == 0 && !b.inProcess && !b.ShowsReasoning
}

// mayExceedMaximum reports whether the backend may have rejected a call because the run's limit is
// more than the model can write. Servers word that in too many ways to tell.
func (c *chatCall) mayExceedMaximum(m *candidate, err error) bool {
	_, limited := ratelimit.Of(err)
	rejected := fault.Is(err, fault.InvalidRequest) && !limited
	guessed := m.mayOverrun() && c.req.MaxOutputTokens == nil && m.outputLimit() > usualOutput

	return rejected && guessed
}

// attemptUnbounded is attempt without an output limit. If it fails as well, the limit was not the
// reason, and m keeps it for further attempts.
func (c *chatCall) attemptUnbounded(ctx, callCtx context.Context, m *candidate, sink func(Delta) error, more bool) (*try, error) {
	unbounded := *m
	unbounded.sent = false
	unbounded.reduced = reducedLimit{}
	unbounded.watched = true

	t, err := c.attempt(ctx, callCtx, &unbounded, sink, more)
	if t.spent() {
		*m = unbounded
	}
	return t, err
}

// spare reports whether every limit has room for u now, within the run's share.
func (l *RunLimits) spare(u Usage) bool {
	return !slices.ContainsFunc(l.Allowances, func(a Allowance) bool { return a.Measure(u) > min(a.Left, a.Free, a.Share) })
}

// worstCase returns the usage and the highest cost of a call at b with this many output tokens.
func (c *chatCall) worstCase(b *candidate, output int64) Usage {
	u := Usage{InputTokens: b.input, OutputTokens: output, TotalTokens: satAdd(b.input, output)}
	plain, _ := c.g.o.Meter.Cost(b.Backend, b.Model, u)
	u.CacheWriteTokens = b.input
	cached, _ := c.g.o.Meter.Cost(b.Backend, b.Model, u)
	u.CostNUSD = max(plain, cached)
	return u
}

// refit bounds a fallback to what failed attempts have left of the call's reservation, and reports
// whether that is enough for an answer.
func (c *chatCall) refit(m *candidate, spent Usage) bool {
	if c.caller.Limits == nil || spent.TotalTokens == 0 {
		return true
	}
	fits := func(output int64) bool {
		u := c.worstCase(m, output).plus(spent)
		return u.TotalTokens <= c.reservation.MaxTokens && u.CostNUSD <= c.reservation.MaxCostNUSD
	}
	output := int64(sort.Search(int(m.ceiling.OutputTokens)+1, func(n int) bool { return !fits(int64(n)) })) - 1
	if output < min(m.ceiling.OutputTokens, leastOutput) {
		return false
	}
	if output < m.ceiling.OutputTokens {
		m.bound, m.reserve = lowest(m.bound, output), min(m.reserve, output)
		m.sent = m.tells(output <= usualOutput || m.mayOverrun())
		m.watched = m.clipped() > 0
		if m.reduced.tokens >= m.bound {
			m.reduced = reducedLimit{}
		}
	}
	return true
}
