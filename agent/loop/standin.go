package loop

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
)

// A tool that got a mark or a placeholder as an argument would act on the wrong value, and the run
// would complete. So such a call is refused, unless the call is repeatable.

// checkStandIns returns the reason for refusing a call that has a stand-in as a whole value, or nil.
func (s *State) checkStandIns(c *toolCall) error {
	if c.ToolID == tool.Ask || c.ToolID == tool.Wait {
		return nil
	}

	found := s.findStandIn(c)
	if found == policy.NoStandIn || s.plan.Repeatable(s.allowed(c.ToolID), c.Arguments) {
		return nil
	}

	message := "The call was not made, because an argument is a redaction mark instead of a value. " +
		"The agent needs a reversible ruleset, such as " + policy.ReversibleID + ", to pass redacted values to tools."
	switch {
	case s.plan.ForPartner:
		message = "The agent could not call a tool. " + payload.RedactedArgumentAdvice
	case found == policy.Placeholder:
		message = "The call was not made, because an argument is a placeholder whose value can't be restored. " +
			"Copy a placeholder exactly as you received it, or ask for the value."
	}
	return fault.New(fault.PolicyBlocked, "%s", message).With("reason", payload.ReasonRedactedArgument)
}

// findStandIn returns policy.Mark or policy.Placeholder if a value in the call's arguments is one.
// A changed form counts only if the model has read something that the form can be a copy of.
func (s *State) findStandIn(c *toolCall) policy.StandIn {
	for token := range rawjson.Tokens(c.Arguments) {
		if token.Kind != '"' || token.Name {
			continue
		}

		value := rawjson.TextOrRaw(c.Arguments[token.From:token.To])
		switch found := policy.StandInOf(value); found {
		case policy.Mark, policy.Placeholder:
			return found
		case policy.UntypedMark:
			if s.marked || s.hasRead(policy.MarkPrefix) {
				return policy.Mark
			}
		case policy.BarePlaceholder:
			if s.hasRead("[" + strings.TrimSpace(value) + "]") {
				return policy.Placeholder
			}
		}
	}
	return policy.NoStandIn
}

// hasRead reports whether one of the run's messages contains text.
func (s *State) hasRead(text string) bool {
	return slices.ContainsFunc(s.messages, func(m model.Message) bool { return strings.Contains(m.Content, text) })
}

// hasMarks reports whether policy has written marks into a model call.
func hasMarks(o *payload.PolicyOutcome) bool {
	isMark := func(r model.Redaction) bool { return strings.Contains(r.Replacement, policy.MarkPrefix) }
	return slices.ContainsFunc(o.Redactions, isMark)
}

// endsForPartner reports whether the error of a call ends a partner's run. The seller's model has no
// way to get the value, and the buyer must not pay for an apology.
func (s *State) endsForPartner(e *payload.Error) bool {
	return s.plan.ForPartner && e.Details["reason"] == payload.ReasonRedactedArgument
}
