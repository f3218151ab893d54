package cluster_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/harness"
)

// TestDeleteTenant exports and deletes a tenant that has something of everything. Its key and its id are worth nothing afterwards, and a backup that was
// made before doesn't bring it back.
//
// Requirements: T8.
func TestDeleteTenant(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1)
	root := c.Admin(t, 0)
	tn, stays := harness.NewTenant(t, root, nil), harness.NewTenant(t, root, nil)
	kept := stays.Create(t, "/say stays", nil)
	stays.Journal(t, kept)
	fill(t, tn)
	dir := t.TempDir()
	admin := clustertest.AdminFlags(t, c, 0)
	cli := func(args ...string) string { t.Helper(); return agentos(t, append(args, admin...)...) }
	before := filepath.Join(dir, "before.backup")
	cli("backup", "--out", before)
	files := filepath.Join(dir, "export")
	cli("tenants", "export", tn.ID, "--out", files)
	agentos(t, "audit", "verify", "--file", filepath.Join(files, "audit.jsonl"))
	for file, want := range map[string]string{"agents": tn.Agent, "runs": `"completed"`, "events": "agentos.run.completed", "usage": "echo", "audit-head": "hash"} {
		if text, err := os.ReadFile(filepath.Join(files, file+".jsonl")); err != nil || !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %s: %.300s (%v)", file, want, text, err)
		}
	}

	cli("audit", "retention", "--tenant", tn.ID, "--keep", "720h")
	cli("tenants", "disable", tn.ID)
	cli("tenants", "delete", tn.ID, "--yes-really")
	var list string
	if !harness.Poll(2*bound, 500*time.Millisecond, func() bool {
		list = cli("tenants", "deletions", "--all", "--output", "json")
		return strings.Contains(list, `"deleted"`)
	}) {
		t.Fatalf("the tenant isn't deleted: %s", list)
	}
	root.Want(t, 404, "GET", "/v1/admin/tenants/"+tn.ID, nil)
	if a := tn.Do(t, "GET", "/v1/runs", nil); a.Status != 401 {
		t.Errorf("its key: %d", a.Status)
	}
	root.Want(t, 409, "POST", "/v1/admin/tenants", map[string]any{"tenant_create": map[string]any{"tenant_id": tn.ID, "name": "again"}})
	deletions := filepath.Join(dir, "deletions.json")
	if err := os.WriteFile(deletions, []byte(list), 0o600); err != nil {
		t.Fatal(err)
	}
	seal := filepath.Join(c.Nodes[0].DataDir, "trust", "seal.key")
	c.Nodes[0].Kill(t)
	restored := c.Restored(t, "stk_new")
	agentos(t, "restore", "--from", before, "--deletions", deletions, "--data-dir", restored.DataDir, "--seal-key-file", seal, "--stack-id", "stk_new")
	restored.Launch(t)
	restored.AwaitReady(t)
	if a := restored.Client(tn.Key).Do(t, "GET", "/v1/runs", nil); a.Status != 401 && a.Status != 403 {
		t.Errorf("the deleted tenant's key works after a restore: %d", a.Status)
	}
	if !harness.Poll(bound, 200*time.Millisecond, func() bool {
		return restored.Client(root.Key).Do(t, "GET", "/v1/admin/tenants/"+tn.ID, nil).Status == 404
	}) {
		t.Error("an older backup brings the tenant back")
	}
	restored.Client(stays.Key).Want(t, 200, "GET", "/v1/runs/"+kept, nil)
}

// fill gives a tenant something of everything.
func fill(t *testing.T, tn *harness.Tenant) {
	t.Helper()
	type object = map[string]any
	tn.Journal(t, tn.Create(t, "/say done", nil, "Idempotency-Key", "one"))
	tn.Create(t, "/wait 10m", nil)
	tn.Create(t, `/call tool.echo {"a":1}`, object{"tooling": object{"require_approval": []string{"tool.echo"}}})
	tn.Want(t, 201, "POST", "/v1/files?name=notes.txt", "Two notes.", "Content-Type", "text/plain")
	tn.Want(t, 201, "PUT", "/v1/memory/notes/one", object{"value": "a note"})
	tn.PutBudget(t, "users", "user", "", 100)
	tn.Want(t, 201, "PUT", "/v1/webhooks/whk_one", object{"webhook": object{"url": "https://127.0.0.1:1/hook"}})
	tn.Want(t, 201, "PUT", "/v1/schedules/sch_one", object{"schedule": object{
		"run_request": object{"agent_id": tn.Agent, "input": object{"type": "text", "text": "x"}}, "cron": "0 8 * * *", "timezone": "UTC",
	}})
	tn.Want(t, 200, "PATCH", "/v1/admin/tenants/"+tn.ID, object{"tenant_update": object{"run_retention_ms": 3_600_000}})
	key := tn.Want(t, 201, "POST", "/v1/admin/tenants/"+tn.ID+"/keys", object{"principal_id": "svc_a"}, "Idempotency-Key", "two")
	tn.Want(t, 200, "POST", "/v1/admin/tenants/"+tn.ID+"/keys/"+key.Str("key.key_id")+":rotate", object{"overlap_seconds": 3600})
}
