package model

import (
	"cmp"
	"math"
	"slices"
)

// rememberedShare is the part of what is left of a limit that remembered steps may take in a run's calls so
// far. Each call pays for them again, and nobody knows how many will follow.
const rememberedShare = 8

// dropRemembered leaves out the oldest steps of earlier runs while they endanger the run at a limit of
// cost or tokens. The partner that has set or accepted the limit can't see them.
func (c *chatCall) dropRemembered(b *candidate) {
	h := c.caller.History
	if h == nil || !h.Remembered || c.caller.Limits == nil || b.cut.Steps >= h.Earlier {
		return
	}

	without := c.withoutStepsBefore(*b, h.Earlier)
	for b.cut.Steps < h.Earlier && !c.affordsRemembered(*b, without) {
		shorter := c.withoutStepsBefore(*b, (b.cut.Steps+h.Earlier+1)/2)
		if shorter.cut.Steps <= b.cut.Steps {
			return
		}
		*b = shorter
	}
}

// withoutStepsBefore returns b without the steps before an index of its history. The next turn has limits
// of its own, so it doesn't inherit that cut.
func (c *chatCall) withoutStepsBefore(b candidate, index int) candidate {
	b.cut.Steps = index
	b.cut.Temporary = true
	c.trim(&b, math.MaxInt)
	b.count(c.meter())
	return b
}

// affordsRemembered reports whether every limit has room for what b has more than without, for the
// answer, and for further calls.
func (c *chatCall) affordsRemembered(b, without candidate) bool {
	output := lowest(cmp.Or(deref(c.req.MaxOutputTokens), usualOutput), c.rules.Limits().MaxOutput)
	output = lowest(output, b.MaxOutputTokens)
	calls := 1 + c.answeredCalls()

	return !slices.ContainsFunc(c.caller.Limits.Allowances, func(a Allowance) bool {
		needed := a.Measure(c.worstCase(&b, output))
		extra := needed - a.Measure(c.worstCase(&without, output))

		tight := needed > a.Left || extra > a.Left/rememberedShare/calls
		return extra > 0 && tight
	})
}

// answeredCalls returns how many answers of the model follow the run's task.
func (c *chatCall) answeredCalls() (n int64) {
	start, task := c.caller.locate(c.req.Messages)
	for _, m := range c.req.Messages[start+task+1:] {
		if m.Role == "assistant" {
			n++
		}
	}
	return n
}
