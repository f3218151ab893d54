package upgrade_test

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/seed"
)

// TestRounds_EverythingChanges takes a cluster through what happens to real machines over the years, all at once: in each round, all
// nodes stop under load, every address changes, one node loses its disk, each in turn, and then all are started in any order with the
// commands of their first start. There must be one cluster, with everything that was acknowledged, and all runs must go on.
//
// Requirements: N3, N6, N7, Q3.
func TestRounds_EverythingChanges(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 20*time.Minute) {
		return
	}
	chance := seed.Rand(t)
	hosts := harness.NewHosts(t)
	c := harness.NewSecretCluster(t, suite.Binary(t), &starter, "stk_n1", "stk_n2", "stk_n3")
	move := func(round int) {
		for i, n := range c.Nodes {
			hosts.At[n.Host] = fmt.Sprintf("127.0.%d.%d", round+1, i+1)
		}
		hosts.Save(t)
	}
	for _, n := range c.Nodes {
		n.Host = n.Name + ".acme.test" // the command contains names only, so it stays the same
	}
	move(0)
	for _, n := range c.Nodes {
		n.Launch(t)
	}
	for _, n := range c.Nodes {
		n.AwaitWaiting(t)
	}
	c.Init(t)
	c.AwaitVoters(t, 3)
	clusterID := c.Describe(t, 0).Str("cluster.cluster_id")
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	kept := make(map[string]string)
	for round := range 10 {
		emptied := c.Nodes[round%len(c.Nodes)]
		l := clustertest.NewLoad(c, tn, fmt.Sprintf("round%d", round), clustertest.Mixed)
		var down time.Time
		clustertest.Under(t, chance, l, 9, func() {
			down = time.Now()
			how := []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM}[chance.IntN(2)]
			c.EachRunning(func(n *harness.Node) { n.Signal(t, how); n.Wait(t) })
			emptied.Wipe(t)
			move(round + 1)
			for _, i := range chance.Perm(len(c.Nodes)) {
				c.Nodes[i].Launch(t)
			}
		})
		t.Logf("round %d: %s emptied, %d runs acknowledged, nothing for %v", round, emptied.Name, l.Acks, l.Gap(down).Round(time.Millisecond))
		c.AwaitVoters(t, 3)
		l.Check(t)
		for i, n := range c.Nodes {
			n.AwaitReady(t)
			if got := c.Describe(t, i).Str("cluster.cluster_id"); got != clusterID {
				t.Errorf("round %d: %s belongs to the cluster %s, not to %s", round, n.Name, got, clusterID)
			}
			for key, id := range kept { // from earlier rounds; by now all nodes of that time may have lost their disks
				if a := n.Client(tn.Key).Do(t, "GET", "/v1/runs/"+id, nil); a.Status != 200 || a.Str("run.status") != "completed" {
					t.Errorf("round %d: run %s of key %s at %s: %d %s", round, id, key, n.Name, a.Status, a.Body)
				}
			}
		}
		for key, id := range l.Runs {
			kept[key] = id
			if len(kept) >= 20*(round+1) {
				break
			}
		}
		c.Equal(t)
		if t.Failed() {
			return
		}
	}
}
