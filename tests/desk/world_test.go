package desk_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/harness"
)

// world is the support desk with all that it may have beside: a tool worker, an MCP server, a schedule, and agents that call others, also at
// globex.
type world struct {
	*team
	globex *harness.Cluster
	there  *harness.Tenant // at globex
	proxy  *harness.Proxy  // between the organisations
	stock  *harness.Process
	serve  func(*testing.T) // starts stock again
	taken  string           // the file to which the tool worker adds a line for each call

	mu      sync.Mutex
	charges map[int]int // how often the MCP server has charged each order

	runs map[string]string // what each run has to answer
}

func newWorld(t *testing.T) *world {
	t.Helper()
	w := &world{charges: map[int]int{}, runs: map[string]string{}}
	crm := mcpserver.Start(t, mcpserver.Latest, mcpserver.Tool{Name: "charge", Call: w.charge})
	w.team = start(t, crm.URL)
	w.pair(t)
	for id, tool := range map[string]map[string]any{
		"tool.crm":   {"kind": "mcp", "config": map[string]any{"url": crm.URL}},
		"tool.stock": {"kind": "worker", "config": map[string]any{"queue": "stock"}},
		"tool.near":  {"kind": "agent", "config": map[string]any{"agent_id": "agt_near"}},
		"tool.far":   {"kind": "agent", "config": map[string]any{"agent_id": w.there.Agent}},
	} {
		w.Want(t, 201, "PUT", "/v1/tools/"+id, map[string]any{"tool": tool})
	}
	for id, tools := range map[string][]string{"agt_near": {}, "agt_clerk": {"tool.stock", "tool.crm"}, "agt_chief": {"tool.near", "tool.far"}} {
		w.Want(t, 201, "PUT", "/v1/agents/"+id, map[string]any{"agent": map[string]any{"model_ref": "builtin/echo-1", "tool_ids": tools}})
	}
	w.work(t)
	w.Want(t, 201, "PUT", "/v1/schedules/sch_minute", map[string]any{"schedule": map[string]any{
		"cron": "* * * * *", "overlap": "allow", "run_request": map[string]any{
			"agent_id": "agt_near", "input": map[string]any{"type": "text", "text": "/say done"}, "context": map[string]any{"labels": map[string]string{"every": "minute"}},
		},
	}})
	return w
}

// charge is the tool of the MCP server. It must not be called twice for an order.
func (w *world) charge(_ http.ResponseWriter, _ *http.Request, c mcpserver.Call) any {
	var in struct{ Order int }
	_ = json.Unmarshal(c.Arguments, &in)
	w.mu.Lock()
	w.charges[in.Order]++
	w.mu.Unlock()
	<-time.After(200 * time.Millisecond)
	return mcpserver.Text("charged")
}

// pair starts globex and lets the team's agents call one of its agents.
func (w *world) pair(t *testing.T) {
	t.Helper()
	w.proxy = harness.NewProxy(t)
	w.globex = harness.NewOrganization(t, suite.Binary(t), &starter, "globex")
	w.globex.AddNode(t, "stk_globex_1", "--federation-advertise="+w.proxy.Addr())
	w.proxy.To(w.globex.Nodes[0].FederationAddr())
	inviter, accepter := w.cluster.Admin(t, 0), w.globex.Admin(t, 0)
	invited := inviter.Want(t, 201, "POST", "/v1/federation/peerings", map[string]any{"ttl_seconds": 600})
	accepter.Want(t, 201, "POST", "/v1/federation/peerings", map[string]any{"token": invited.Str("token"), "expect_fingerprint": invited.Str("peering.fingerprints.ours")})
	w.there = harness.NewTenant(t, accepter, nil)
	accepter.PutOpenExports(t, 200, invited.Str("peering.peering_id"), []any{map[string]any{
		"tenant_id": w.ID, "local_tenant_id": w.there.ID, "scopes": []string{"runs:create", "runs:read", "runs:cancel", "events:read", "events:ingest", "models:invoke"},
	}})
	w.Want(t, 201, "PUT", "/v1/federation/routes/rte_globex", map[string]any{"route": map[string]any{
		"match": map[string]any{"agent_id": w.there.Agent}, "targets": []any{map[string]any{"organization": "globex"}},
	}})
	for _, c := range w.cluster.Clients(w.Key) {
		if !harness.Poll(bound, 50*time.Millisecond, func() bool {
			a, err := soon(t, c, "POST", "/v1/federation/routes:explain", map[string]any{"run_request": map[string]any{"agent_id": w.there.Agent}})
			return err == nil && a.Status == 200 && a.At("decision.target") != nil
		}) {
			t.Fatal("no way leads to globex")
		}
	}
}

