package federation_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// minimalPeer returns the binary of a peer that reports none of the features from store version 6 on.
func minimalPeer(t *testing.T) string {
	t.Helper()
	form.RequireLong(t)
	return harness.StampedRelease(t, 5)
}

// TestMinimalPeer checks that today's nodes and a peer with few features tell each other how forwarded
// runs have ended, and do without the features that it lacks.
func TestMinimalPeer(t *testing.T) {
	t.Parallel()
	today, minimal := suite.Binary(t), minimalPeer(t)

	t.Run("it executes", func(t *testing.T) {
		t.Parallel()
		c := pairOf(t, today, minimal, 1)
		checksReleased(t, c)
		introducesToReleased(t, c)
		releasedExecutor(t, c)
		filesStayHome(t, c)
		chatsWithReleased(t, c)
		endsLate(t, c)
		noReceiptWithReleased(t, c, c.here)
	})

	// The stand-in names its cluster in its responses, which a peer need not do.
	t.Run("it names no cluster", func(t *testing.T) {
		t.Parallel()
		restoredBesideReleased(t, pairOf(t, today, harness.ReleasedBinary(t, harness.SecondRelease), 1))
	})

	t.Run("it forwards", func(t *testing.T) {
		t.Parallel()
		c := pairOf(t, minimal, today, 1)
		releasedOrigin(t, c)
		endsLate(t, c)
		noReceiptWithReleased(t, c, c.there)
		releasedBuyer(t, c)
	})

	t.Run("its peer only dials out", func(t *testing.T) {
		t.Parallel()
		dialsOut(t, today, minimal)
	})
}

// TestReleased_Latest checks that files, schemas, waiting runs and offers work between the latest
// release and today's nodes, in both directions, and while its members are upgraded.
func TestReleased_Latest(t *testing.T) {
	t.Parallel()
	today, released := suite.Binary(t), harness.ReleasedBinary(t, harness.LatestRelease)
	for name, binaries := range map[string][2]string{"it executes": {today, released}, "it forwards": {released, today}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := pairOf(t, binaries[0], binaries[1], 1)
			filesDelivered(t, c)
			schemaCrosses(t, c)
			c.equip(t, "tool.ask", "tool.wait")
			answeredFromHome(t, c)
			endsLate(t, c)

			m := c.market(t)
			putAgent(t, m.seller, "agt_priced", offeredAgent{Instructions: "Answer."})
			m.add(t, true, "agt_priced", "--per-run", "0.02")
			m.offers(t, true, "use", "globex/agt_priced")
			m.agreed(t, m.buyer.Ask(t, "agt_priced", "/say hello"))
		})
	}

	t.Run("a member is one", func(t *testing.T) {
		t.Parallel()
		c := pairOf(t, today, released, 1)
		for i := range 2 {
			c.globex.AddNode(t, fmt.Sprintf("stk_globex_%d", i+2))
		}
		c.globex.AwaitVoters(t, 3)
		upgrades(t, c, today)
	})
}

// TestUpgrade_HiddenRuns upgrades a store in which the ends of forwarded runs are hidden until their
// origin has reported them. Only the first release writes those.
func TestUpgrade_HiddenRuns(t *testing.T) {
	t.Parallel()
	today := suite.Binary(t)
	upgrades(t, pairOf(t, today, harness.ReleasedBinary(t, harness.FirstRelease), 1), today)
}

// endsLate checks that what a lost peer has done meanwhile is shown at both ends.
func endsLate(t *testing.T, c *couple) {
	c.lead(t, map[string]any{"lost_after_ms": 1500})
	id := c.create(t, 0, "/wait 3s\n/say too late")
	s, _ := watch(t, c.at(0), id, "model.requested")
	s.Close()
	there := ear(t, c.there.Follow(t, id, ""))
	c.proxy.Cut()
	await(t, c.at(0), id, status("failed"))
	heard(t, there, "run.step.completed")
	c.proxy.Heal()
	await(t, c.at(0), id, func(a harness.Answer) bool { return a.Str("run.placement.late_result.status") == "completed" })
	await(t, c.there.Client, id, func(a harness.Answer) bool { return a.At("run.placement.superseded") == true })
}

// upgrades upgrades globex, one member after the other, while acme can't report how the runs have ended.
// It checks that every upgraded member shows these runs as they are, whichever version has led when they
// began and ended.
func upgrades(t *testing.T, c *couple, today string) {
	var runs []string
	begin := func() {
		for range 4 {
			runs = append(runs, c.create(t, 0, "/wait 1s\n/say done"))
		}
		for _, id := range runs[len(runs)-4:] {
			s, _ := watch(t, c.at(0), id, "model.requested")
			s.Close()
		}
	}
	begin()
	c.proxy.Cut()
	for i, n := range c.globex.Nodes {
		n.Stop(t)
		n.Binary = today
		n.Launch(t)
		n.AwaitReady(t)
		cl := n.Client(c.there.Key)
		for _, id := range runs {
			await(t, cl, id, status("completed"))
		}
		for _, one := range []string{"running", "queued"} {
			a := cl.Want(t, 200, "GET", "/v1/runs?limit=500&status="+one, nil)
			for _, id := range runs {
				if strings.Contains(string(a.Body), id) {
					t.Errorf("after %d upgrades, %s is listed as %s", i+1, id, one)
				}
			}
		}
		cl.Close()
		if i < len(c.globex.Nodes)-1 {
			c.proxy.Heal()
			begin()
			c.proxy.Cut()
		}
	}
	c.proxy.Heal()
	for _, id := range runs {
		await(t, c.at(0), id, status("completed"))
		if diff := same(tell(t, c.at(0), id), tell(t, c.there.Client, id)); diff != "" {
			t.Error(diff)
		}
	}
	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		a := c.there.Want(t, 200, "GET", "/v1/runs?limit=500&status=completed", nil)
		for _, id := range runs {
			if !strings.Contains(string(a.Body), id) {
				return false
			}
		}
		return true
	}) {
		t.Error("not all runs are listed as completed")
	}
}
