package cluster_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// refund creates a run whose tool call needs an approval, for which it has an hour.
func refund(t *testing.T, at *harness.Client, agentID string, n int) string {
	t.Helper()
	return at.Want(t, 201, "POST", "/v1/agents/"+agentID+"/runs", harness.Body(fmt.Sprintf(`/call tool.echo {"refund":%d}`, n), map[string]any{
		"tooling": map[string]any{"require_approval": []string{"tool.echo"}}, "run_options": map[string]any{"max_wait_ms": 3_600_000},
	})).Str("run.run_id")
}

// awaitCalls waits until these runs wait for an approval, and returns the path for deciding on each.
func awaitCalls(t *testing.T, at *harness.Client, runs []string) (paths []string) {
	t.Helper()
	for _, id := range runs {
		var last harness.Answer
		if !harness.Poll(2*bound, 50*time.Millisecond, func() bool {
			last = at.Do(t, "GET", "/v1/runs/"+id, nil)
			return last.Str("run.waiting.calls.0.needs") == "approval"
		}) {
			t.Fatalf("run %s doesn't wait for an approval: %s", id, last.Body)
		}
		paths = append(paths, "/v1/runs/"+id+"/calls/"+last.Str("run.waiting.calls.0.tool_call_id")+":resolve")
	}
	return paths
}

// paidOnce checks that a run was completed, and that its call was made once, after one decision.
func paidOnce(t *testing.T, at *harness.Client, runID string) {
	t.Helper()
	events := at.Journal(t, runID)
	if last := events[len(events)-1]; last.Type != "agentos.run.completed" {
		t.Errorf("run %s ended with %s %v", runID, last.Type, last.Payload)
	}
	for _, once := range []string{"tool.call.decided", "tool.call.requested", "tool.call.completed"} {
		if n := len(slices.DeleteFunc(harness.Types(events), func(kind string) bool { return kind != once })); n != 1 {
			t.Errorf("run %s has %d events %s: %v", runID, n, once, harness.Types(events))
		}
	}
}

var approve = map[string]any{"resolve": map[string]any{"decision": "approve"}}

// TestWaiting_Outages has nodes die while runs begin to wait, changes the leader, and stops all nodes. Every run still waits, and goes on once
// when its call is approved at any node.
//
// Requirements: N3, N6.
func TestWaiting_Outages(t *testing.T) {
	t.Parallel()
	chance := seeded(t)
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	for range form.Pick(1, 20) {
		victim := c.Nodes[chance.IntN(3)]
		at := c.Nodes[(slices.Index(c.Nodes, victim)+1)%3].Client(tn.Key)
		var runs []string
		dies := chance.IntN(12)
		for i := range 12 {
			if i == dies {
				victim.Kill(t)
			}
			runs = append(runs, refund(t, at, tn.Agent, i))
		}
		awaitCalls(t, at, runs)
		victim.Launch(t)
		victim.AwaitReady(t)
		leader := c.Leader(t)
		leader.Kill(t)
		leader.Launch(t)
		c.AwaitVoters(t, 3)
		for _, n := range c.Nodes {
			n.Stop(t)
		}
		for _, n := range c.Nodes {
			n.Launch(t)
		}
		c.AwaitVoters(t, 3)
		all := c.Clients(tn.Key)
		for i, path := range awaitCalls(t, all[0], runs) {
			all[i%3].Want(t, 200, "POST", path, approve)
		}
		for i, id := range runs {
			paidOnce(t, all[(i+1)%3], id)
		}
		if a := all[0].Want(t, 200, "GET", "/v1/calls", nil); len(a.At("calls").([]any)) != 0 {
			t.Errorf("calls still wait: %s", a.Body)
		}
		c.Equal(t)
	}
}

// TestWaiting_Restored restores a backup with a waiting run, whose call is then approved in the new cluster.
//
// Requirements: N7.
func TestWaiting_Restored(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	run := refund(t, tn.Client, tn.Agent, 1)
	paths := awaitCalls(t, tn.Client, []string{run})
	file := filepath.Join(t.TempDir(), "acme.backup")
	agentos(t, append([]string{"backup", "--out", file}, clustertest.AdminFlags(t, c, 0)...)...)
	c.Nodes[0].Kill(t)
	restored := c.Restored(t, "stk_new")
	agentos(t, "restore", "--from", file, "--data-dir", restored.DataDir, "--seal-key-file", filepath.Join(c.Nodes[0].DataDir, "trust", "seal.key"), "--stack-id", "stk_new")
	restored.Launch(t)
	restored.AwaitReady(t)
	at := restored.Client(tn.Key)
	at.Want(t, 200, "POST", paths[0], approve)
	paidOnce(t, at, run)
}