// work starts the tool worker, which adds the idempotency key of each call to a file.
func (w *world) work(t *testing.T) {
	t.Helper()
	dir := t.TempDir()
	w.taken = filepath.Join(dir, "taken")
	if err := os.WriteFile(w.taken, nil, 0o600); err != nil { // a worker that is killed may never make a call
		t.Fatal(err)
	}
	key := filepath.Join(dir, "worker.key")
	if err := os.WriteFile(key, []byte(w.Issue(t, "svc_worker", []string{"tenant_worker"}, nil).Key), 0o600); err != nil {
		t.Fatal(err)
	}
	argv := []string{
		suite.Binary(t), "tools", "serve", "--queue", "stock", "--key-file", key, "--api-url", w.cluster.Nodes[0].URL(),
		"--fallback-url", w.cluster.Nodes[1].URL(), "--fallback-url", w.cluster.Nodes[2].URL(),
		"--command", `sh -c 'echo "$AGENTOS_IDEMPOTENCY_KEY" >> ` + w.taken + `; sleep 0.2; echo taken'`,
	}
	w.serve = func(t *testing.T) { w.stock = starter.Launch(t, "", nil, argv) }
	w.serve(t)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the output of the tool worker:\n%s", w.stock.Output())
		}
	})
}

// check reads all journals of both organisations, and looks for effects that happened twice or never.
func (w *world) check(t *testing.T, began time.Time) {
	t.Helper()
	ended := time.Now()
	w.Want(t, 200, "POST", "/v1/schedules/sch_minute:pause", nil)
	var completed []string
	var calls []harness.Event
	minutes := map[string]int{}
	for _, id := range w.all(t, w.Client) {
		events := w.journal(t, w.Client, id)
		run := w.Want(t, 200, "GET", "/v1/runs/"+id, nil)
		if want := w.runs[id]; run.Str("run.status") != "completed" || !strings.Contains(run.Str("run.output.text"), want) {
			t.Errorf("%s should have answered %q: %s", id, want, run.Body)
			continue
		}
		completed = append(completed, id)
		if run.Str("run.labels.every") == "minute" {
			minutes[run.Str("run.created_at")[:len(minute)]]++
		}
		if children, _ := run.At("run.children").([]any); run.Str("run.agent_id") == "agt_chief" && len(children) != 2 {
			t.Errorf("%s has %d children", id, len(children))
		}
		for _, e := range events {
			if e.Type == "agentos.tool.call.completed" {
				calls = append(calls, e)
			}
		}
	}
	for _, id := range w.all(t, w.there.Client) {
		w.journal(t, w.there.Client, id)
	}
	w.checkEffects(t, calls)
	for at := began.UTC().Truncate(time.Minute).Add(time.Minute); ended.Sub(at) > 20*time.Second; at = at.Add(time.Minute) {
		if n := minutes[at.Format(minute)]; n != 1 {
			t.Errorf("%d runs were created for %v", n, at)
		}
	}
	if !harness.Poll(bound, 200*time.Millisecond, func() bool { return len(w.untold(completed)) == 0 }) {
		t.Errorf("the shop was never told of the ends of %v", w.untold(completed))
	}
	t.Logf("%d runs were completed, %d of them of the schedule", len(completed), len(minutes))
}

// minute is the beginning of a time of the API, up to its minute.
const minute = "2006-01-02T15:04"

// checkEffects compares the calls in the journals with what the tool worker and the MCP server have done.
func (w *world) checkEffects(t *testing.T, calls []harness.Event) {
	t.Helper()
	raw, err := os.ReadFile(w.taken)
	if err != nil {
		t.Fatal(err)
	}
	takings, uncertain := map[string]int{}, 0
	for _, key := range strings.Fields(string(raw)) {
		if takings[key]++; takings[key] > 1 {
			t.Errorf("the tool worker made the call %s %d times", key, takings[key])
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for order, n := range w.charges {
		if n > 1 {
			t.Errorf("the MCP server charged order %d %d times", order, n)
		}
	}
	for _, e := range calls {
		switch ok := e.Str("status") == "ok"; {
		case ok && e.Str("tool_id") == "tool.stock" && takings[e.Str("tool_call_id")] == 0:
			t.Errorf("a call without an effect counts as successful: %s", e.Raw)
		case !ok && e.Str("error.details.outcome") != "unknown":
			t.Errorf("a call failed: %s", e.Raw)
		case !ok:
			uncertain++
		}
	}
	t.Logf("%d of %d calls have an unknown outcome", uncertain, len(calls))
}

// all returns the ids of all runs of a tenant.
func (w *world) all(t *testing.T, c *harness.Client) []string {
	t.Helper()
	return pages(t, c, "/v1/runs?limit=500", "runs", func(run any) string { return fmt.Sprint(harness.At(run, "run_id")) })
}

// journal waits for the end of a run and checks its journal: the numbers of the events, one final event, and one outcome for each call.
func (w *world) journal(t *testing.T, c *harness.Client, runID string) []harness.Event {
	t.Helper()
	events, err := c.TryJournal(runID, 2*bound)
	if err == nil {
		err = harness.CheckJournal(events)
	}
	if err != nil {
		t.Errorf("%s: %v\n%v", runID, err, harness.Types(events))
	}
	return events
}

// untold returns those of the runs of whose end the shop has not heard.
func (w *world) untold(runs []string) (missing []string) {
	told := strings.Join(w.shop.told(), "\n")
	for _, id := range runs {
		if !strings.Contains(told, id) {
			missing = append(missing, id)
		}
	}
	return missing
}
