package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// TestCatchUp_FormerMembers checks that a node which joins over a slow link isn't misled by the log
// that it replays. For seconds, its copy of the member list has its own predecessor, and the former
// keys of all other members.
//
// Requirements: N3, N7.
func TestCatchUp_FormerMembers(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	for i := range 400 { // a leader sends 32 entries at a time; with many more, it would send its state
		tn.Want(t, 200, "PUT", "/v1/agents/"+tn.Agent, fmt.Sprintf(`{"agent":{"version":"%d"}}`, i))
	}
	for _, n := range c.Nodes[:2] {
		n.Kill(t)
		n.Wipe(t)
		n.Launch(t)
		n.AwaitReady(t)
		c.AwaitVoters(t, 3)
	}

	last, link := c.Nodes[2], harness.NewProxy(t)
	last.Kill(t)
	last.Wipe(t)
	link.To(last.ClusterAddr())
	link.Delay(200 * time.Millisecond)
	last.Readdress(last.Host, "--cluster-advertise="+link.Addr())
	last.Launch(t)
	last.AwaitReady(t)
	link.Delay(0)
	c.AwaitVoters(t, 3)
	c.Equal(t)
}
