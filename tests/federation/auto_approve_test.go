package federation_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const refundRule = `"approval":"always","auto_approve":{"description":"house limit","required":["amount"],
	"properties":{"amount":{"type":"number","minimum":0,"maximum":50}}}`

// refundDesk is a seller whose agent has an HTTP tool, an MCP tool and a worker tool with refundRule.
type refundDesk struct {
	*harness.Tenant
	received atomic.Int32 // by all of its tools
}

func newRefundDesk(t *testing.T, tenant *harness.Tenant) *refundDesk {
	d := &refundDesk{Tenant: tenant}
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		d.received.Add(1)
		_, _ = io.WriteString(w, `{}`)
	}))
	t.Cleanup(endpoint.Close)
	server := mcpserver.Start(t, mcpserver.Latest, mcpserver.Tool{
		Name: "refund", InputSchema: map[string]any{"type": "object"},
		Call: func(http.ResponseWriter, *http.Request, mcpserver.Call) any {
			d.received.Add(1)
			return mcpserver.Text("done")
		},
	})

	var toolIDs []string
	for toolID, body := range map[string]json.RawMessage{
		"tool.web":    harness.JSON(`{"tool":{"kind":"http","config":{"url":%q},%s}}`, endpoint.URL, refundRule),
		"tool.mcp":    harness.JSON(`{"tool":{"kind":"mcp","config":{"url":%q,"tools":{"refund":{%s}}}}}`, server.URL, refundRule),
		"tool.worker": harness.JSON(`{"tool":{"kind":"worker","config":{"queue":"refunds"},%s}}`, refundRule),
		"tool.clerk":  harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":"agt_refunds"}}}`),
	} {
		d.Want(t, 201, "PUT", "/v1/tools/"+toolID, body)
		toolIDs = append(toolIDs, toolID)
	}
	putAgent(t, tenant, "agt_refunds", offeredAgent{ToolIDs: toolIDs})
	return d
}

// attend serves the queue and denies every approval until a run ends. It returns the number of denials.
func (d *refundDesk) attend(t *testing.T, creator *harness.Tenant, runID string) (denied int) {
	t.Helper()
	resolve := func(calls harness.Answer, outcome string) {
		path := "/v1/runs/" + calls.Str("calls.0.run_id") + "/calls/" + calls.Str("calls.0.tool_call_id") + ":resolve"
		d.Want(t, 200, "POST", path, harness.JSON(`{"resolve":%s}`, outcome))
	}

	var run harness.Answer
	completed := harness.Poll(bound, 50*time.Millisecond, func() bool {
		fetched := d.Want(t, 200, "POST", "/v1/tools:fetch", harness.JSON(`{"fetch":{"worker_id":"wrk_a","queue":"refunds"}}`))
		if fetched.At("calls.0") != nil {
			d.received.Add(1)
			resolve(fetched, `{"output":{}}`)
		}
		if waiting := d.Want(t, 200, "GET", "/v1/calls?needs=approval", nil); waiting.At("calls.0") != nil {
			denied++
			resolve(waiting, `{"decision":"deny"}`)
		}

		run = creator.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
		return run.Str("run.status") == "completed"
	})
	if !completed {
		t.Fatalf("got %s, want a completed run", run.Body)
	}
	return denied
}

// callAsTold plays a model that makes a call for each line "/call TOOL ARGUMENTS" of its input.
func callAsTold(conversation []vendors.Message, _ []string) (reply vendors.Reply) {
	last := conversation[len(conversation)-1]
	if last.Role == "tool" {
		return vendors.Reply{Text: "Done."}
	}

	for line := range strings.Lines(last.Text) {
		toolID, arguments, _ := strings.Cut(strings.TrimPrefix(line, "/call "), " ")
		name := strings.ReplaceAll(strings.TrimPrefix(toolID, "tool."), ".", "_")
		reply.Calls = append(reply.Calls, vendors.ToolCall{Name: name, Arguments: json.RawMessage(arguments)})
	}
	return reply
}

