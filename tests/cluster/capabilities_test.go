package cluster_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// TestGossip_Capabilities checks that members know each other's own capabilities, and learn of a
// change by the digest in gossip. Nothing else makes them ask again.
//
// Requirements: N2, P3.
func TestGossip_Capabilities(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1, "--workers=5")
	second := c.AddNode(t, "stk_n2", "--workers=7")
	await := func(at int, member string, want int64) string {
		t.Helper()
		var got harness.Answer
		admin := c.Admin(t, at)
		if !harness.Poll(bound, 50*time.Millisecond, func() bool {
			got = admin.Do(t, "GET", "/v1/federation/peers/"+member, nil)
			return got.Status == http.StatusOK && got.Int("peer.capabilities.limits.max_concurrent_runs") == want
		}) {
			t.Fatalf("want %d concurrent runs at %s: %s", want, member, got.Body)
		}
		return got.Str("peer.capabilities.digest")
	}
	before := await(0, "stk_n2", 7)
	await(1, "stk_n1", 5)
	second.Stop(t)
	second.Readdress(second.Host, "--workers=9")
	second.Launch(t)
	second.AwaitReady(t)
	if after := await(0, "stk_n2", 9); after == before || after != await(1, "stk_n2", 9) {
		t.Errorf("the digest went from %s to %s, or the member itself shows another one", before, after)
	}
}
