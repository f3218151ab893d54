package loop

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
)

// A tool that got a mark or a placeholder as an argument would act on the wrong value, and the run
// would complete. So such a call is refused.

// checkStandIns returns the reason for refusing a call that has a stand-in instead of a value, or nil.
func (s *State) checkStandIns(c *toolCall) error {
	// A person may have written the arguments, and then policy hasn't seen them.
	kept := cmp.Or(c.Placeholder, policy.PlaceholderIn(c.Arguments))
	if kept != nil && s.actsOn(c, kept) {
		return s.errPlaceholder(kept)
	}

	if c.ToolID == tool.Ask || c.ToolID == tool.Wait || !s.hasMark(c) || s.plan.Repeatable(s.allowed(c.ToolID), c.Arguments) {
		return nil
	}

	return s.errStandIn("", "The call was not made, because an argument is a redaction mark instead of a value. "+
		"The agent needs a reversible ruleset, such as "+policy.ReversibleID+", to pass redacted values to tools.")
}

// actsOn reports whether a call's tool would take the placeholders in its arguments for values.
func (s *State) actsOn(c *toolCall, kept *model.KeptPlaceholder) bool {
	switch t := s.allowed(c.ToolID); {
	case t.ID == tool.Ask, t.ID == tool.Wait, t.ID == tool.Echo:
		return false
	case t.Kind == agent.KindAgent, t.Card != nil, s.plan.OnlyCall != nil: // an agent works with a text as a model does
		return kept.Whole && !s.plan.Repeatable(t, c.Arguments)
	default:
		return kept.Whole || !s.onlyReads(t, c)
	}
}

// clientActsOn reports whether a call of the client's tool has a placeholder that nobody will restore.
func clientActsOn(c payload.ToolCall) bool { return c.Placeholder != nil && !c.Placeholder.Given }

// onlyReads reports whether a call changes nothing, as far as its tool's definition says.
func (s *State) onlyReads(t *agent.Tool, c *toolCall) bool {
	return s.plan.Repeatable(t, c.Arguments) && t.ID != tool.KVPut && !t.Writes
}

func (s *State) errPlaceholder(kept *model.KeptPlaceholder) error {
	if kept.Given {
		return s.errStandIn(kept.Type, "The call was not made, because an argument has a placeholder, and this agent "+
			"wasn't given the value. Ask for the value.")
	}

	return s.errStandIn(kept.Type, "The call was not made, because an argument has a placeholder whose value can't be "+
		"restored. Copy a placeholder exactly as you received it, or ask for the value.")
}

// errStandIn returns the error of a refused call. typ is the value's built-in type, or "".
func (s *State) errStandIn(typ, message string) error {
	if s.plan.ForPartner {
		message = "The agent could not call a tool. " + payload.RedactedArgumentAdvice(typ)
	}

	err := fault.New(fault.PolicyBlocked, "%s", message).With("reason", payload.ReasonRedactedArgument)
	if typ != "" {
		err = err.With(payload.DetailRedactedType, typ)
	}
	return err
}

// hasMark reports whether a value in the call's arguments is a mark. One without a type counts only if the
// model has read a mark.
func (s *State) hasMark(c *toolCall) bool {
	for token := range rawjson.Tokens(c.Arguments) {
		if token.Kind != '"' || token.Name {
			continue
		}

		isMark, typed := policy.IsMark(rawjson.TextOrRaw(c.Arguments[token.From:token.To]))
		if typed || (isMark && s.hasReadMark()) {
			return true
		}
	}
	return false
}

func (s *State) hasReadMark() bool {
	hasMark := func(m model.Message) bool { return strings.Contains(m.Content, policy.MarkPrefix) }
	return s.marked || slices.ContainsFunc(s.messages, hasMark)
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
