package federation_test

import (
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// TestWrongClock_Relays steps the clock of the member that relays a run. The peer would refuse that
// member's tokens, so another member has to finish the run.
func TestWrongClock_Relays(t *testing.T) {
	t.Parallel()
	c := pairUp(t, 3)
	clock := harness.NewWallClock(t, suite.Binary(t))
	relay := c.acme.Nodes[1]

	runID := c.create(t, 1, "/wait 2s\n/say late")
	await(t, c.at(0), runID, status("running"))
	clock.Step(t, relay.Pid(), 45*24*time.Hour)
	c.proxy.Cut() // the relay has to connect again
	c.proxy.Heal()

	events := tell(t, c.at(0), runID)
	if last := events[len(events)-1].Type; last != "agentos.run.completed" {
		t.Errorf("got the events %v, want a completed run", harness.Types(events))
	}
	if got := runsOf(t, c.there.Client); len(got) != 1 {
		t.Errorf("got the runs %v at the peer, want one", got)
	}
}
