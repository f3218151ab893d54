package loop

import (
	"encoding/json"

	"github.com/nexixai/agentos/agent/payload"
)

// edit is the part of a tool call that follows from its approvals.
type edit struct {
	// shown is the input that the latest decision was asked for; its digest identifies the approval.
	shown json.RawMessage
	// edited is the input that an approver has put in place of the model's, or nil. It stays in
	// force if the call needs another approval because its tool has changed.
	edited json.RawMessage
	// autoApproved is set if the tool's rule approves the call, and escalated once it has waited for a person.
	autoApproved, escalated bool
}

func (s *State) foldDecision(body *payload.ToolCallDecided) {
	c := s.call(body.CallID)
	if c == nil {
		return
	}
	c.decided, c.outside, c.shown = body, nil, c.Arguments
	if len(body.Input) > 0 {
		call := *c.ToolCall // the original belongs to the model's answer
		call.Arguments = body.Input
		c.ToolCall, c.edited = &call, body.Input
		s.bind(c)
	}
}

// describeApproval adds to a call in run.waiting what another organisation needs to approve it.
func (s *State) describeApproval(c *toolCall, waits *payload.WaitingCall) {
	rewritten := false
	if t := s.allowed(c.ToolID); t != nil {
		waits.SeparateApprover, rewritten = t.SeparateApprover, rewritesInput(t)
	}
	// In these cases no answer of the model has the input.
	if (c.edited != nil || s.plan.OnlyCall != nil || rewritten) && len(c.Arguments) <= maxAsked {
		waits.Input = c.Arguments
	}
}
