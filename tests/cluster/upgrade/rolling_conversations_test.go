package upgrade_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/harness"
)

// TestRolling_FirstReleaseConversations creates runs of a conversation while the cluster is upgraded from the first release, which knows none. They are
// refused, and the message names the member that is behind, until the upgrade is final. Then the agent remembers.
//
// Requirements: N5.
func TestRolling_FirstReleaseConversations(t *testing.T) {
	t.Parallel()
	old, current := released(t), suite.Binary(t)
	c := harness.NewCluster(t, old, &starter, 2)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	turn := func(text string) harness.Answer {
		t.Helper()
		return c.Nodes[0].Client(tn.Key).Do(t, "POST", "/v1/agents/"+tn.Agent+"/runs", harness.Body(text, map[string]any{"conversation": map[string]any{"id": "cnv_ann"}}))
	}
	for i, n := range c.Nodes {
		n.Stop(t)
		clustertest.StartWith(t, c, n, current)
		clustertest.AwaitStoreVersions(t, c, 0, []int64{newest, []int64{1, newest}[i], 1}...)
		want := []string{c.Nodes[1].Name, "finalize"}[i]
		if a := turn("hello"); a.Status != 409 || a.Str("error.code") != "unsupported_capability" || !strings.Contains(a.Str("error.message"), want) {
			t.Errorf("with %d upgraded nodes, the answer doesn't name %s: %d %s", i+1, want, a.Status, a.Body)
		}
	}
	agentos(t, append([]string{"cluster", "finalize"}, clustertest.AdminFlags(t, c, 0)...)...)
	clustertest.AwaitStoreVersions(t, c, 0, newest, newest, newest)
	at := c.Nodes[1].Client(tn.Key)
	for _, one := range []struct{ text, want string }{{"I am Ann.", "Ann"}, {"/history", "I am Ann."}} {
		a := turn(one.text)
		if a.Status != 201 {
			t.Fatalf("after the upgrade: %d %s", a.Status, a.Body)
		}
		events := at.Journal(t, a.Str("run.run_id"))
		if said := events[len(events)-1].Str("output.text"); !strings.Contains(said, one.want) {
			t.Errorf("%s is answered by %q", one.text, said)
		}
	}
}
