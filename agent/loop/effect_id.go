package loop

import (
	"bytes"
	"encoding/json"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/tool"
)

// effectOf identifies what a tool call is to do: two calls with the same tool and the same arguments, in whatever order.
func effectOf(toolID string, input json.RawMessage) string {
	d := json.NewDecoder(bytes.NewReader(input))
	d.UseNumber()
	var v any
	if d.Decode(&v) != nil {
		return toolID + " " + string(input)
	}
	ordered, err := json.Marshal(v) // sorts the members of objects
	if err != nil {
		return toolID + " " + string(input)
	}
	return toolID + " " + string(ordered)
}

// effectID returns the id under which a tool call has its effect. It is the call's own, unless the model makes a call again that has failed
// with a retryable error or an unknown outcome. That call may have had its effect all the same,
// and its tool recognises the repetition by the id.
func (s *State) effectID(callID, toolID string, input json.RawMessage) string {
	if c := s.call(callID); c != nil && c.reopened {
		return c.effectID
	}
	if len(s.undecided) > 0 {
		if former, ok := s.undecided[effectOf(toolID, input)]; ok {
			return former
		}
	}
	return callID
}

// takeEffectID returns the effect id of a call that begins. The next such call is to have an effect of its own.
func (s *State) takeEffectID(c *payload.ToolCallRequested) string {
	effectID := s.effectID(c.CallID, c.ToolID, c.Input)
	if effectID != c.CallID {
		delete(s.undecided, effectOf(c.ToolID, c.Input))
	}
	return effectID
}

// recordEffect remembers the effect id of a failed call if the model may make the call again.
func (s *State) recordEffect(c *toolCall, failure *payload.Error) {
	mayBeMadeAgain := failure.Retryable || failure.Uncertain()
	if c.requested == nil || !mayBeMadeAgain || s.gaveUpTask(c, failure) {
		return
	}
	if s.undecided == nil {
		s.undecided = make(map[string]string)
	}
	s.undecided[effectOf(c.ToolID, c.requested.Input)] = c.effectID
}

// hasActed reports whether a call with this outcome may have had an effect that a new run would repeat.
// The calls of a child run count for its parent by themselves.
func (s *State) hasActed(c *toolCall, outcome *payload.ToolCallCompleted) bool {
	replayed := s.plan.Recording != nil
	if replayed || c.requested == nil || !outcome.Reached() {
		return false
	}

	onlyWaits := c.ToolID == tool.Ask || c.ToolID == tool.Wait
	return !onlyWaits && c.requested.ChildRunID == "" && !s.repeatable(c)
}
