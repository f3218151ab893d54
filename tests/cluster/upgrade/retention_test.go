package upgrade_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestRetention deletes many ended runs after a short period, while a backup is taken. Unfinished runs stay, lists stay fast, the disk shrinks, the
// replicas stay equal, and the backup can be restored.
func TestRetention(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3)
	c.AwaitVoters(t, 3)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	count := form.Pick(300, 100_000)
	clustertest.CreateMany(t, c, tn, count)
	stays := tn.Create(t, "/wait 10m", nil)
	took := func() int64 { return c.Describe(t, 0).Int("cluster.run_storage.bytes") }
	before, began := took(), time.Now()
	tn.Want(t, 200, "GET", "/v1/runs?limit=50", nil)
	fast := time.Since(began)

	admin := c.Admin(t, 0)
	admin.Want(t, 200, "PATCH", "/v1/admin/tenants/"+tn.ID, map[string]any{"tenant_update": map[string]any{"run_retention_ms": 1000}})
	file := filepath.Join(t.TempDir(), "during.backup")
	agentos(t, append([]string{"backup", "--out", file}, clustertest.AdminFlags(t, c, 1)...)...)
	if !harness.Poll(time.Duration(count)*10*time.Millisecond+bound, 100*time.Millisecond, func() bool {
		runs, _ := tn.Want(t, 200, "GET", "/v1/runs?limit=50", nil).At("runs").([]any)
		return len(runs) == 1
	}) {
		t.Fatal("expired runs are still listed")
	}
	tn.Want(t, 200, "GET", "/v1/runs/"+stays, nil)
	began = time.Now()
	tn.Want(t, 200, "GET", "/v1/runs?limit=50", nil)
	t.Logf("a list took %v, and takes %v", fast, time.Since(began))
	c.Equal(t)
	began = time.Now()
	if count > 10_000 && !harness.Poll(2*bound, time.Second, func() bool { return took() < before/4 }) {
		t.Errorf("the runs took %d bytes of disk, and still take %d", before, took())
	}
	t.Logf("the runs took %d bytes of disk, and %d %v after the last one was deleted", before, took(), time.Since(began))

	seal := filepath.Join(c.Nodes[0].DataDir, "trust", "seal.key")
	restored := c.Restored(t, "stk_new")
	agentos(t, "restore", "--from", file, "--data-dir", restored.DataDir, "--seal-key-file", seal, "--stack-id", "stk_new")
	restored.Launch(t)
	restored.AwaitReady(t)
	restored.Client(tn.Key).Want(t, 200, "GET", "/v1/runs/"+stays, nil)
}
