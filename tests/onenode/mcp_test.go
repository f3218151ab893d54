package onenode_test

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/harness"
)

// TestMCP adds a server with one command, has a run call its tools, and changes what it offers behind the tenant's back: nothing changes until
// somebody refreshes it.
//
// Requirements: A4.
func TestMCP(t *testing.T) {
	t.Parallel()
	d := harness.Up(t, suite.Binary(t))
	find := mcpserver.Tool{
		Name: "find", Description: "Finds a customer.", InputSchema: map[string]any{"type": "object", "required": []string{"mail"}},
		Call: func(_ http.ResponseWriter, _ *http.Request, c mcpserver.Call) any {
			return mcpserver.Text(`{"got":` + string(c.Arguments) + `}`)
		},
	}
	server := mcpserver.Start(t, mcpserver.Latest, find, mcpserver.Tool{Name: "find by phone"})
	headers := filepath.Join(t.TempDir(), "headers")
	if err := os.WriteFile(headers, []byte("Authorization: Bearer s3cret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cli := func(want string, args ...string) string {
		t.Helper()
		out := d.CLI(t, args...)
		if out.Code != 0 || !strings.Contains(out.Stdout+out.Stderr, want) {
			t.Errorf("%v: exit code %d, want %q\n%s\n%s", args, out.Code, want, out.Stdout, out.Stderr)
		}
		if strings.Contains(out.Stdout+out.Stderr, "s3cret") {
			t.Errorf("%v shows the credentials", args)
		}
		return out.Stdout + out.Stderr
	}
	added := cli("tool.crm.find", "tools", "add", "crm", "--mcp", server.URL, "--header-file", headers)
	for _, want := range []string{"omitted", "find by phone"} {
		if !strings.Contains(added, want) {
			t.Errorf("adding doesn't say %q:\n%s", want, added)
		}
	}
	admin := d.Client(d.Key(t, "tnt_demo", "tenant_admin"))
	admin.Want(t, 201, "PUT", "/v1/agents/agt_desk", map[string]any{"agent": map[string]any{"model_ref": "tier:fast", "tool_ids": []string{"tool.crm"}}})
	call := func(text string) []harness.Event {
		t.Helper()
		id := admin.Want(t, 201, "POST", "/v1/agents/agt_desk/runs", harness.Body(text, nil)).Str("run.run_id")
		return completed(admin.Journal(t, id))
	}
	if calls := call(`/call tool.crm.find {"mail":"a@b"}`); len(calls) != 1 || calls[0].Str("output.got.mail") != "a@b" || server.Headers().Get("Authorization") != "Bearer s3cret" {
		t.Errorf("the tool: %v", calls)
	}

	changed := find
	changed.InputSchema = map[string]any{"type": "object", "required": []string{"phone"}}
	server.Offer(changed, mcpserver.Tool{Name: "erase", Call: find.Call})
	if calls := call("/call tool.crm.find {\"phone\":\"1\"}\n/call tool.crm.erase {}"); len(calls) != 2 || calls[0].Str("status") == "ok" || calls[1].Str("status") == "ok" {
		t.Errorf("a server has changed its tools by itself: %v", calls)
	}
	refreshed := cli("tool.crm.erase", "tools", "refresh", "tool.crm")
	if !strings.Contains(refreshed, "added") || !strings.Contains(refreshed, "changed") {
		t.Errorf("refresh shows\n%s", refreshed)
	}
	if calls := call("/call tool.crm.find {\"phone\":\"1\"}\n/call tool.crm.erase {}"); len(calls) != 2 || calls[0].Str("status") != "ok" || calls[1].Str("status") != "ok" {
		t.Errorf("the definitions after a refresh: %v", calls)
	}
	cli("unchanged", "tools", "refresh", "tool.crm")
	cli("tool.crm.erase", "tools", "get", "tool.crm")
	cli("erase", "tools", "get", "tool.crm.erase")
	cli("tool.crm", "tools", "list")
	admin.Want(t, 409, "PUT", "/v1/tools/tool.crm.find", map[string]any{"tool": map[string]any{"kind": "http", "config": map[string]any{"url": server.URL}}})
	server.Close()
	admin.Want(t, 503, "PUT", "/v1/tools/tool.gone", map[string]any{"tool": map[string]any{"kind": "mcp", "config": map[string]any{"url": server.URL}}})
	cli("deleted", "tools", "delete", "tool.crm")
	admin.Want(t, 201, "PUT", "/v1/tools/tool.crm.find", map[string]any{"tool": map[string]any{"kind": "http", "config": map[string]any{"url": "https://crm.example"}}})
}

// TestMCP_Question: a server wants to know something before it goes on with a call. The run waits for a person's answer, also through a restart, and
// the call is made again with it.
//
// Requirements: A2, A4.
func TestMCP_Question(t *testing.T) {
	t.Parallel()
	d := harness.Up(t, suite.Binary(t))
	server := mcpserver.Start(t, mcpserver.Latest, mcpserver.Tool{Name: "book", Call: func(_ http.ResponseWriter, _ *http.Request, c mcpserver.Call) any {
		if c.RequestState == "" {
			return map[string]any{"resultType": "input_required", "requestState": "table", "inputRequests": map[string]any{"seats": map[string]any{
				"method": "elicitation/create", "params": map[string]any{"mode": "form", "message": "For how many?", "requestedSchema": map[string]any{
					"type": "object", "required": []string{"seats"}, "properties": map[string]any{"seats": map[string]any{"type": "integer"}},
				}},
			}}}
		}
		return mcpserver.Text(string(c.Arguments) + string(c.InputResponses))
	}})
	admin := d.Client(d.Key(t, "tnt_demo", "tenant_admin"))
	admin.Want(t, 201, "PUT", "/v1/tools/tool.inn", map[string]any{"tool": map[string]any{"kind": "mcp", "config": map[string]any{"url": server.URL}}})
	admin.Want(t, 201, "PUT", "/v1/agents/agt_host", map[string]any{"agent": map[string]any{"model_ref": "tier:fast", "tool_ids": []string{"tool.inn"}}})
	id := admin.Want(t, 201, "POST", "/v1/agents/agt_host/runs", harness.Body(`/call tool.inn.book {"day":"monday"}`, nil)).Str("run.run_id")
	var open harness.Answer
	if !harness.Poll(soon, 20*time.Millisecond, func() bool {
		open = admin.Want(t, 200, "GET", "/v1/calls?needs=answer&run_id="+id, nil)
		return open.Str("calls.0.input.question") == "For how many?"
	}) {
		t.Fatalf("nothing is asked: %s", open.Body)
	}
	d.Kill(t)
	d.Up(t)
	callID := open.Str("calls.0.tool_call_id")
	if out := d.CLI(t, "calls", "answer", id, callID, "--json", `{"seats":"four"}`); out.Code == 0 {
		t.Errorf("an answer that doesn't fit the form is taken:\n%s", out.Stdout)
	}
	if out := d.CLI(t, "calls", "answer", id, callID, "--json", `{"seats":4}`); out.Code != 0 {
		t.Errorf("the answer is refused with exit code %d:\n%s", out.Code, out.Stderr)
	}
	events := admin.Journal(t, id)
	if calls := completed(events); len(calls) != 1 || calls[0].Str("output") != `{"day":"monday"}{"seats":{"action":"accept","content":{"seats":4}}}` || server.Calls() != 2 {
		t.Errorf("after %d calls, the tool ended as %v", server.Calls(), calls)
	}
	if !slices.Contains(harness.Types(events), "tool.call.answered") {
		t.Errorf("the journal doesn't say who answered: %v", harness.Types(events))
	}
}
