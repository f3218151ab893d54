package federation_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// After a price rise, the commands say which company has got a run, and why the first one hasn't.
//
// Requirements: T5.
func TestTrail_Commands(t *testing.T) {
	t.Parallel()
	h := newHub(t, suite.Binary(t))
	globex := h.addSeller(t, suite.Binary(t), "globex")
	initech := h.addSeller(t, suite.Binary(t), "initech")
	for _, seller := range []*hubSeller{globex, initech} {
		seller.sell(t, "agt_x", 0.02)
		h.awaitReport(t, seller, "agt_x")
	}
	h.command(t, "offers use globex/agt_x")
	h.command(t, "offers use initech/agt_x --also")
	h.command(t, "routes set rte_globex_agt_x --to globex --to initech=0")

	atGlobex := h.buyer.Ask(t, "agt_x", "hello")
	await(t, h.buyer.Client, atGlobex, status("completed"))

	globex.offer(t, "agt_x", 0.03)
	atInitech := h.buyer.Ask(t, "agt_x", "hello")
	await(t, h.buyer.Client, atInitech, status("completed"))

	for _, command := range []string{"runs get ", "runs watch "} {
		mentions(t, squeezed(h.command(t, command+atInitech)), "passed over globex (price_changed, ", "$0.03")
		if got := h.command(t, command+atGlobex); strings.Contains(got, "passed over") {
			t.Errorf("got %s, want no target that was passed over", got)
		}
	}

	for command, want := range map[string]struct{ text, omitted string }{
		"audit list --peer initech":   {"initech offered to initech: agt_x, ruleset pol_default, route rte_globex_agt_x", atGlobex},
		"audit list --peer globex":    {atGlobex, "offered to initech"},
		"runs list --partner globex":  {atGlobex, atInitech},
		"runs list --partner initech": {atInitech, atGlobex},
	} {
		got := squeezed(h.command(t, command))
		if !strings.Contains(got, want.text) || strings.Contains(got, want.omitted) {
			t.Errorf("%s: got %s, want %q and not %q", command, got, want.text, want.omitted)
		}
	}
}

// A route of Preview 9 records the targets that runs pass over after the upgrade. The audit records of that
// release are selected by peer too.
//
// Requirements: T5.
func TestTrail_Upgrade(t *testing.T) {
	t.Parallel()
	released := harness.ReleasedBinary(t, harness.NinthRelease)
	w := newWayToPeer(t, pairOf(t, released, suite.Binary(t), 1))
	commandOf(t, released, w.acme, w.buyer.Key, true, strings.Fields("routes put rte_far --agent agt_far --to umbrella --to globex=0")...)

	send := func() (runID string) {
		harness.Poll(bound, 50*time.Millisecond, func() bool {
			explained := w.buyer.Do(t, "POST", "/v1/federation/routes:explain", `{"run_request":{"agent_id":"agt_far"}}`)
			return explained.At("decision.target") != nil
		})

		runID = w.buyer.Ask(t, farAgent, "hello")
		await(t, w.buyer.Client, runID, status("completed"))
		return runID
	}
	old := send()

	node := w.acme.Nodes[0]
	node.Stop(t)
	node.Binary = suite.Binary(t)
	node.Launch(t)
	node.AwaitReady(t)
	w.buyer.Close()

	mentions(t, squeezed(w.command(t, "runs get "+send())), "passed over umbrella (not_paired, not sent)")
	mentions(t, w.command(t, "audit list --peer globex"), old)
}
