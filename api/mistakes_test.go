package api_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/tenancy"
)

// The errors for the usual mistakes in setting up a client say what to change.
//
// Requirements: B1.
func TestClientMistakes(t *testing.T) {
	t.Parallel()
	w, key := askingWorld(t)
	const (
		chat      = "POST /v1/chat/completions"
		responses = "POST /v1/responses"
		messages  = `"messages":[{"role":"user","content":"hi"}]`
		fastChat  = `{"model":"tier:fast",` + messages
	)
	for _, c := range []struct {
		request, body string
		status        int
		want          string
	}{
		{"POST /chat/completions", "{}", 404, "mean /v1/chat/completions?"},
		{"POST /responses", "{}", 404, "mean /v1/responses?"},
		{"GET /models", "", 404, "mean /v1/models?"},
		{"POST /v1/v1/messages", "{}", 404, "mean /v1/messages?"},
		{"POST /v1/mcp", "{}", 404, "mean /mcp?"},
		{"GET /v1/mcp", "", 404, "mean /mcp?"},
		{"POST /v1/chat/completions/", "{}", 404, "trailing slash"},
		{"GET /v1", "", 404, `There is no such path."`},
		{"POST /a2a/tnt_a/agt_a/", "{}", 404, "endpoint is /a2a/agt_a."},
		{"POST /v1/conversations", "{}", 404, "not supported"},
		{"GET /v1/conversations/c/items", "", 404, "not supported"},
		{"POST /v1/responses/input_tokens", "{}", 405, "not supported"},
		{"POST /v1/responses/compact", "{}", 405, "not supported"},
		{"GET /v1/responses/resp_a/input_items", "", 404, "not supported"},
		{"POST /v1/responses/resp_a/cancel", "{}", 404, "not supported"},
		{responses, fastChat + `}`, 400, "use input."},
		{responses, `{"model":"tier:fast","input":"hi","tools":[{"type":"function","function":{"name":"f"}}]}`, 400, "only for chat completions"},
		{responses, `{"model":"tier:fast","input":"hi","frequency_penalty":3}`, 400, "from -2 to 2"},
		{chat, `{"model":"tier:fast","input":"hi"}`, 400, "/v1/responses"},
		{chat, fastChat + `,"tools":[{"type":"function","name":"f"}]}`, 400, "only for the Responses API"},
		{chat, fastChat + `,"functions":[]}`, 400, "use tools."},
		{chat, fastChat + `,"top_logprobs":2}`, 400, "must be 0, or be omitted"},
		{chat, fastChat + `,"frequency_penalty":0.00}`, 200, "echo: hi"},
		{chat, `{"model":"fast",` + messages + `}`, 404, "mean tier:fast?"},
		{chat, `{"model":"agt_a",` + messages + `}`, 404, "mean agent/agt_a?"},
		{chat, `{"model":"agt_a","stream":true,` + messages + `}`, 404, "mean agent/agt_a?"},
		{chat, `{"model":"agent/desk",` + messages + `}`, 404, `no agent \"desk\"; see GET /v1/models`},
		{"POST /mcp", mcpCallBody("agt_a", `{"prompt":"hi"}`), 200, "the tool accepts text."},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		a := w.do(request{method: method, path: path, key: key, body: c.body})
		if a.StatusCode != c.status || !strings.Contains(string(a.raw), c.want) {
			t.Errorf("%s %s: %d %s, want %d with %q", c.request, c.body, a.StatusCode, a.raw, c.status, c.want)
		}
	}
}

// A task doesn't ask a caller for a decision that it may not give.
//
// Requirements: P10.
func TestA2A_ApprovalWithoutScope(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, user := askingWorld(t)
		service, _ := w.key("tnt_a", tenancy.RoleTenantService)
		task := w.a2aSend(service, "first", "", "", "/call tool.mine {}")
		for key, want := range map[string]string{service: "an approver decides in the console", user: `Answer \"approve `} {
			a := w.want(200, request{
				method: "POST", path: "/a2a/agt_a", key: key, header: map[string][]string{"A2a-Version": {"1.0"}},
				body: `{"jsonrpc":"2.0","id":1,"method":"GetTask","params":{"id":"` + task.ID + `"}}`,
			})
			if !strings.Contains(string(a.raw), want) {
				t.Errorf("%s, want %q", a.raw, want)
			}
		}
	})
}
