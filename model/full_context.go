package model

import (
	"cmp"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/outputlimit"
)

// The estimate of an input can be too low, above all for digits. The input then takes the room of
// the answer, which the server cuts off. A run discards such an answer, and calls again with less
// history. The repetition is a call of its own, so that budgets and run limits apply to it.

const (
	// maxFilled is how many answers of one step are discarded at one model.
	maxFilled = 2
	// fullMargin is how many tokens of a full context a server may leave unused, or report in excess.
	fullMargin = 16
)

// timesFilled returns how many answers of m in the caller's step have filled the context.
func (c *chatCall) timesFilled(m Info) (n int) {
	if c.caller.History == nil {
		return 0
	}

	for _, id := range c.caller.History.Filled {
		if id == m.Backend+"/"+m.Model {
			n++
		}
	}
	return n
}

// makeRoom trims a counted call by a third for each answer that has filled the context.
func (c *chatCall) makeRoom(b *candidate) {
	for range c.timesFilled(b.Info) {
		c.shortenByThird(b)
	}
}

func (c *chatCall) shortenByThird(b *candidate) { c.shorten(b, b.input*2/3) }

// filledContext reports whether a complete attempt's answer was cut off by the end of the context.
func (t *try) filledContext(m *candidate) bool {
	used := t.resp.Usage
	context := cmp.Or(t.trace.ContextTokens, m.ContextWindowTokens)
	if t.resp.FinishReason != "length" || t.clipped || used == nil || context == 0 {
		return false
	}

	limit := lowest(m.outputLimit(), m.bound, m.MaxOutputTokens)
	if limit > 0 && used.OutputTokens >= limit {
		return false
	}

	// With clearly more, the context is larger than the node knows, and something else has ended the answer.
	total := satAdd(used.InputTokens, used.OutputTokens)
	return total >= context-fullMargin && total <= context+fullMargin
}

// worthRepeating reports whether a run's answer has filled the context, and trimming gives the next
// one clearly more room. That isn't so if the answer itself has taken nearly all of it.
func (c *chatCall) worthRepeating(t *try, m candidate) bool {
	h := c.caller.History
	if h == nil || !h.Repeats || !t.filledContext(&m) || c.timesFilled(m.Info) >= maxFilled {
		return false
	}

	used := t.resp.Usage
	m.count(c.meter())
	before := m.input
	c.shortenByThird(&m)

	freed := used.InputTokens * (before - m.input) / max(before, 1)
	if freed <= used.OutputTokens/4 {
		return false
	}

	m.input = max(before, used.InputTokens)
	return c.affordsDiscard(&m, max(used.OutputTokens, leastOutput))
}

// errFilled returns the error for an answer that worthRepeating has discarded.
func errFilled(backend string) error {
	return fault.New(fault.Unavailable,
		"The input left too little of the model's context for the answer, which was cut off and discarded.").
		With("service", backend).With("reason", outputlimit.ReasonDiscarded)
}
