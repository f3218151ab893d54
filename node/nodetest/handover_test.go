package nodetest_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/node/nodetest"
)

// The runs of members that are cut off from a peer must go through the member that still reaches it.
func TestFederation_HandOver(t *testing.T) {
	t.Parallel()
	network := nodetest.NewNetwork(t)
	acme := network.NewOrg("acme", 3)
	globex := network.NewOrg("globex", 1)
	befriend(t, acme, globex)

	before := forwarded(t, acme.Node(0), "/wait 1s\n/say done", "")
	acme.Node(0).Cut(globex.Node(0))
	acme.Node(1).Cut(globex.Node(0))
	after := forwarded(t, acme.Node(1), "hello", "")

	for _, runID := range []string{before.ID, after.ID} {
		journal := journalAt(t, acme.Node(0), runID)
		if last := journal[len(journal)-1]; !strings.HasPrefix(last, "agentos.run.completed") {
			t.Errorf("got the last event %s, want run.completed", last)
		}
	}
}
