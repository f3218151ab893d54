package loop

import (
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
)

// planRules lets the rules of the run's tools approve calls.
func (w *worker) planRules(p *Plan) {
	hasRule := func(t agent.Tool) bool { return len(t.AutoApprove) > 0 }
	if p.Recording != nil || !slices.ContainsFunc(p.Tools, hasRule) {
		return
	}

	r := w.r
	assignment := w.work.Assignment // a copy, because the retries of a call ask from another goroutine
	p.Approvals.ByRule = func(t *agent.Tool, input json.RawMessage) bool {
		if !r.approvalRules.Permits(t, input) {
			return false
		}

		// The plan is as old as the lease, but a rule that was withdrawn since must stop approving at once.
		_, current, err := assignment.Agent(r.ctx, r.o.Agents)
		i := slices.IndexFunc(current, func(defined agent.Tool) bool { return defined.ID == t.ID })
		return err == nil && i >= 0 && r.approvalRules.Permits(&current[i], input)
	}
}

// waived reports whether t's rule approves a call. The run's own demand for an approval wins.
func (a *Approvals) waived(t *agent.Tool, input json.RawMessage) bool {
	if a.ByRule == nil || len(t.AutoApprove) == 0 || a.All || t.In(a.Tools) {
		return false
	}
	return a.ByRule(t, input)
}

// ruleWithdrawn reports whether a rule has approved an open call that would need a person now.
func (s *State) ruleWithdrawn(c *toolCall) bool {
	if !c.requested.AutoApproved {
		return false
	}

	t := s.allowed(c.ToolID)
	return t != nil && s.plan.Approvals.needed(t) && !s.plan.Approvals.waived(t, c.requested.Input)
}

// foldWaiting remembers which calls were put before a person. No rule approves them afterwards, not
// even in a resumed run.
func (s *State) foldWaiting(body *payload.RunWaiting) {
	for _, waiting := range body.Calls {
		if c := s.call(waiting.CallID); c != nil && run.Needs(waiting.Needs) == run.NeedsApproval {
			c.escalated = true
		}
	}
}
