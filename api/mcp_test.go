package api_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

type mcpResult struct {
	Content           []struct{ Text string }
	IsError           bool
	StructuredContent struct {
		RunID     string `json:"run_id"`
		Status    string
		Questions []struct {
			ID string `json:"question_id"`
		}
		Approvals []struct {
			ID  string `json:"tool_call_id"`
			URL string
		}
	}
}

func mcpCallBody(tool, arguments string) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":0,"method":"tools/call","params":{"name":%q,"arguments":%s}}`, tool, arguments)
}

// mcpCall calls a tool, and fails the test unless the result's text matches want. An error's text
// begins with "!".
func (w *world) mcpCall(key, want, tool, arguments string, args ...any) mcpResult {
	w.t.Helper()
	a := w.want(200, request{method: "POST", path: "/mcp", key: key, body: mcpCallBody(tool, fmt.Sprintf(arguments, args...))})
	r := decoded[rpcResponse[mcpResult]](w, a.raw).Result
	if len(r.Content) != 1 || r.IsError != strings.HasPrefix(want, "!") ||
		!regexp.MustCompile(strings.TrimPrefix(want, "!")).MatchString(r.Content[0].Text) {
		w.t.Fatalf("%s: %s, want %s", tool, a.raw, want)
	}
	return r
}

// runsIn returns how many runs of tnt_a have a status, once nothing more happens.
func (w *world) runsIn(status run.Status) int {
	w.t.Helper()
	<-time.After(3 * time.Second)
	runs, _, _, err := w.runs.Query.List(w.t.Context(), storage.Read{}, "tnt_a", query.Filter{Status: status}, "", 100)
	w.must(err)
	return len(runs)
}

// Every agent that takes runs has a name that clients accept, and is called by it.
//
// Requirements: A4, T2.
func TestMCP_Tools(t *testing.T) {
	t.Parallel()
	w, key := askingWorld(t)
	ids := []string{"a.b", "a_b", "7", "wait_for_run", strings.Repeat("x", 100), strings.Repeat("x", 101)}
	for _, agentID := range ids {
		_, _, _, err := w.catalog.PutAgent(t.Context(), actor("tnt_a"), agent.Agent{ID: agentID, Name: "named", Description: agentID})
		w.must(err)
	}
	_, _, _, err := w.catalog.PutAgent(t.Context(), actor("tnt_a"), agent.Agent{ID: "agt_off", Status: agent.Inactive})
	w.must(err)
	type list struct {
		Tools []struct{ Name, Title, Description string }
	}
	listing := request{method: "POST", path: "/mcp", key: key, body: `{"jsonrpc":"2.0","id":1,"method":"tools/list"}`}
	a := w.want(200, listing)
	names := map[string]bool{}
	for _, tool := range decoded[rpcResponse[list]](w, a.raw).Result.Tools {
		if names[tool.Name] = true; !regexp.MustCompile(`^[A-Za-z_][\w-]{0,63}$`).MatchString(tool.Name) {
			t.Errorf("a tool is named %q", tool.Name)
		}
		if tool.Title == "named" {
			w.mcpCall(key, "^echo: hello$", tool.Name, `{"text":"hello"}`)
			if runs, _, _, _ := w.runs.Query.List(t.Context(), storage.Read{}, "tnt_a", query.Filter{AgentID: tool.Description}, "", 2); len(runs) != 1 {
				t.Errorf("%s has %d runs", tool.Description, len(runs))
			}
		}
	}
	if len(names) != len(ids)+4 || !names["a_b"] || strings.Contains(string(a.raw), "recipe") {
		t.Errorf("the tools are %s", a.raw)
	}
	other, _ := w.key("tnt_b", tenancy.RoleTenantUser)
	for tool, key := range map[string]string{"agt_a": other, "agt_off": key, "": key, "../runs": key} {
		a := w.want(200, request{method: "POST", path: "/mcp", key: key, body: mcpCallBody(tool, `{"text":"x"}`)})
		if decoded[rpcResponse[any]](w, a.raw).Error.Code != -32602 {
			t.Errorf("%q: %s", tool, a.raw)
		}
	}
	for arguments, field := range map[string]string{`{}`: "text", `{"text":7}`: "text", `{"text":"x","model":"m"}`: "model"} {
		w.mcpCall(key, "!invalid_request.*arguments."+field, "agt_a", "%s", arguments)
	}
	listing.header = http.Header{"Origin": {"https://page.example"}}
	w.refuse(403, "forbidden", listing)
	listing.header = nil
	listing.key, _ = w.key("tnt_a", tenancy.RoleTenantUser, tenancy.RunsCreate)
	w.refuse(403, "forbidden", listing)
}

