package onenode_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// serving gives the tenant's agent a tool whose calls workers fetch from a queue of the same name.
func serving(t *testing.T, tn *harness.Tenant, toolID string, idempotent bool) {
	t.Helper()
	tn.Want(t, 201, "PUT", "/v1/tools/"+toolID, map[string]any{"tool": map[string]any{
		"kind": "worker", "idempotent": idempotent, "config": map[string]any{"queue": toolID, "timeout_ms": 60_000},
	}})
	calling(t, tn, toolID)
}

func fetch(t *testing.T, worker *harness.Client, queue, workerID string, wait time.Duration, holding ...string) harness.Answer {
	t.Helper()
	return worker.Want(t, 200, "POST", "/v1/tools:fetch", map[string]any{"fetch": map[string]any{
		"worker_id": workerID, "queue": queue, "wait_ms": wait.Milliseconds(), "holding": holding,
	}})
}

// A program outside calls a tool for a run, with a key that may do nothing else.
func TestWorkers_Fetch(t *testing.T) {
	t.Parallel()
	tn, other := suite.Tenant(t, nil), suite.Tenant(t, nil)
	serving(t, tn, "tool.crm", false)
	worker := tn.Issue(t, "svc_worker", []string{"tenant_worker"}, nil)
	if a := worker.Do(t, "GET", "/v1/runs", nil); a.Status != 403 {
		t.Errorf("a worker lists runs: %d %s", a.Status, a.Body)
	}
	if a := tn.Issue(t, "usr_ann", []string{"tenant_user"}, nil).Do(t, "POST", "/v1/tools:fetch", map[string]any{"fetch": map[string]any{"worker_id": "wrk_a", "queue": "tool.crm"}}); a.Status != 403 {
		t.Errorf("a user fetches calls: %d %s", a.Status, a.Body)
	}
	id := tn.Create(t, `/call tool.crm {"customer":7}`, nil)
	got := fetch(t, worker, "tool.crm", "wrk_a", soon)
	call := got.At("calls.0")
	if call == nil || harness.At(call, "run_id") != id || fmt.Sprint(harness.At(call, "input.customer")) != "7" {
		t.Fatalf("fetched %s", got.Body)
	}
	strange := other.Issue(t, "svc_worker", []string{"tenant_worker"}, nil)
	if a := fetch(t, strange, "tool.crm", "wrk_a", 0); len(a.At("calls").([]any)) != 0 {
		t.Errorf("a worker of another tenant fetched %s", a.Body)
	}
	body := map[string]any{"resolve": map[string]any{"output": map[string]any{"name": "Ann"}}}
	if a := strange.Do(t, "POST", resolvePath(call), body); a.Status != 404 {
		t.Errorf("a worker of another tenant gives a result: %d %s", a.Status, a.Body)
	}
	worker.Want(t, 200, "POST", resolvePath(call), body)
	if e := outcomeOf(t, tn.Journal(t, id)); e.Str("status") != "ok" || e.Str("output.name") != "Ann" || e.Str("by") != "svc_worker" {
		t.Errorf("the outcome %v", e.Payload)
	}
}

// A call that waits in its queue is not handed out once its tool is withdrawn, or needs an approval.
func TestWorkers_ToolChanged(t *testing.T) {
	t.Parallel()
	const tool = "/v1/tools/tool.crm"
	for name, c := range map[string]struct {
		method, path, body string
		made               bool
	}{
		"deleted":       {"DELETE", tool, "", false},
		"unassigned":    {"PUT", "/v1/agents/AGENT", `{"agent":{"tool_ids":["tool.echo"]}}`, false},
		"another queue": {"PUT", tool, `{"tool":{"kind":"worker","config":{"queue":"other"}}}`, false},
		"approval":      {"PUT", tool, `{"tool":{"kind":"worker","approval":"always","config":{"queue":"tool.crm"}}}`, false},
		"description":   {"PUT", tool, `{"tool":{"kind":"worker","description":"New.","config":{"queue":"tool.crm"}}}`, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tn := suite.Tenant(t, nil)
			serving(t, tn, "tool.crm", false)
			id := tn.Create(t, `/call tool.crm {"customer":7}`, nil)
			if !harness.Poll(time.Minute, 20*time.Millisecond, func() bool {
				return tn.Do(t, "GET", "/v1/calls?needs=result", nil).At("calls.0") != nil
			}) {
				t.Fatal("the call doesn't wait")
			}
			var body any
			if c.body != "" {
				body = c.body
			}
			if a := tn.Do(t, c.method, strings.Replace(c.path, "AGENT", tn.Agent, 1), body); a.Status >= 300 {
				t.Fatalf("the change: %d %s", a.Status, a.Body)
			}
			got := fetch(t, tn.Client, "tool.crm", "wrk_a", 0)
			if made := got.At("calls.0") != nil; made != c.made {
				t.Fatalf("fetched %s", got.Body)
			} else if made {
				return
			}
			if e := outcomeOf(t, tn.Journal(t, id)); e.Str("error.details.code") != "forbidden" {
				t.Errorf("the outcome %v", e.Payload)
			}
		})
	}
}
