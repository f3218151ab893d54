package run_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
)

func redactingForward() *outbound.Forward {
	f := new(outbound.Forward)
	f.Targets = []run.Target{{Organization: "globex"}}
	f.Redaction = &run.Redaction{Ruleset: policy.Default(), PseudonymKey: "key"}
	return f
}

// Placeholders are longer than short addresses, so a history that fitted may not fit any more. The
// executor would refuse every further turn of such a conversation.
func TestOutbound_DropsHistoryThatGrows(t *testing.T) {
	const limit = 512 << 10
	var history []model.Message
	for range 50 {
		history = append(history,
			model.Message{Role: "user", Content: strings.Repeat("an@ab.de ", 1000)}, model.Message{Role: "assistant", Content: "Noted."})
	}
	f := redactingForward()
	f.Request.Input = run.Input{Type: "text", Text: "Write to an@ab.de"}
	f.Input = f.Request.Input.After(history)
	out, err := f.Outbound()
	if err != nil {
		t.Fatal(err)
	}
	sent, _ := json.Marshal(out.Input.Messages)
	if len(sent) > limit || len(sent) < limit-20_000 || strings.Contains(string(sent), "@") || out.Input.Messages[0].Role != "user" {
		t.Errorf("%d bytes are sent, beginning with %.200s", len(sent), sent)
	}
	if out.Input.Text != "Write to [REDACTED:email]" {
		t.Errorf("the text is %q", out.Input.Text)
	}
	if len(f.Input.Messages) != 101 || !strings.Contains(f.Input.Messages[98].Content[0].Text, "@") {
		t.Error("the run's own input has changed")
	}
}

func TestRedactFile(t *testing.T) {
	for mediaType, want := range map[string]string{
		"text/plain": "To [REDACTED:email]", "image/png": "To an@ab.de", "application/zip": "To an@ab.de",
	} {
		got, err := redactingForward().RedactFile(model.File{Name: "from an@ab.de", MediaType: mediaType, Data: []byte("To an@ab.de")})
		if err != nil || got.Name != "from [REDACTED:email]" || string(got.Data) != want {
			t.Errorf("%s is sent as %q with %q: %v", mediaType, got.Name, got.Data, err)
		}
	}
}
