package cluster_test

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestKill_Leader kills the leader under load. Writes must succeed again, in the long form within seconds.
// Nothing acknowledged may be lost, nothing may be done twice, and all runs must end, whichever node was executing them.
//
// Requirements: N3, N6, Q3.
func TestKill_Leader(t *testing.T) {
	t.Parallel()
	chance := seeded(t)
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	var worst time.Duration
	for round := range form.Pick(1, 20) {
		l := clustertest.NewLoad(c, tn, fmt.Sprintf("leader%d", round), clustertest.Mixed)
		var killed *harness.Node
		var at time.Time
		clustertest.Under(t, chance, l, 12, func() {
			killed = c.Leader(t)
			killed.Kill(t)
			at = time.Now()
		})
		gap := l.Gap(at)
		worst = max(worst, gap)
		t.Logf("round %d: %s killed, %d acknowledged, longest silence %v", round, killed.Name, l.Acks, gap.Round(time.Millisecond))
		if form.Long() && gap > 10*time.Second {
			t.Errorf("round %d: nothing was acknowledged for %v after the leader's death", round, gap)
		}
		killed.Launch(t)
		killed.AwaitReady(t)
		l.Check(t)
		if t.Failed() {
			return
		}
	}
	c.AwaitVoters(t, 3)
	c.Equal(t)
	t.Logf("worst silence %v", worst.Round(time.Millisecond))
}

// TestKill_EachInTurn kills each node in turn while it has runs in every stage. The other nodes must continue them.
//
// Requirements: N6, Q3.
func TestKill_EachInTurn(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	chance := seeded(t)
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	for round := range 7 {
		for i, n := range c.Nodes {
			l := clustertest.NewLoad(c, tn, fmt.Sprintf("each%d-%d", round, i), clustertest.Mixed)
			clustertest.Under(t, chance, l, 12, func() { n.Kill(t) })
			// The node stays down until the others have completed its runs.
			others := l.Clients[:0:0]
			for j, o := range c.Nodes {
				if o.Running() {
					others = append(others, l.Clients[j])
				}
			}
			l.Clients = others
			l.Check(t)
			t.Logf("round %d: %s killed, %d runs acknowledged, all ended at the others", round, n.Name, l.Acks)
			n.Launch(t)
			n.AwaitReady(t)
			if t.Failed() {
				return
			}
		}
	}
	c.AwaitVoters(t, 3)
	c.Equal(t)
}

// TestKill_FrozenLeader checks that a frozen leader loses its leadership, and can't undo the work of the others after it resumes.
//
// Requirements: N3, N6, Q3.
func TestKill_FrozenLeader(t *testing.T) {
	t.Parallel()
	chance := seeded(t)
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	for round := range form.Pick(1, 10) {
		l := clustertest.NewLoad(c, tn, fmt.Sprintf("frozen%d", round), clustertest.Mixed)
		// Requests to the frozen node time out like those of a real client.
		clustertest.Under(t, chance, l, 9, func() {
			leader := c.Leader(t)
			leader.Signal(t, syscall.SIGSTOP)
			timer := time.NewTimer(time.Duration(5+chance.IntN(form.Pick(1, 20))) * time.Second)
			<-timer.C
			leader.Signal(t, syscall.SIGCONT)
		})
		l.Check(t)
		t.Logf("round %d: %d runs acknowledged", round, l.Acks)
	}
	c.AwaitVoters(t, 3)
	c.Equal(t)
}
