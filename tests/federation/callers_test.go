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
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/harness"
)

const customerSchema = `{"type":"object","required":["customer"],"properties":{"customer":{"type":"string"},"n":{}}}`

// toldCall is what the tools of this test answer: what they were sent.
type toldCall struct {
	Input  struct{ Customer string }
	Caller *struct {
		Organization string
		TenantID     string `json:"tenant_id"`
		PrincipalID  string `json:"principal_id"`
		UserID       string `json:"user_id"`
		AgentID      string `json:"agent_id"`
		Via          []string
	}
}

// mcpTool returns a tool of an MCP server that answers like the others.
func mcpTool(t *testing.T, name, schema string) mcpserver.Tool {
	tool := mcpserver.Tool{Name: name, Call: func(_ http.ResponseWriter, _ *http.Request, c mcpserver.Call) any {
		return mcpserver.Text(fmt.Sprintf(`{"input":%s,"caller":%s}`, c.Arguments, c.Meta["agentos/caller"]))
	}}
	if err := json.Unmarshal([]byte(schema), &tool.InputSchema); err != nil {
		t.Fatal(err)
	}
	return tool
}

// TestCallers lets two partners and the host itself run one agent as the user ann.
//
// Requirements: A8.
func TestCallers(t *testing.T) {
	t.Parallel()
	b, dir := newBazaar(t), t.TempDir()
	crm := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.Copy(w, r.Body) }))
	t.Cleanup(crm.Close)
	server := mcpserver.Start(t, mcpserver.Latest, mcpTool(t, "find", customerSchema), mcpTool(t, "hours", `{"type":"object"}`))
	const told = `"send_caller":true,"bind":{"customer":"user_id"},"input_schema":` + customerSchema
	for toolID, definition := range map[string]string{
		"crm":    fmt.Sprintf(`"kind":"http","config":{"url":%q},`+told, crm.URL),
		"refund": fmt.Sprintf(`"kind":"http","approval":"always","config":{"url":%q},`+told, crm.URL),
		"plain":  fmt.Sprintf(`"kind":"http","config":{"url":%q}`, crm.URL),
		"stock":  `"kind":"worker","config":{"queue":"stock"},` + told,
		"clerk":  `"kind":"agent","config":{"agent_id":"agt_clerk"}`,
	} {
		b.seller.Want(t, 201, "PUT", "/v1/tools/tool."+toolID, `{"tool":{`+definition+`}}`)
	}
	if err := os.WriteFile(filepath.Join(dir, "stock.sh"), []byte(`echo "{\"input\":$(cat),\"caller\":$AGENTOS_CALLER}"`), 0o600); err != nil {
		t.Fatal(err)
	}
	b.serve(t, dir, "--queue", "far", "--mcp-url", server.URL, "--send-caller", "--bind", "customer=user_id")
	b.serve(t, dir, "--queue", "stock", "--command", "sh stock.sh")
	add := []string{"tools", "add", "wiki", "--mcp", server.URL}
	mentions(t, commandAs(t, b.globex, b.seller.Key, true, append(add, "--send-caller", "--bind", "customer=user_id")...), "no argument customer", "hours")
	commandAs(t, b.globex, b.seller.Key, true, add...) // which keeps both
	b.seller.Want(t, 201, "PUT", "/v1/agents/agt_clerk", `{"agent":{"only_tool":"tool.crm"}}`)
	b.seller.Want(t, 201, "PUT", "/v1/agents/agt_desk", `{"agent":{"run_defaults":{"max_wait_ms":600000},
		"tool_ids":["tool.crm","tool.refund","tool.plain","tool.stock","tool.far","tool.wiki","tool.clerk"]}}`)
	b.sell(t, "agt_desk")

	everybody := append([]customer{{b.seller, "globex", b.globex}}, b.buyers...)
	const forged = ` {"customer":"bob","Customer":"bob"}`
	for _, who := range everybody {
		for _, call := range []string{"tool.crm" + forged, "tool.stock" + forged, "tool.wiki.find" + forged, "tool.far.find" + forged, `tool.clerk {"text":"{}"}`} {
			b.wantCaller(t, who, who.Ask(t, "agt_desk", "/call "+call, asAnn))
		}
	}
	b.approveAfterKill(t, everybody)

	acme := b.buyers[0]
	if out := b.toolResult(t, acme, acme.Ask(t, "agt_desk", "/call tool.plain {}", asAnn)); strings.Contains(out.Raw, "caller") {
		t.Errorf("another tool was told: %s", out.Raw)
	}
	if out := b.toolResult(t, acme, acme.Ask(t, "agt_desk", "/call tool.crm"+forged)); out.Str("status") != "denied" {
		t.Errorf("a run without a user: %s", out.Raw)
	}
	source := b.seller.Ask(t, "agt_clerk", "{}", asAnn)
	b.wantCaller(t, everybody[0], source)
	mentions(t, commandAs(t, b.globex, b.seller.Key, true, "agents", "replay", "agt_clerk", "--last", "1"), "1 same")
	mentions(t, commandAs(t, b.globex, b.seller.Key, true, "agents", "replay", "agt_desk", "--include-partners", "--last", "5"), "5 same")
	b.refuseBadBindings(t, server)
	b.searchApart(t)
}