// On production nodes, only a call that matches the rule reaches its tool without a person: for each
// kind of tool, in a child run and at a seller. No journal has the rule.
//
// Requirements: A8.
func TestAutoApprove_Production(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	binary := suite.Binary(t)
	acme := harness.NewProductionOrganization(t, binary, &starter, "acme", 1)
	globex := harness.NewProductionOrganization(t, binary, &starter, "globex", 1, "--tool-networks=127.0.0.1")
	invite(t, acme.Admin(t, 0), globex.Admin(t, 0))
	buyer := harness.NewTenant(t, acme.Admin(t, 0), nil)
	seller := harness.NewTenant(t, globex.Admin(t, 0), nil)

	model := vendors.Start(t, "openai")
	model.Play(callAsTold)
	keyFile := filepath.Join(t.TempDir(), "openai.key")
	if err := os.WriteFile(keyFile, []byte(model.Key), 0o600); err != nil {
		t.Fatal(err)
	}

	command := func(env []string, args ...string) {
		if out := harness.Command(t, bound, t.TempDir(), env, append([]string{binary}, args...)...); out.Code != 0 {
			t.Fatalf("%v: got %+v, want success", args, out)
		}
	}
	operator := globex.Env(t, globex.Nodes[0].AdminURL(), globex.AdminKey(t))
	command(operator, "models", "put", "openai", "--url", model.URL, "--key-file", keyFile, "--tenant", seller.ID)
	desk := newRefundDesk(t, seller)
	command(globex.Env(t, globex.Nodes[0].URL(), globex.AdminKey(t)),
		"offers", "put", "agt_refunds", "--tenant", desk.ID, "--to", "acme/"+buyer.ID)
	command(acme.Env(t, acme.Nodes[0].URL(), buyer.Key), "offers", "use", "globex/agt_refunds")

	unusual := []string{
		`{"amount":50.01}`, `{"amount":"50"}`, `{"amount":-1}`, `{}`, `{"amount":50.0000000000000001}`, `{"amount":1,"Amount":99}`,
	}
	for _, place := range []struct {
		name    string
		creator *harness.Tenant
		child   bool
	}{{"local", desk.Tenant, false}, {"child", desk.Tenant, true}, {"seller", buyer, false}, {"seller's child", buyer, true}} {
		for _, toolID := range []string{"tool.web", "tool.mcp.refund", "tool.worker"} {
			for wantSent, inputs := range [][]string{0: unusual, 1: {`{"amount":50}`}} {
				directive := "/call " + toolID + " "
				text := directive + strings.Join(inputs, "\n"+directive)
				if place.child {
					text = fmt.Sprintf(`/call tool.clerk {"text":%q}`, text)
				}

				runID := place.creator.Ask(t, "agt_refunds", text)
				denied := desk.attend(t, place.creator, runID)
				if sent := int(desk.received.Swap(0)); sent != wantSent || denied != len(inputs)-wantSent {
					t.Errorf("%s, %s: got %d sent and %d waiting calls, want %d and %d",
						place.name, text, sent, denied, wantSent, len(inputs)-wantSent)
				}

				checkRuleInJournal(t, place.creator.Journal(t, runID), wantSent == 1 && !place.child)
			}
		}
	}
}

func checkRuleInJournal(t *testing.T, journal []harness.Event, wantApproved bool) {
	t.Helper()
	approved := false
	for _, e := range journal {
		approved = approved || strings.Contains(e.Raw, `"auto_approved":true`)
		if strings.Contains(e.Raw, "house limit") {
			t.Errorf("got %s, want an event without the rule", e.Raw)
		}
	}

	if approved != wantApproved {
		t.Errorf("got auto_approved %t, want %t, in %v", approved, wantApproved, harness.Types(journal))
	}
}
