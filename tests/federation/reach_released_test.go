package federation_test

import (
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// dialsOut checks that a peer without tunnels takes runs from a cluster that only dials out. Once it is
// upgraded, it gets a tunnel without pairing again.
func dialsOut(t *testing.T, today, minimal string) {
	c := pairOf(t, today, minimal, 1, "--federation-advertise=none")
	await(t, c.at(0), c.create(t, 0, "/say hello"), status("completed"))

	admin := c.globex.Admin(t, 0)
	admin.Close()

	n := c.globex.Nodes[0]
	n.Stop(t)
	n.Binary = today
	n.Launch(t)
	n.AwaitReady(t)

	var last harness.Answer
	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		last = admin.Do(t, "POST", "/v1/federation/peers/stk_acme_1:ping", nil)
		return last.Status == 200
	}) {
		t.Errorf("the upgraded peer does not reach the cluster that only dials out: %s", last.Body)
	}
}
