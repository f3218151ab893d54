package payload_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
)

// A note beside an outcome doesn't keep policy from decoding the outcome or an edited input.
func TestNotes_HideNothingFromPolicy(t *testing.T) {
	rules, err := policy.Compile(policy.Default())
	if err != nil {
		t.Fatal(err)
	}
	const escaped = `"zqann\u0040example.com"`
	lost := payload.ToolCallCompleted{Output: json.RawMessage(escaped), Attachments: payload.Attachments{SessionLost: true}}
	long := json.RawMessage(`{"to":` + escaped + `,"text":"` + strings.Repeat("word ", 2000) + `"}`)
	for name, content := range map[string]string{
		"lost session": lost.ForModel(),
		"long edit":    payload.WithEdit(long, "1"),
		"both":         payload.WithEdit(json.RawMessage("{}"), lost.ForModel()),
	} {
		sent, _, err := rules.Request(&model.ChatRequest{Messages: []model.Message{{Role: "tool", Content: content}}})
		if err != nil {
			t.Fatal(err)
		}
		if got := sent.Messages[0].Content; strings.Contains(got, "zqann") || !strings.Contains(got, "[REDACTED:email]") {
			t.Errorf("%s: the model gets %.300s", name, got)
		}
	}
}
