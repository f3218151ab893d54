package upgrade_test

import (
	"testing"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/harness"
)

// TestRolling_ExchangedAddresses lets two members of the latest release exchange their addresses, and an
// upgraded leader follow. The members of that release must be able to lead with the configuration that
// results.
//
// Requirements: N3.
func TestRolling_ExchangedAddresses(t *testing.T) {
	t.Parallel()
	released := harness.ReleasedBinary(t, harness.LatestRelease)
	c := harness.NewCluster(t, released, &starter, 3)
	upgraded, first, second := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	upgraded.Stop(t)
	clustertest.StartWith(t, c, upgraded, suite.Binary(t))

	first.Kill(t)
	second.Kill(t)
	first.Port, second.Port = second.Port, first.Port
	first.Launch(t)
	second.Launch(t)
	first.AwaitReady(t)
	second.AwaitReady(t)
	clustertest.MakeLeader(t, c, upgraded)

	further := c.AddNode(t, "stk_n4")
	for _, leader := range []*harness.Node{first, second} {
		// After a restart, a member has only the configuration and the member list to find the others by.
		leader.Stop(t)
		leader.Launch(t)
		leader.AwaitReady(t)
		clustertest.MakeLeader(t, c, leader)

		further.Client(c.AdminKey(t)).Want(t, 201, "POST", "/v1/admin/cluster/join-tokens", `{"uses":1}`)
		c.Equal(t)
	}
}
