package federation_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// TestClone_SeenByPartner starts copies of an organisation's only node. One that reaches its original
// exits. So does one that reaches only the partner. Started again, it is refused there: runs stay with the
// original, and all three operators are told. When the original has stopped and the copy is restarted, that is a move, and the
// returning original is refused in turn.
//
// Requirements: P1, P5.
func TestClone_SeenByPartner(t *testing.T) {
	t.Parallel()
	if harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		cloneSeenByPartner(t)
	}
}

// TestClone_DialsOut is TestClone_SeenByPartner for a node that is reached through its own tunnel, so that
// original and copy have the same address.
//
// Requirements: P1, P5.
func TestClone_DialsOut(t *testing.T) {
	t.Parallel()
	if harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		cloneSeenByPartner(t, "--federation-advertise=none")
	}
}

func cloneSeenByPartner(t *testing.T, args ...string) {
	n := harness.NewNetwork(t, 3)
	c := &couple{route: "rte_globex"}
	c.acme = harness.NewOrganization(t, suite.Binary(t), &starter, "acme")
	partner := c.acme.AddNodeOn(t, n.Hosts[0], "stk_acme_1")
	c.globex = harness.NewOrganization(t, suite.Binary(t), &starter, "globex")
	original := c.globex.AddNodeOn(t, n.Hosts[1], "stk_globex_1", args...)
	a, g := c.acme.Admin(t, 0), c.globex.Admin(t, 0)
	c.peering = invite(t, a, g)
	c.here, c.there = harness.NewTenant(t, a, nil), harness.NewTenant(t, g, nil)
	c.grant(t, nil)
	c.lead(t, nil)
	c.awaitRoute(t)
	runsAt := func(want *harness.Node) {
		t.Helper()
		for range 6 {
			id := c.create(t, 0, "/say done")
			if events := tell(t, c.at(0), id); events[len(events)-1].Type != "agentos.run.completed" {
				t.Fatalf("a run ends with %s", events[len(events)-1].Raw)
			}
			want.Client(c.there.Key).Want(t, 200, "GET", "/v1/runs/"+id, nil)
		}
	}
	told := func(nodes ...*harness.Node) {
		t.Helper()
		for _, node := range nodes {
			if !harness.Poll(bound, 100*time.Millisecond, func() bool {
				return node.Shows(t, "A second process is using the identity of node stk_globex_1 of globex", "agentos_duplicate_identities 1")
			}) {
				t.Fatalf("%s at %s doesn't report the second process:\n%s", node.Name, node.Host, node.Output())
			}
		}
	}

	clone := original.CloneOn(t, n.Hosts[2])
	n.Hosts[2].Block(n.Hosts[1])
	clone.Launch(t)
	if code := clone.Wait(t); code != 5 {
		t.Fatalf("a copy that the partner refuses exits with %d:\n%s", code, clone.Output())
	}
	clone.Launch(t) // a partner can't keep a node from running
	clone.AwaitReady(t)
	told(partner, original, clone)
	runsAt(original)

	// A restart of the original doesn't let the copy in.
	original.Stop(t)
	original.Launch(t)
	original.AwaitReady(t)
	c.awaitRoute(t)
	runsAt(original)

	original.Stop(t)
	clone.Stop(t)
	clone.Launch(t)
	clone.AwaitReady(t)
	runsAt(clone)
	original.Launch(t)
	original.AwaitReady(t)
	told(original, clone)
	runsAt(clone)

	original.Stop(t)
	n.Hosts[2].Unblock(n.Hosts[1])
	another := clone.CloneOn(t, n.Hosts[1])
	another.Launch(t)
	if code := another.Wait(t); code != 5 || !strings.Contains(another.Output(), "node stk_globex_1: it is already running") {
		t.Errorf("a copy that reaches its original exits with %d:\n%s", code, another.Output())
	}
}
