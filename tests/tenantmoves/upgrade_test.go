package tenantmoves_test

import (
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// Loads and imports write value by value until the cluster has batches: at a node of the previous
// release, and at an upgraded one until the upgrade is final.
func TestBatches_Upgrade(t *testing.T) {
	t.Parallel()
	cluster := harness.NewCluster(t, harness.ReleasedBinary(t, harness.LatestRelease), &starter, 1)
	node := cluster.Nodes[0]
	values := handmade(t, map[string]string{"memory.jsonl": passages(5)})

	check := func(stage, wantAction string) {
		n := siteOf(t, suite.Binary(t), cluster).newTenant(t)
		n.load(t, map[string]string{"a.md": "## One\n\nFirst.\n\n## Two\n\nSecond.\n", "b.md": "Third."})
		wantEqual(t, stage+": the loaded passages", countValues(t, n.Client, "kb"), 3)
		n.run(t, 0, "memory", "unload", "kb", "--yes-really")
		wantEqual(t, stage+": the passages after unloading", countValues(t, n.Client, "kb"), 0)

		n.importFrom(t, values, 0, "--only", "memory").says("memory 5 0 0 0 0")
		wantEqual(t, stage+": the imported values", countValues(t, n.Client, "manual"), 5)

		records := n.Want(t, 200, "GET", "/v1/admin/audit?action=memory.", nil)
		wantEqual(t, stage+": the first audited action", records.Str("records.0.action"), wantAction)
		wantEqual(t, stage+": there are over three records", records.At("records.3") != nil, wantAction == "memory.put")
	}

	check("before the upgrade", "memory.put")

	node.Stop(t)
	node.Binary = suite.Binary(t)
	node.Launch(t)
	node.AwaitReady(t)
	check("during the upgrade", "memory.put")

	cluster.Admin(t, 0).Want(t, 200, "POST", "/v1/admin/cluster:finalize", nil)
	check("after the upgrade", "memory.batch")
}