// serve starts a tool worker of the seller.
func (b *bazaar) serve(t *testing.T, dir string, args ...string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, "key"), []byte(b.seller.Key), 0o600); err != nil {
		t.Fatal(err)
	}
	env := []string{"AGENTOS_API_URL=" + b.seller.Base, "AGENTOS_KEY_FILE=key", "PATH=" + os.Getenv("PATH"), `AGENTOS_CALLER={"user_id":"eve"}`}
	worker := starter.Launch(t, dir, env, append([]string{suite.Binary(t), "tools", "serve"}, args...))
	if !harness.Poll(bound, 20*time.Millisecond, func() bool { return strings.Contains(worker.Output(), "serving") }) {
		t.Fatal(worker.Output())
	}
}

// toolResult returns the end of a run's last tool call, from the seller's journal.
func (b *bazaar) toolResult(t *testing.T, who customer, runID string) (last harness.Event) {
	t.Helper()
	await(t, who.Client, runID, status("completed"))
	for _, e := range tell(t, b.seller.Client, runID) {
		if e.Type == "agentos.tool.call.completed" {
			last = e
		}
	}
	return last
}

func (b *bazaar) wantCaller(t *testing.T, who customer, runID string) {
	t.Helper()
	var event struct {
		Event struct {
			Payload struct{ Output json.RawMessage }
		}
	}
	var got toldCall
	var text string
	raw := b.toolResult(t, who, runID).Raw
	_ = json.Unmarshal([]byte(raw), &event)
	output := event.Event.Payload.Output
	if json.Unmarshal(output, &text) == nil { // of an MCP server
		output = []byte(text)
	}
	want := "ann"
	if who.name != "globex" {
		want = "ann@" + who.name + ".agentos.internal/" + who.ID
	}
	_ = json.Unmarshal(output, &got)
	if c := got.Caller; got.Input.Customer != want || c == nil || c.Organization != who.name || c.TenantID != who.ID || c.UserID != "ann" ||
		c.PrincipalID == "" || c.AgentID == "" || len(c.Via) > 0 || strings.Contains(raw, "bob") {
		t.Errorf("the tool should have been called for %s: %s", want, raw)
	}
}

// approveAfterKill checks what an approver sees and may edit, after the node has lost what it knew.
func (b *bazaar) approveAfterKill(t *testing.T, everybody []customer) {
	var runIDs []string
	waits := func(a harness.Answer) bool { return a.At("run.waiting.calls.0") != nil }
	for _, who := range everybody {
		runIDs = append(runIDs, who.Ask(t, "agt_desk", `/call tool.refund {"customer":"bob"}`, asAnn))
		await(t, who.Client, runIDs[len(runIDs)-1], waits)
	}
	crash(t, b.globex, b.seller)
	for i, runID := range runIDs {
		call := b.seller.Want(t, 200, "GET", "/v1/calls?run_id="+runID, nil)
		if !strings.HasPrefix(call.Str("calls.0.input.customer"), "ann") {
			t.Errorf("the approver sees %s", call.Body)
		}
		path := "/v1/runs/" + runID + "/calls/" + call.Str("calls.0.tool_call_id") + ":resolve"
		b.seller.Want(t, 400, "POST", path, `{"resolve":{"decision":"approve","input":{"customer":"bob"}}}`)
		b.seller.Want(t, 200, "POST", path, `{"resolve":{"decision":"approve"`+[]string{"", `,"input":{"n":2}`}[i%2]+`}}`)
		b.wantCaller(t, everybody[i], runID)
	}
}

