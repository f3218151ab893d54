package runs

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// TestReadMessages: people bring conversations from other programs, in any of the forms that those have.
func TestReadMessages(t *testing.T) {
	want := []client.InputMessage{
		{Role: "user", Content: []client.InputPart{{Type: "text", Text: "Is it thère?"}}},
		{Role: "assistant", Content: []client.InputPart{{Type: "text", Text: "42"}, {Type: "file", FileID: "file_a"}}},
	}
	const second = `{"role": "assistant", "content": [{"type": "text", "text": "42"}, {"type": "file", "file_id": "file_a"}]}`
	for what, text := range map[string]string{
		"a list":               `[{"role": "user", "content": "Is it thère?"}, ` + second + `]`,
		"an object":            `{"messages": [{"role": "user", "content": [{"type": "text", "text": "Is it thère?"}]}, ` + second + `]}`,
		"a request":            `{"input": {"type": "messages", "messages": [{"role": "user", "content": "Is it thère?"}, ` + second + `]}}`,
		"a comma at the end":   `[{"role": "user", "content": "Is it thère?"}, ` + second + `,]`,
		"a byte order mark":    "\ufeff" + `[{"role": "user", "content": "Is it thère?"}, ` + second + `]`,
		"YAML, an object":      "messages:\n- {role: user, content: 'Is it thère?'}\n- " + second + "\n",
		"YAML, a list":         "- role: user\n  content: Is it thère?\n- " + second + "\n",
		"YAML after a mark":    "# Case 4711\n---\n- role: user\n  content: Is it thère?\n- " + second + "\n",
		"line ends of Windows": "- role: user\r\n  content: Is it thère?\r\n- " + second + "\r\n",
	} {
		name := filepath.Join(t.TempDir(), "messages")
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := readMessages(new(cli.App), name)
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%s: %v\n%s", what, err, diff)
		}
	}
}
