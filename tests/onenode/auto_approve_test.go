package onenode_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/harness"
)

func ruleUpTo(limit int) string {
	return fmt.Sprintf(`{"required":["amount"],"properties":{"amount":{"type":"number","maximum":%d}}}`, limit)
}

// ruledTool returns the body that puts a tool with a rule and the given members.
func ruledTool(rule, members string) any {
	return harness.JSON(`{"tool":{"approval":"always","auto_approve":%s,%s}}`, rule, members)
}

const refundWorker = `"kind":"worker","config":{"queue":"refunds"}`

func TestAutoApprove_Refused(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	server := mcpserver.Start(t, mcpserver.Latest, mcpserver.Tool{Name: "pay", InputSchema: map[string]any{"type": "object"}})
	mcp := fmt.Sprintf(`"kind":"mcp","approval":"always","config":{"url":%q,"tools":`, server.URL)
	rest := fmt.Sprintf(`"kind":"rest","config":{"url":%q,"operations":[{"name":"pay","method":"POST","path":"/pay"}],"tools":`, server.URL)
	rule := `"auto_approve":` + ruleUpTo(50)

	for _, c := range []struct{ members, field string }{
		{refundWorker + `,` + rule, "tool.auto_approve"},
		{refundWorker + `,"approval":"always","auto_approve":{}`, "tool.auto_approve"},
		{refundWorker + `,"approval":"always","auto_approve":true`, "tool.auto_approve"},
		{mcp + `{"pay":{"auto_approve":{}}}}`, "tool.config.tools.pay.auto_approve"},
		{mcp + `{"pay":{"approval":"never",` + rule + `}}}`, "tool.config.tools.pay.auto_approve"},
		{mcp + `{"pya":{` + rule + `}}}`, "tool.config.tools"},
		{rest + `{"pay":{"approval":"always","auto_approve":{}}}}`, "tool.config.tools.pay.auto_approve"},
		{rest + `{"pay":{` + rule + `}}}`, "tool.config.tools.pay.auto_approve"},
	} {
		a := tn.Do(t, "PUT", "/v1/tools/tool.refund", harness.JSON(`{"tool":{%s}}`, c.members))
		if a.Status != 400 || a.Str("error.details.field") != c.field {
			t.Errorf("%s: got %d %s, want 400 for %s", c.members, a.Status, a.Body, c.field)
		}
	}
}

// The run's own demand wins over a rule, also in its children.
func TestAutoApprove_RunWins(t *testing.T) {
	t.Parallel()
	tn := refundTenant(t, `"auto_approve":`+ruleUpTo(500)+`,`)
	wantRefunded(t, tn, tn.Ask(t, tn.Agent, refund500), 500)

	const required = `"tooling":{"require_approval":["tool.refund"]}`
	awaitApproval(t, tn, tn.Ask(t, tn.Agent, refund500, required))
	awaitApproval(t, tn, tn.Ask(t, tn.Agent, fmt.Sprintf(`/call tool.colleague {"text":%q}`, refund500), required))
	awaitApproval(t, tn, tn.Ask(t, tn.Agent, refund500, `"tooling":{"approve_all":true}`))
}

// A rule sees bound arguments and restored placeholders, and a member can't read it.
func TestAutoApprove_SentArguments(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	tn.Want(t, 201, "PUT", "/v1/tools/tool.refund", ruledTool(
		`{"required":["who","to"],"properties":{"who":{"const":"usr_ann"},"to":{"const":"ann@example.com"}}}`,
		refundWorker+`,"bind":{"who":"principal_id"},"input_schema":{"properties":{"who":{"type":"string"},"to":{}}}`))
	tn.Want(t, 200, "PUT", "/v1/agents/"+tn.Agent, harness.JSON(`{"agent":{"policy_id":"pol_reversible","tool_ids":["tool.refund"]}}`))

	ann := tn.Member(t, "usr_ann", tn.Agent)
	awaitEvent(t, tn.Client, ann.Ask(t, tn.Agent, `/call tool.refund {"to":"ann@example.com"}`), "tool.call.requested")

	bob := tn.Member(t, "usr_bob", tn.Agent)
	awaitApproval(t, tn, bob.Ask(t, tn.Agent, `/call tool.refund {"who":"usr_ann","to":"ann@example.com"}`))
	bob.Want(t, 403, "GET", "/v1/tools/tool.refund", nil)
}

