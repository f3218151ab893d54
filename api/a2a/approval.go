package a2a

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/approval"
)

// checkApproval refuses a message that approves a call and has arguments anywhere but in the input of
// the approval. A client may send back the data with which it was asked, so an unchanged input is
// removed from outcome.
func (m *message) checkApproval(c *client.OpenCall, outcome *client.Resolve) error {
	if outcome.Decision != "approve" {
		return nil
	}
	if approval.SameInput(outcome.Input, c.Input) {
		outcome.Input = nil
	}
	const path = "params.message.parts.data"
	known := []string{"tool_call_id", "needs", "tool_id", "decision", "reason", "input", "output", "error"}
	var unknown []approval.Member
	for _, p := range m.Parts {
		var members map[string]json.RawMessage
		if len(p.Data) == 0 {
			continue
		}
		if json.Unmarshal(p.Data, &members) != nil || members["tool_call_id"] == nil {
			unknown = append(unknown, approval.Member{Path: path, Value: p.Data})
			continue
		}
		var callID string
		_ = json.Unmarshal(members["tool_call_id"], &callID)
		if input := members["input"]; callID == c.ID && input != nil && !approval.SameInput(input, c.Input) &&
			!approval.SameInput(input, outcome.Input) { // a second part for the same call
			unknown = append(unknown, approval.Member{Path: path + ".input", Value: input})
		}
		for _, name := range slices.Sorted(maps.Keys(members)) {
			if !slices.Contains(known, name) {
				unknown = append(unknown, approval.Member{Path: path + "." + name, Value: members[name]})
			}
		}
	}
	return approval.CheckArguments(unknown, c.Input)
}
