package loop

import (
	"encoding/json"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/model"
)

// listRestored records which values policy has restored in a call's arguments, and returns the bytes
// of JSON that this takes. Without the list they couldn't be kept from partners, so a call for whose
// list there is no room isn't made.
func listRestored(c *payload.ToolCall, restored []model.Restored, room int) int {
	if len(restored) == 0 || c.Unfit != "" {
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
