package upgrade_test

import (
	"context"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const newest = clustertest.NewestStoreVersion

// released returns the binary of the first release.
func released(t *testing.T) string {
	t.Helper()
	return harness.ReleasedBinary(t, harness.FirstRelease)
}

// TestRolling_FirstRelease upgrades a cluster of the first release node by node under load, returns all nodes to that release, upgrades
// them again, and makes the upgrade final. Mixed versions must work together, and no acknowledged run may be lost or fail. Only
// then is the first release refused.
//
// Requirements: N5.
func TestRolling_FirstRelease(t *testing.T) {
	t.Parallel()
	old, current := released(t), suite.Binary(t)
	c := harness.NewCluster(t, old, &starter, 3)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	l := clustertest.NewLoad(c, tn, "rolling", clustertest.Mixed)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { l.Run(ctx, t, 6) })
	for range form.Pick(1, 3) {
		roll(t, c, l, current)
		clustertest.AwaitStoreVersions(t, c, 0, newest, newest, newest, 1)
		roll(t, c, l, old)
		clustertest.AwaitStoreVersions(t, c, 0, 1, 1, 1, 1)
	}
	roll(t, c, l, current)
	agentos(t, append([]string{"cluster", "finalize"}, clustertest.AdminFlags(t, c, 2)...)...)
	clustertest.AwaitStoreVersions(t, c, 0, newest, newest, newest, newest)
	cancel()
	wg.Wait()
	l.Check(t)
	t.Logf("%d runs acknowledged", l.Acks)
	c.Equal(t)

	back := c.Nodes[1]
	back.Stop(t)
	back.Binary = old
	back.Launch(t)
	tooOld(t, back)
	clustertest.StartWith(t, c, back, current)
	c.Equal(t)
}

// roll stops each node in turn and starts it with another binary.
func roll(t *testing.T, c *harness.Cluster, l *clustertest.Load, binary string) {
	t.Helper()
	for i, n := range c.Nodes {
		began := time.Now()
		if code := n.Stop(t); code != 0 {
			t.Errorf("%s ended with %d:\n%s", n.Name, code, n.Output())
		}
		clustertest.StartWith(t, c, n, binary)
		for _, plan := range []string{"demo", "standard"} { // with defaults that the other release may not know
			c.Admin(t, i).Want(t, 201, "POST", "/v1/admin/tenants", map[string]any{"tenant_create": map[string]any{"plan_tier": plan}})
		}
		t.Logf("%s runs %s after %v; longest silence %v", n.Name, filepath.Base(binary),
			time.Since(began).Round(time.Millisecond), l.Gap(began).Round(time.Millisecond))
	}
}

// tooOld checks that a node with an outdated binary exits with the reason and a remedy.
func tooOld(t *testing.T, n *harness.Node) {
	t.Helper()
	code, out := n.Wait(t), n.Output()
	current := strings.Contains(out, "The cluster requires store version") &&
		strings.Contains(out, "supports only up to version 1: upgrade the node to the cluster's release")
	firstRelease := strings.Contains(out, "The store of this cluster is at version") &&
		strings.Contains(out, "reads it up to version 1: use the release that the other members run")
	if code != 5 || !current && !firstRelease {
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
	old, next := clustertest.Stamped(t, "1.01.9", 1), clustertest.Stamped(t, "1.99.0", 2)
	c := harness.NewCluster(t, old, &starter, 3)
	clustertest.AwaitStoreVersions(t, c, 0, 1, 1, 1, 1)
	for _, n := range c.Nodes[1:] {
		n.Stop(t)
		clustertest.StartWith(t, c, n, next)
	}
	clustertest.AwaitStoreVersions(t, c, 0, 1, 2, 2, 1)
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
	clustertest.AwaitStoreVersions(t, c, 1, 2, 2, 2, 1)
	if out := harness.Command(t, bound, t.TempDir(), nil, finalize...); out.Code != 0 {
		t.Fatalf("the upgrade is not made final: %d\n%s", out.Code, out.Stderr)
	}
	clustertest.AwaitStoreVersions(t, c, 1, 2, 2, 2, 2)

	away.Binary = old // its own replica doesn't know the new version yet
	away.Launch(t)
	tooOld(t, away)
	clustertest.StartWith(t, c, away, next)
	clustertest.AwaitStoreVersions(t, c, 2, 2, 2, 2, 2)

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
	for _, args := range [][]string{
		{"cluster", "recover", "--data-dir", first.DataDir, "--yes-really"},
		{"restore", "--from", backup, "--data-dir", filepath.Join(t.TempDir(), "data"), "--seal-key-file", seal},
	} {
		if out := harness.Command(t, bound, t.TempDir(), nil, append([]string{old}, args...)...); out.Code != 5 || !strings.Contains(out.Stderr, "requires store version 2") {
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
