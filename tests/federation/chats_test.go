package federation_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

const greeting = `{"role":"user","content":"hello"}`

// chat calls globex's agent as a model at acme, with these members of the body.
func chat(t *testing.T, c *couple, members string) harness.Answer {
	t.Helper()
	return c.here.Do(t, "POST", "/v1/chat/completions", harness.JSON(`{"model":"agent/%s",%s}`, c.there.Agent, members))
}

// clientParts returns the members of chat requests that have text in each part that needs the feature chat_input.
func clientParts(text string) map[string]string {
	step := func(argument, result string) string {
		return fmt.Sprintf(`"messages":[%s,{"role":"assistant","tool_calls":[{"id":"c","type":"function","function":`+
			`{"name":"f","arguments":"{\"to\":\"%s\"}"}}]},{"role":"tool","tool_call_id":"c","content":%q}]`, greeting, argument, result)
	}
	tool := func(member string) string {
		return fmt.Sprintf(`"messages":[%s],"tools":[{"type":"function","function":{"name":"f",%s}}]`, greeting, member)
	}
	return map[string]string{
		"system":      fmt.Sprintf(`"messages":[{"role":"system","content":%q},%s]`, text, greeting),
		"arguments":   step(text, "done"),
		"result":      step("nobody", text),
		"description": tool(fmt.Sprintf(`"description":%q`, text)),
		"schema":      tool(fmt.Sprintf(`"parameters":{"type":"object","description":%q}`, text)),
	}
}

// chatsWithReleased checks that a peer without chat_input answers plain chats, and is never sent
// what it would ignore.
func chatsWithReleased(t *testing.T, c *couple) {
	a := chat(t, c, `"temperature":0.5,"messages":[`+greeting+`]`)
	if a.Str("choices.0.message.content") != "echo: hello" || a.Header.Get("X-AgentOS-Ignored-Fields") != "temperature" {
		t.Errorf("a plain chat gets %v %s", a.Header, a.Body)
	}

	c.lead(t, map[string]any{"no_client_tools": false})
	for where, members := range clientParts("text") {
		if a := chat(t, c, members); a.Code() != "unsupported_capability" || !bytes.Contains(a.Body, []byte("chat_input")) {
			t.Errorf("%s: want a refusal that names chat_input: %s", where, a.Body)
		}
	}
}
