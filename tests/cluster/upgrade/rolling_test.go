package upgrade_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const newest = clustertest.NewestStoreVersion

// tooOld checks that a node with an outdated binary exits with the reason and a remedy.
func tooOld(t *testing.T, n *harness.Node) {
	t.Helper()
	code, out := n.Wait(t), n.Output()
	remedy := fmt.Sprintf("supports only up to version %d: upgrade the node to the cluster's release", newest)
	if code != 5 || !strings.Contains(out, "The cluster requires store version") || !strings.Contains(out, remedy) {
		t.Errorf("%s of an earlier release ended with %d:\n%s", n.Name, code, out)
	}
	if strings.Contains(out, `"msg":"ready"`) {
		t.Errorf("%s was ready before it ended:\n%s", n.Name, out)
	}
}

// TestRolling_StoreVersion checks that the store version rises when every member supports the new one and an operator makes the
// upgrade final, and not before. From then on a binary without support must be refused in every case: if its node was down during the rise, if
// it joins, if it starts alone from existing data, and if it is to create a cluster from that data or a backup.
//
// Requirements: N5.
func TestRolling_StoreVersion(t *testing.T) {
	form.RequireLong(t) // too slow for CI
	t.Parallel()
	const higher = newest + 1
	old, next := suite.Binary(t), clustertest.Stamped(t, "1.99.0", higher)
	c := harness.NewCluster(t, old, &starter, 3)
	clustertest.AwaitStoreVersions(t, c, 0, newest, newest, newest, newest)
	for _, n := range c.Nodes[1:] {
		n.Stop(t)
		clustertest.StartWith(t, c, n, next)
	}
	clustertest.AwaitStoreVersions(t, c, 0, newest, higher, higher, newest)
	finalize := append([]string{next, "cluster", "finalize"}, clustertest.AdminFlags(t, c, 1)...)
	if out := harness.Command(t, bound, t.TempDir(), nil, finalize...); out.Code != 5 || !strings.Contains(out.Stderr, "don't support it: "+c.Nodes[0].Name+". Upgrade or remove") {
		t.Errorf("finalised while a member is behind: %d\n%s", out.Code, out.Stderr)
	}

	away := c.Nodes[2]
	away.Stop(t)
	c.Nodes[0].Stop(t)
	c.Nodes[0].Binary = next
	c.Nodes[0].Launch(t)
	c.Nodes[0].AwaitReady(t)
	clustertest.AwaitStoreVersions(t, c, 1, higher, higher, higher, newest)
	if out := harness.Command(t, bound, t.TempDir(), nil, finalize...); out.Code != 0 {
		t.Fatalf("the upgrade is not made final: %d\n%s", out.Code, out.Stderr)
	}
	clustertest.AwaitStoreVersions(t, c, 1, higher, higher, higher, higher)

	away.Binary = old // its own replica doesn't know the new version yet
	away.Launch(t)
	tooOld(t, away)
	clustertest.StartWith(t, c, away, next)
	clustertest.AwaitStoreVersions(t, c, 2, higher, higher, higher, higher)

	joiner := c.Restored(t, "stk_n4")
	joiner.Launch(t)
	tooOld(t, joiner)
	if got := c.Describe(t, 0).At("cluster.members"); len(got.([]any)) != 3 {
		t.Errorf("the members are %v", got)
	}

	backup := filepath.Join(t.TempDir(), "acme.backup")
	agentos(t, append([]string{"backup", "--out", backup}, clustertest.AdminFlags(t, c, 0)...)...)
	for _, n := range c.Nodes[:3] {
		n.Stop(t)
	}
	first := c.Nodes[0]
	seal := filepath.Join(first.DataDir, "trust", "seal.key")
	refusal := fmt.Sprintf("requires store version %d", higher)
	for _, args := range [][]string{
		{"cluster", "recover", "--data-dir", first.DataDir, "--yes-really"},
		{"restore", "--from", backup, "--data-dir", filepath.Join(t.TempDir(), "data"), "--seal-key-file", seal},
	} {
		if out := harness.Command(t, bound, t.TempDir(), nil, append([]string{old}, args...)...); out.Code != 5 || !strings.Contains(out.Stderr, refusal) {
			t.Errorf("%v ended with %d:\n%s", args, out.Code, out.Stderr)
		}
	}
	first.Binary = old
	first.Launch(t)
	tooOld(t, first)
	c.Nodes = c.Nodes[:3]
	for _, n := range c.Nodes {
		n.Binary = next
		n.Launch(t)
	}
	c.AwaitVoters(t, 3)
	c.Equal(t)
}
