package cluster_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/harness"
)

// TestDiverged puts an old copy of a member's directory back, so that a majority forgets a run that the
// third member has. That member must stop serving, keep its data, and be named to the operator.
//
// Requirements: N3, Q3.
func TestDiverged(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3)
	odd, absent, copied := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	c.Equal(t)
	old := filepath.Join(t.TempDir(), "copy")
	copied.Stop(t)
	copyTree(t, copied.DataDir, old)
	copied.Launch(t)
	copied.AwaitReady(t)
	absent.Stop(t)
	c.AwaitVoters(t, 2)
	lost := tn.Create(t, "/say lost", nil)
	tn.Journal(t, lost)

	copied.Kill(t) // first, so that odd can win no further election
	lostTerm := c.Describe(t, 0).Int("cluster.term")
	odd.Kill(t)

	if err := os.RemoveAll(copied.DataDir); err != nil {
		t.Fatal(err)
	}
	copyTree(t, old, copied.DataDir)
	absent.Launch(t)
	copied.Launch(t)
	absent.AwaitReady(t)
	copied.AwaitReady(t)

	// Raft prefers the log that ends in the later term. After elections that the others have missed,
	// which a busy machine causes, odd could become their leader, and they would diverge instead.
	commitAfterTerm(t, c, absent, lostTerm)

	for _, start := range []string{"first start", "restart"} {
		odd.Launch(t)
		var last harness.Answer
		if !harness.Poll(bound, 50*time.Millisecond, func() bool {
			last, _ = tn.Try(t.Context(), "GET", "/v1/runs/"+lost+"?consistency=stale", nil)
			return last.Status == 503 && last.Str("error.details.service") == "diverged"
		}) {
			t.Fatalf("%s: the member goes on serving: %d %s\n%s", start, last.Status, last.Body, odd.Output())
		}
		tn.Want(t, 503, "GET", "/readyz", nil)
		tn.Want(t, 200, "GET", "/runbooks/AgentOSMemberDiverged", nil)
		metrics := harness.NewClient(odd.AdminURL(), "").Want(t, 200, "GET", "/metrics", nil)
		if !strings.Contains(string(metrics.Body), "\nagentos_store_diverged 1\n") {
			t.Errorf("%s: no metric says so", start)
		}
		for _, at := range []int{0, 1} {
			if status := c.Describe(t, at); status.At("cluster.members.0.diverged") != true {
				t.Errorf("%s: the status at node %d doesn't name it: %s", start, at, status.Body)
			}
		}
		if out := statusOutput(t, "cluster", clustertest.AdminFlags(t, c, 1)...); !strings.Contains(out, "diverged") {
			t.Errorf("%s: cluster status doesn't name it:\n%s", start, out)
		}
		absent.Client(tn.Key).Want(t, 201, "POST", "/v1/agents/"+tn.Agent+"/runs", harness.Body("/say "+start, nil))
		if code := odd.Stop(t); code != 0 {
			t.Errorf("%s: the member ends with code %d:\n%s", start, code, odd.Output())
		}
	}

	// Its data still has the run.
	agentos(t, "cluster", "recover", "--data-dir", odd.DataDir, "--yes-really")
	absent.Kill(t)
	copied.Kill(t)
	odd.Launch(t)
	odd.AwaitReady(t)
	tn.Journal(t, lost)
}

// commitAfterTerm transfers the leadership until n is in a later term than the given one, and then
// commits an entry.
func commitAfterTerm(t *testing.T, c *harness.Cluster, n *harness.Node, term int64) {
	t.Helper()
	admin := n.Client(c.AdminKey(t))
	defer admin.Close()

	var current int64
	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		current = admin.Do(t, "GET", "/v1/admin/cluster", nil).Int("cluster.term")
		if current > term {
			return true
		}

		admin.Do(t, "POST", "/v1/admin/cluster:transfer-leader", nil)
		return false
	}) {
		t.Fatalf("the term at %s: got %d, want more than %d", n.Name, current, term)
	}

	c.Token(t) // a write that waits for a leader
}

func copyTree(t *testing.T, from, to string) {
	t.Helper()
	if out := harness.Command(t, bound, "", nil, "cp", "-a", from, to); out.Code != 0 {
		t.Fatal(out.Stderr)
	}
}
