package payload_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/payload"
)

// Policy decodes escape sequences only in a result that is JSON as a whole.
func TestForModel_SessionLost(t *testing.T) {
	for _, c := range []payload.ToolCallCompleted{
		{Output: json.RawMessage(`"ann\u0040example.com"`)},
		{Error: &payload.Error{Code: "invalid_request", Message: "No such\ncustomer."}},
	} {
		want := c.ForModel()
		c.SessionLost = true
		var got struct {
			Note    string
			Outcome json.RawMessage
		}
		err := json.Unmarshal([]byte(c.ForModel()), &got)
		if err != nil || !strings.Contains(got.Note, "new session") || string(got.Outcome) != want {
			t.Errorf("the model reads %s: %v", c.ForModel(), err)
		}
	}
}