// A call ends before its client gives up, and the run can be waited for by its tenant alone.
//
// Requirements: A4, T2.
func TestMCP_LongRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, key := askingWorld(t)
		start := time.Now()
		runID := w.mcpCall(key, `"status":"working"`, "agt_a", `{"text":"/wait 40s\n/wait 30s\n/say done"}`).StructuredContent.RunID
		if took := time.Since(start); took < 50*time.Second || took > 51*time.Second {
			t.Errorf("the call took %v", took)
		}
		other, _ := w.key("tnt_b", tenancy.RoleTenantAdmin)
		w.mcpCall(other, "!not_found", "wait_for_run", `{"run_id":%q}`, runID)
		w.mcpCall(other, "!not_found", "cancel_run", `{"run_id":%q}`, runID)
		w.mcpCall(other, "!not_found", "answer_question", `{"run_id":%q,"question_id":"x","answer":"x"}`, runID)
		for range 2 {
			w.mcpCall(key, "^done$", "wait_for_run", `{"run_id":%q}`, runID)
		}
		w.mcpCall(key, "!failed. invalid_request", "agt_a", `{"text":"/error invalid_request"}`)

		keyed := request{
			method: "POST", path: "/mcp", key: key, header: http.Header{"Idempotency-Key": {"k"}}, body: mcpCallBody("agt_a", `{"text":"x"}`),
		}
		if first, second := w.want(200, keyed), w.want(200, keyed); string(first.raw) != string(second.raw) {
			t.Errorf("a retry gets %s after %s", second.raw, first.raw)
		}

		time.AfterFunc(5*time.Second, func() { w.server.Drain(t.Context()) })
		w.mcpCall(key, `"status":"working"`, "agt_a", `{"text":"/wait 20s"}`)
		if n := w.runsIn(run.Running); n != 1 {
			t.Errorf("%d runs go on after their node has stopped serving", n)
		}
	})
}

// A model can answer a question. It can't approve, although its key could.
//
// Requirements: A4.
func TestMCP_QuestionsAndApprovals(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, key := askingWorld(t)
		const input = "/call tool.ask {\"question\":\"How many?\"}\n/call tool.mine {}\n/say done"
		asks := w.mcpCall(key, `input_required.*How many\?`, "agt_a", `{"text":%q}`, input).StructuredContent
		const answer = `{"run_id":%q,"question_id":%q,"answer":%s}`
		approval := w.mcpCall(key, "approval_required", "answer_question", answer, asks.RunID, asks.Questions[0].ID, `"42"`).
			StructuredContent.Approvals[0]
		if approval.URL != "http://example.com/console/runs/"+asks.RunID {
			t.Errorf("the link is %s", approval.URL)
		}
		for _, attempt := range []string{`"approve"`, `{"decision":"approve"}`} {
			w.mcpCall(key, "!forbidden", "answer_question", answer, asks.RunID, approval.ID, attempt)
		}
		w.mcpCall(key, "approval_required", "wait_for_run", `{"run_id":%q}`, asks.RunID)
		time.AfterFunc(10*time.Second, func() {
			path := "/v1/runs/" + asks.RunID + "/calls/" + approval.ID + ":resolve"
			w.want(200, request{method: "POST", path: path, key: key, body: `{"resolve":{"decision":"deny"}}`})
		})
		w.mcpCall(key, "^done$", "wait_for_run", `{"run_id":%q}`, asks.RunID)

		runID := w.mcpCall(key, "approval_required", "agt_a", `{"text":"/call tool.mine {}"}`).StructuredContent.RunID
		w.mcpCall(key, "canceled", "cancel_run", `{"run_id":%q}`, runID)
		w.mcpCall(key, "!was canceled", "wait_for_run", `{"run_id":%q}`, runID)
	})
}

// A client cancels its own call in the way of its revision, and no other client's call with the same id.
//
// Requirements: A4.
func TestMCP_Cancel(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, key := askingWorld(t)
		start := func(body string, header http.Header) (closeRequest func()) {
			ctx, cancel := context.WithCancel(t.Context())
			r := httptest.NewRequestWithContext(ctx, "POST", "/mcp", strings.NewReader(body))
			r.Header = header.Clone()
			r.Header.Set("Authorization", "Bearer "+key)
			go w.server.Handler().ServeHTTP(httptest.NewRecorder(), r)
			synctest.Wait()
			return cancel
		}
		session := func() http.Header {
			a := w.want(200, request{method: "POST", path: "/mcp", key: key, body: `{"jsonrpc":"2.0","id":0,"method":"initialize",
				"params":{"protocolVersion":"2025-11-25","capabilities":{},"clientInfo":{"name":"n","version":"1"}}}`})
			return http.Header{"Mcp-Session-Id": a.Header["Mcp-Session-Id"]}
		}
		expect := func(when string, canceled int) {
			if got := w.runsIn(run.Canceled); got != canceled {
				t.Errorf("%s: %d runs are canceled, want %d", when, got, canceled)
			}
		}
		const cancellation = `{"jsonrpc":"2.0","method":"notifications/cancelled","params":{"requestId":0}}`
		slow, mine := mcpCallBody("agt_a", `{"text":"/wait 45s"}`), session()
		defer start(slow, mine)()
		start(slow, session())()
		expect("a closed request of an earlier revision", 0)
		colleague, _ := w.key("tnt_a", tenancy.RoleTenantUser)
		w.want(202, request{method: "POST", path: "/mcp", key: colleague, header: mine, body: cancellation})
		expect("another key's notification", 0)
		w.want(202, request{method: "POST", path: "/mcp", key: key, header: mine, body: cancellation})
		expect("a notification", 1)

		early := session()
		defer start(cancellation, early)()
		defer start(slow, early)()
		expect("a notification that overtakes its call", 2)

		meta, _ := json.Marshal(map[string]json.RawMessage{
			"io.modelcontextprotocol/protocolVersion": []byte(`"2026-07-28"`), "io.modelcontextprotocol/clientCapabilities": []byte(`{}`),
		})
		start(strings.Replace(slow, `"name"`, `"_meta":`+string(meta)+`,"name"`, 1), http.Header{
			"Mcp-Protocol-Version": {"2026-07-28"}, "Mcp-Method": {"tools/call"}, "Mcp-Name": {"agt_a"},
		})()
		expect("a closed request of revision 2026-07-28", 3)
	})
}
