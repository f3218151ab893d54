package released_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// TestReleased_StuckDeadlines lets approvals expire together that don't fit into one command. Commit 7bed3b09
// then stops all timers, or postpones some runs by an hour. After an upgrade, all go on at once.
func TestReleased_StuckDeadlines(t *testing.T) {
	t.Parallel()
	released := harness.ReleasedBinary(t, harness.SecondRelease)
	for name, c := range map[string]struct {
		sizes   []int
		symptom string
	}{
		"stopped":   {append(slices.Repeat([]int{205_000}, 5), make([]int, 59)...), "overdue runs not ended yet"},
		"postponed": {slices.Repeat([]int{150_000}, 8), "it is tried again in an hour"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := harness.NewCluster(t, released, &starter, 1)
			node, tn := cluster.Nodes[0], harness.NewTenant(t, cluster.Admin(t, 0), harness.UnlimitedQuotas())
			runs, expired := awaitApprovals(t, tn, c.sizes)
			node.Kill(t)
			<-time.After(time.Until(expired))
			node.Launch(t)
			if !harness.Poll(time.Minute, 50*time.Millisecond, func() bool { return strings.Contains(node.Output(), c.symptom) }) {
				t.Fatalf("the released binary isn't stuck:\n%s", node.Output())
			}
			node.Kill(t)
			node.Binary = suite.Binary(t)
			node.Launch(t)
			node.AwaitReady(t)
			for _, id := range append(runs, tn.Create(t, `/call tool.wait {"seconds":1}`, nil)) {
				await(t, tn.Client, "GET", "/v1/runs/"+id, nil, func(a harness.Answer) bool { return a.Str("run.status") == "completed" })
			}
		})
	}
}

// awaitApprovals creates runs that wait for the approval of inputs with these sizes. It returns them,
// and a time by which all approvals have expired.
func awaitApprovals(t *testing.T, tn *harness.Tenant, sizes []int) (runs []string, expired time.Time) {
	t.Helper()
	const wait = 12 * time.Second // long enough to create all runs on a busy machine
	tn.Want(t, 201, "PUT", "/v1/tools/tool.pay", map[string]any{"tool": map[string]any{
		"kind": "worker", "description": "Pays.", "approval": "always", "wait_ms": wait.Milliseconds(), "config": map[string]any{"queue": "office"},
	}})
	tn.Want(t, 200, "PUT", "/v1/agents/"+tn.Agent, json.RawMessage(`{"agent":{"name":"Payer","tool_ids":["tool.pay","tool.wait"]}}`))
	for _, size := range sizes {
		runs = append(runs, tn.Create(t, `/call tool.pay {"note":"`+strings.Repeat("x", size)+`"}`, nil))
		if size > 0 { // the large ones have to expire first
			awaitApproval(t, tn, runs[len(runs)-1])
		}
	}
	for _, id := range runs {
		awaitApproval(t, tn, id)
	}
	return runs, time.Now().Add(wait)
}

func awaitApproval(t *testing.T, tn *harness.Tenant, runID string) {
	t.Helper()
	await(t, tn.Client, "GET", "/v1/runs/"+runID, nil, func(a harness.Answer) bool { return a.Str("run.waiting.calls.0.needs") == "approval" })
}
