package membership_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/harness"
)

// destroyDisk empties the disk of a member, which then joins again. If the others might have no
// quorum, an operator would have to recover, which checkDisks does on copies.
func (s *operated) destroyDisk() string {
	n := s.anyOf(s.healthy())
	if voters, healthy := s.countVoters(); healthy-1 <= voters/2 {
		s.checkDisks()
		return "nothing"
	}
	n.Kill(s.t)
	files, _ := filepath.Glob(filepath.Join(n.DataDir, "*")) // the directory is a mount point
	for _, name := range files {
		if err := os.RemoveAll(name); err != nil {
			s.t.Fatal(err)
		}
	}
	for len(s.faults) > 0 { // the member's removal changes which of the others the quorum needs
		s.t.Log(s.mendOne())
	}
	n.Launch(s.t)
	n.AwaitReady(s.t)
	return n.Name + " has lost its disk, and joined again"
}

// checkDisks copies all disks at one moment, and requires that `cluster recover` finds every
// acknowledged write on two of them. So any one could have been destroyed at that moment.
func (s *operated) checkDisks() {
	if !s.redundant {
		return
	}
	t := s.t
	s.c.EachRunning(func(n *harness.Node) { n.Signal(t, syscall.SIGSTOP) })
	s.mu.Lock()
	written := slices.Clone(s.written)
	s.mu.Unlock()
	var copies []*harness.Node
	for _, n := range s.members {
		copies = append(copies, n.CopyOn(t, s.spare))
	}
	s.c.EachRunning(func(n *harness.Node) { n.Signal(t, syscall.SIGCONT) })
	var complete []string
	for _, n := range copies {
		if len(complete) < 2 && s.recovers(n, written) {
			complete = append(complete, n.Name)
		}
		n.Wipe(t)
	}
	if len(complete) < 2 {
		t.Fatalf("all %d acknowledged writes are on the disks of %v, want two disks", len(written), complete)
	}
	t.Logf("%v have all %d acknowledged writes", complete, len(written))
}

// recovers reports whether a cluster that is recovered from the stopped node n has all of written.
func (s *operated) recovers(n *harness.Node, written []string) bool {
	t := s.t
	out := n.Machine.Run(t, bound, "", nil, n.Binary, "cluster", "recover", "--data-dir", n.DataDir, "--yes-really")
	if out.Code != 0 { // as for a joiner without its copy
		t.Logf("%s can't be recovered: %s", n.Name, out.Stderr)
		return false
	}
	n.Launch(t)
	at := n.Client(s.tenant.Key)
	defer at.Close()
	ready := false
	harness.Poll(bound, 20*time.Millisecond, func() bool {
		a, _ := at.Try(t.Context(), "GET", "/readyz", nil)
		ready = a.Status == 200
		return ready || !n.Running()
	})
	if n.Running() {
		defer n.Kill(t)
	}
	if !ready {
		t.Logf("the copy of %s doesn't start", n.Name)
		return false
	}
	// A log has no gaps, so the latest writes stand for the earlier ones. checkEnd reads them all.
	for _, path := range written[max(0, len(written)-200):] {
		if a := at.Do(t, "GET", path, nil); a.Status != 200 || !strings.Contains(string(a.Body), path) {
			t.Logf("the copy of %s lacks %s: %d", n.Name, path, a.Status)
			return false
		}
	}
	return true
}

// TestOperations_SlowSecondVoter loses the leader's disk while the only other voter has a slow link.
//
// Requirements: N3, Q3.
func TestOperations_SlowSecondVoter(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	// With the standard timing, heartbeats get through the slow link in time.
	c := harness.NewClusterOn(t, suite.Binary(t), &starter, harness.NewNetwork(t, 3), "--timing=standard")
	leader := c.Leader(t)
	others := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *harness.Node) bool { return n == leader })
	slow, drained, root := others[0], others[1], leader.Client(c.AdminKey(t))
	s := &operated{t: t, tenant: harness.NewTenant(t, root, nil)}
	root.Want(t, 200, "POST", "/v1/admin/cluster/members/"+drained.Name+":drain", nil)
	c.AwaitVoters(t, 2)
	drained.Stop(t)
	s.await("a write", func() bool { return s.write(leader) })

	slow.Machine.Throttle("1mbit")
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
	defer cancel()
	_, _ = s.tenant.Try(ctx, "POST", "/v1/files?name=scan", clustertest.RandomBytes(4<<20), "Content-Type", "-")
	s.write(leader) // it may wait or fail
	slow.Kill(t)
	leader.Kill(t)
	leader.Wipe(t)
	if !s.recovers(slow, s.written) {
		t.Errorf("the second voter lacks acknowledged writes, want all of %q", s.written)
	}
}

// TestOperations_SingleVoter checks the warning and the metrics of the alert AgentOSSingleVoter.
//
// Requirements: N3.
func TestOperations_SingleVoter(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 2)
	const warning, member = "Only one member votes", "/v1/admin/cluster/members/stk_n2"
	c.Admin(t, 0).Want(t, 200, "POST", member+":drain", nil)
	c.AwaitVoters(t, 1)
	for _, metric := range []string{"agentos_cluster_voters 1", "agentos_cluster_members 2"} {
		if !c.Nodes[0].Shows(t, warning, metric) {
			t.Errorf("got the warnings %v, want %q and the metric %s", c.Describe(t, 0).At("cluster.warnings"), warning, metric)
		}
	}
	c.Admin(t, 0).Want(t, 204, "DELETE", member, nil)
	if !harness.Poll(bound, 20*time.Millisecond, func() bool { return !strings.Contains(string(c.Describe(t, 0).Body), warning) }) {
		t.Errorf("got %s, want no such warning for a single node", c.Describe(t, 0).Body)
	}
}
