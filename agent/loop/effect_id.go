package loop

import (
	"bytes"
	"encoding/json"

	"github.com/nexixai/agentos/agent/payload"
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
// with a retryable error. That call may have had its effect all the same, and its tool recognises the repetition by the id.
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
	if c.requested == nil || !failure.Retryable || failure.Uncertain() || s.gaveUpTask(c, failure) {
		return
	}
	if s.undecided == nil {
		s.undecided = make(map[string]string)
	}
	s.undecided[effectOf(c.ToolID, c.requested.Input)] = c.effectID
}
