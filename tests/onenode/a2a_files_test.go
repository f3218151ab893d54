package onenode_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// TestOutsideAgent_ResultFiles checks that every protocol mentions the file beside a JSON result, and
// that the JSON stays intact for clients that parse it.
func TestOutsideAgent_ResultFiles(t *testing.T) {
	v := newTravel(t)
	v.Want(t, 201, "PUT", "/v1/agents/agt_ticket", `{"agent":{"only_tool":"tool.travel","a2a":"tenant"}}`)
	const (
		value = `{"seat":7}`
		link  = `File "ticket.pdf": /v1/files/file_`
		chat  = `{"model":"agent/agt_ticket","messages":[{"role":"user","content":"ticket"}]%s}`
	)
	post := func(t *testing.T, path string, body any) harness.Answer {
		return v.Want(t, 200, "POST", path, body, "Accept", "application/json", "A2A-Version", "1.0")
	}
	wantIn := func(t *testing.T, got, want string) {
		t.Helper()
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %q in it", got, want)
		}
	}
	for name, check := range map[string]func(*testing.T){
		"chat": func(t *testing.T) {
			a := post(t, "/v1/chat/completions", harness.JSON(chat, ""))
			wantIn(t, a.Str("choices.0.message.content"), value+"\n\n"+link)
		},
		"chat in JSON": func(t *testing.T) {
			a := post(t, "/v1/chat/completions", harness.JSON(chat, `,"response_format":{"type":"json_object"}`))
			if got := a.Str("choices.0.message.content"); got != value {
				t.Errorf("got %q, want %q", got, value)
			}
		},
		"MCP": func(t *testing.T) {
			a := post(t, "/mcp", `{"jsonrpc":"2.0","id":0,"method":"tools/call",
				"params":{"name":"agt_ticket","arguments":{"text":"ticket"}}}`)
			if got := a.Str("result.content.0.text"); got != value {
				t.Errorf("got %q, want %q: %s", got, value, a.Body)
			}
			wantIn(t, a.Str("result.content.1.text"), link)
		},
		"A2A": func(t *testing.T) {
			a := post(t, "/a2a/agt_ticket", `{"jsonrpc":"2.0","id":1,"method":"SendMessage",
				"params":{"message":{"messageId":"m1","role":"ROLE_USER","parts":[{"text":"ticket"}]}}}`)
			if got := a.Int("result.task.artifacts.0.parts.0.data.seat"); got != 7 {
				t.Errorf("got the seat %d, want 7: %s", got, a.Body)
			}
			wantIn(t, a.Str("result.task.artifacts.0.parts.1.text"), link)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check(t)
		})
	}
}
