package loop

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/model"
)

// listRestored records which values policy has restored in a call's arguments, and returns the bytes
// of JSON that this takes. Without the list they couldn't be kept from partners, so a call for whose
// list there is no room isn't made.
func listRestored(c *payload.ToolCall, restored []model.Restored, room int) int {
	if len(restored) == 0 || c.Unfit != "" {
		return 0
	}
	if c.ToolID == tool.HTTPFetch { // policy can't recognise it in a call without tools, such as a correction
		c.Arguments, c.Unfit = json.RawMessage("{}"), "The arguments have a placeholder, which this tool can't take."
		return 0
	}
	raw, err := json.Marshal(restored)
	if size := len(`,"restored":`) + len(raw); err == nil && size <= room {
		c.Restored = restored
		return size
	}
	c.Arguments, c.Unfit = json.RawMessage("{}"), tooLong
	return 0
}

// cutRestored is tool.CutText for a text with restored values, and also returns those that remain. It
// doesn't cut inside a value: policy wouldn't recognise the first part, and a model would get it.
func cutRestored(text string, restored []model.Restored, limit int) (string, []model.Restored) {
	head, cut := tool.CutText(text, limit)
	if !cut || !strings.HasPrefix(text, head) {
		return head, restored
	}
	for _, r := range restored {
		from := max(len(head)-len(r.Value)+1, 0)
		if at := strings.Index(text[from:], r.Value); at >= 0 && from+at < len(head) {
			head = head[:from+at]
		}
	}
	return head, slices.DeleteFunc(slices.Clone(restored), func(r model.Restored) bool { return !strings.Contains(head, r.Value) })
}

// restoredFor returns the values that were restored in the run's calls of a tool, the latest first, as many as
// a child run can be stored with.
func (s *State) restoredFor(toolID string) (restored []model.Restored) {
	listed := make(map[model.Restored]bool)
	for _, m := range slices.Backward(s.messages) {
		for _, c := range m.ToolCalls {
			for _, r := range c.Restored {
				if c.ToolID == toolID && !listed[r] {
					listed[r] = true
					restored = append(restored, r)
				}
			}
		}
	}

	const room = 32 << 10
	return payload.Fit(restored, room)
}
