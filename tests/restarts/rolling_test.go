package restarts_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestRolling_SlowPayments upgrades a buyer and a seller from the latest release, and then restarts
// them, under a load of payments that take 12 s. A release that cuts such a payment off may leave its
// outcome unknown, but never repeats it. The restart must leave no trace.
//
// Requirements: N5.
func TestRolling_SlowPayments(t *testing.T) {
	form.RequireLong(t)
	o, released := newOffice(t), harness.ReleasedBinary(t, harness.LatestRelease)
	acme, globex := companyOf(t, released, o, "acme", 3), companyOf(t, released, o, "globex", 3)
	acme.buyFrom(t, globex)
	acme.awaitSeller(t, globex)

	want := make(map[string]outcome)
	for _, agentID := range []string{clerk, manager, sold} {
		want[agentID] = acme.undisturbed(t, agentID)
	}
	o.setPaymentTime(12 * time.Second)

	roll := func() {
		for _, c := range []*company{acme, globex} {
			for member, n := range c.Nodes {
				pass(2 * time.Second) // so that the member that has returned has payments too
				n.Stop(t)

				n.Binary = suite.Binary(t)
				c.start(t, member)
				c.AwaitVoters(t, len(c.Nodes))
			}
		}
	}

	upgraded := acme.underLoad(t, roll)
	for _, j := range upgraded {
		got := acme.outcome(t, j.runID, j.order)
		payments := got.Requests["acme: payment"] + got.Requests["globex: payment"]

		if got.Status != "completed" || payments != 1 || !cmp.Equal(got.Bills, want[j.agentID].Bills) {
			t.Errorf("%s during the upgrade: got %+v, want a completed run with one payment", j.agentID, got)
		}
	}

	restarted := acme.underLoad(t, roll)
	for _, j := range restarted {
		if diff := cmp.Diff(want[j.agentID], acme.outcome(t, j.runID, j.order)); diff != "" {
			t.Errorf("%s during the restart (-want +got):\n%s", j.agentID, diff)
		}
	}

	t.Logf("%d runs during the upgrade, and %d during the restart", len(upgraded), len(restarted))
	if min(len(upgraded), len(restarted)) < 100 {
		t.Error("want at least 100 runs each time")
	}
}

// underLoad creates five runs a second, at the members in turn, until do returns. A request that
// fails is repeated at the next member, with the same idempotency key.
func (c *company) underLoad(t *testing.T, do func()) (jobs []job) {
	clients := c.Clients(c.tenant.Key)
	agents := []string{clerk, manager, sold, sold}

	ctx, cancel := context.WithCancel(t.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer cancel()

	load.Go(func() {
		for turn := 0; ctx.Err() == nil; pass(200 * time.Millisecond) {
			j := job{agentID: agents[len(jobs)%len(agents)], order: c.office.newOrder()}

			created := harness.Poll(bound, 20*time.Millisecond, func() bool {
				turn++
				a, _ := clients[turn%len(clients)].Try(t.Context(), "POST", "/v1/agents/"+j.agentID+"/runs",
					harness.Question(j.order), "Idempotency-Key", j.order)

				j.runID = a.Str("run.run_id")
				return j.runID != ""
			})
			if !created {
				t.Errorf("no member creates a run of %s", j.agentID)
				return
			}
			jobs = append(jobs, j)
		}
	})

	do()
	cancel()
	load.Wait()

	return jobs
}