// A call that is queued when its rule becomes narrower isn't given to a tool worker.
func TestAutoApprove_NarrowedWhileQueued(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	tn.Want(t, 201, "PUT", "/v1/tools/tool.refund", ruledTool(ruleUpTo(500), refundWorker))
	calling(t, tn, "tool.refund")
	fetch := harness.JSON(`{"fetch":{"worker_id":"wrk_a","queue":"refunds"}}`)

	for _, limit := range []int{600, 50} {
		awaitEvent(t, tn.Client, tn.Ask(t, tn.Agent, refund500), "tool.call.requested")
		tn.Want(t, 200, "PUT", "/v1/tools/tool.refund", ruledTool(ruleUpTo(limit), refundWorker))

		fetched := tn.Want(t, 200, "POST", "/v1/tools:fetch", fetch).At("calls.0") != nil
		if want := limit >= 500; fetched != want {
			t.Errorf("limit %d: got fetched %t, want %t", limit, fetched, want)
		}
	}
}

// A rule that becomes narrower during a call approves neither its retry nor the run's next call.
func TestAutoApprove_NarrowedWhileRunning(t *testing.T) {
	t.Parallel()
	var calls atomic.Int32
	narrowed := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		calls.Add(1)
		select {
		case <-narrowed:
		case <-t.Context().Done():
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	t.Cleanup(server.Close)

	tn := suite.Tenant(t, nil)
	members := fmt.Sprintf(`"kind":"http","idempotent":true,"config":{"url":%q}`, server.URL)
	tn.Want(t, 201, "PUT", "/v1/tools/tool.refund", ruledTool(ruleUpTo(500), members))
	calling(t, tn, "tool.refund")

	runID := tn.Ask(t, tn.Agent, refund500+"\n"+refund500)
	awaitEvent(t, tn.Client, runID, "tool.call.requested")
	tn.Want(t, 200, "PUT", "/v1/tools/tool.refund", ruledTool(ruleUpTo(50), members))
	close(narrowed)

	awaitApproval(t, tn, runID)
	if got := calls.Load(); got != 1 {
		t.Errorf("got %d calls, want 1", got)
	}
}

// The command line sets, keeps, shows, compares and removes rules.
func TestAutoApprove_CommandLine(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	server := mcpserver.Start(t, mcpserver.Latest, mcpserver.Tool{Name: "pay", InputSchema: map[string]any{"type": "object"}})

	dir := t.TempDir()
	const definition = `{"tool":{"tool_id":"tool.refund","approval":"always","auto_approve":%s,` + refundWorker + `}}`
	for name, text := range map[string]string{
		"rule.yaml": "required: [order]\n",
		"50.json":   fmt.Sprintf(definition, ruleUpTo(50)),
		"70.json":   fmt.Sprintf(definition, ruleUpTo(70)),
		"file.json": fmt.Sprintf(definition, `{"from_file":"rule.yaml"}`),
		"api.json":  `{"openapi":"3.0.0","info":{"title":"Shop","version":"1"},"paths":{"/pay":{"post":{"operationId":"pay"}}}}`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	env := []string{"AGENTOS_API_URL=" + tn.Base, "AGENTOS_KEY_FILE=" + keyFile(t, tn)}
	add := "tools add bank --mcp " + server.URL
	addAPI := "tools add shop --openapi api.json --url " + server.URL
	for _, c := range []struct {
		command, want string
		rules         int
	}{
		{add + " --auto-approve rule.yaml", `approval must be "always"`, 0},
		{add + " --approval always --auto-approve pay=rule.yaml --auto-approve " + ruleUpTo(50), `the property "order"`, 2},
		{add, `"maximum":50`, 2},
		{"tools refresh tool.bank", `the property "order"`, 0},
		{add + " --auto-approve none", `{"required":["order"]}`, 1},
		{add + " --approval never", "tool.bank.pay", 0},
		{addAPI + " --auto-approve pay=rule.yaml", `the property "order"`, 1},
		{addAPI, "tool.shop.pay", 1},
		{addAPI + " --auto-approve pya=none", `names "pya"`, 1},
		{addAPI + " --auto-approve pay=none", "needs approval", 0},
		{"apply --file 50.json", `the property "amount"`, 0},
		{"diff --file 70.json", "auto_approve.properties.amount.maximum", 0},
		{"apply --file file.json", `the property "order"`, 0},
	} {
		out := harness.Command(t, time.Minute, dir, env, append([]string{suite.Binary(t)}, strings.Fields(c.command)...)...)
		if !strings.Contains(out.Stdout+out.Stderr, c.want) || strings.Count(out.Stdout, "auto-approved") != c.rules {
			t.Errorf("%s: got %+v, want %q and %d rules", c.command, out, c.want, c.rules)
		}
	}
}