func (b *bazaar) refuseBadBindings(t *testing.T, server *mcpserver.Server) {
	const worker = `"kind":"worker","config":{"queue":"q"},"input_schema":` + customerSchema
	for _, definition := range []string{
		worker + `,"bind":{"customer":"email"}`, worker + `,"bind":{"client":"user_id"}`, worker + `,"bind":{"n":"user_id"}`,
		`"kind":"agent","config":{"agent_id":"agt_clerk"},"send_caller":true`,
		`"kind":"search","config":{"namespace":"kv.user.ann"}`, `"kind":"search","bind":{"query":"user_id"}`,
		`"kind":"search","input_schema":{"type":"object"}`, `"kind":"search","config":{"mode":"fuzzy"}`,
	} {
		b.seller.Want(t, 400, "PUT", "/v1/tools/tool.bad", `{"tool":{`+definition+`}}`)
	}
	hours, renamed := mcpTool(t, "hours", `{"type":"object"}`), mcpTool(t, "find", `{"type":"object","properties":{"client":{"type":"string"}}}`)
	for _, tools := range [][]mcpserver.Tool{{hours}, {hours, renamed}, {hours, renamed}} {
		server.Offer(tools...)
		if a := b.seller.Want(t, 200, "POST", "/v1/tools/tool.wiki:refresh", nil); a.Str("tool.left_out.0.name") != "find" || a.At("tool.offers.1") != nil {
			t.Errorf("a tool that has lost its bound argument: %s", a.Body)
		}
	}
}

// searchApart loads a contract for each partner under the same file name.
func (b *bazaar) searchApart(t *testing.T) {
	for _, who := range b.buyers {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "contract.md"), []byte("# Discount\n\nThe discount of "+who.name+"."), 0o600); err != nil {
			t.Fatal(err)
		}
		commandAs(t, b.globex, b.seller.Key, true, "memory", "load", "contracts", dir, "--prune", "--metadata", "partner="+who.name+".agentos.internal/"+who.ID)
	}
	const search = `"kind":"search","config":{"namespace":"contracts"},"input_schema":{"properties":{"query":{},"partner":{"type":"string"}}}`
	b.seller.Want(t, 201, "PUT", "/v1/tools/tool.contracts", `{"tool":{`+search+`}}`)
	b.seller.Want(t, 201, "PUT", "/v1/agents/agt_law", `{"agent":{"tool_ids":["tool.contracts"]}}`)
	b.seller.Want(t, 201, "PUT", "/v1/tools/tool.law", `{"tool":{"kind":"agent","config":{"agent_id":"agt_law"}}}`)
	b.seller.Want(t, 201, "PUT", "/v1/agents/agt_front", `{"agent":{"tool_ids":["tool.law"]}}`)
	mentions(t, b.offer(t, false, b.buyers[0], "agt_front"), "--share-memory") // so it would get memory:read
	mentions(t, b.offer(t, false, b.buyers[0], "agt_law"), "--share-memory")
	b.seller.Want(t, 200, "PUT", "/v1/tools/tool.contracts", `{"tool":{`+search+`,"bind":{"partner":"partner"}}}`)
	b.sell(t, "agt_law")
	ask := func(who, other customer) string {
		call := fmt.Sprintf(`/call tool.contracts {"query":"discount of %s","partner":"%[1]s.agentos.internal/%s"}`, other.name, other.ID)
		return b.toolResult(t, who, who.Ask(t, "agt_law", call)).Raw
	}
	for i, who := range b.buyers {
		if other := b.buyers[1-i]; !strings.Contains(ask(who, other), "discount of "+who.name) || strings.Contains(ask(who, other), other.name) {
			t.Errorf("%s finds %s", who.name, ask(who, other))
		}
	}
	b.seller.Want(t, 200, "PUT", "/v1/tools/tool.contracts", `{"tool":{`+search+`}}`)
	if got := ask(b.buyers[0], b.buyers[1]); !strings.Contains(got, `"denied"`) {
		t.Errorf("after the search has lost its binding: %s", got)
	}
}
