package backup_test

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tenancy"
)

// TestTargets_Deleted deletes a tenant after the last backup. The list beside the backups says so at once, for backups of this cluster. Those of a cluster
// with the same seal key are told apart, and those of somebody else who uses the same directory have nothing to do with it.
//
// Requirements: N7, T8.
func TestTargets_Deleted(t *testing.T) {
	dir := t.TempDir()
	ours := noted(t, `{"cluster_id":"clu_a","seal_key":"one"}`)
	synctest.Test(t, func(t *testing.T) {
		reg := storage.NewRegistry()
		commands := backup.Define(reg)
		remove := storage.Define(reg, "test.remove", func(tx storage.Tx, tenantID string) (struct{}, error) {
			tx.Set(tenancy.DeletionKeys+tenantID, []byte(`{"tenant_id":"`+tenantID+`","status":"ending_runs","requested_at":"2026-11-25T08:00:00Z"}`))
			return struct{}{}, nil
		})
		store := mem.New(mem.Options{Registry: reg})
		targets := backup.New(backup.Options{Store: store, Commands: commands, ClusterID: "clu_a", FirstSealKey: func() string { return "one" }, StackID: "stk_a", Backup: func(context.Context, backup.Request) (*replica.Backup, error) {
			return &replica.Backup{ReadCloser: io.NopCloser(bytes.NewReader(ours)), Size: int64(len(ours))}, nil
		}})
		store.Start()
		defer store.Close()
		defer targets.Close()
		if _, _, _, err := targets.Put(t.Context(), operator, backup.Target{Name: "nightly", Directory: dir}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if got, _ := deletedFor(t, dir); len(got) != 0 {
			t.Errorf("nothing was deleted, and the list has %+v", got)
		}
		for _, tenantID := range []string{"tnt_one", "tnt_two"} {
			if _, _, err := remove.Do(t.Context(), store, "", tenantID); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			synctest.Wait()
			if got, _ := deletedFor(t, dir); len(got) == 0 || got[len(got)-1].TenantID != tenantID {
				t.Errorf("%s was deleted, and the list has %+v", tenantID, got)
			}
		}
	})
	for name, c := range map[string]struct {
		note            string
		here, elsewhere int
	}{
		"this cluster":        {`{"cluster_id":"clu_a"}`, 2, 0},
		"its predecessor":     {`{"cluster_id":"clu_old","seal_key":"one"}`, 0, 2},
		"somebody else":       {`{"cluster_id":"clu_b","seal_key":"two"}`, 0, 0},
		"somebody without it": {`{"cluster_id":"clu_b"}`, 0, 0},
	} {
		file := filepath.Join(dir, "agentos-clu_x-y-20261125T080000Z.backup")
		if err := os.WriteFile(file, noted(t, c.note), 0o600); err != nil {
			t.Fatal(err)
		}
		if here, elsewhere := deletedFor(t, file); len(here) != c.here || len(elsewhere) != c.elsewhere {
			t.Errorf("a backup of %s: %+v, elsewhere %v", name, here, elsewhere)
		}
	}
	for _, damaged := range []string{"{", "", "{}", "null", `{"cluster_id":"clu_b","tenant_deletions":[]}`, `{"cluster_id":"clu_a","tenant_deletions":[{}]}`} {
		if err := os.WriteFile(filepath.Join(dir, "agentos-clu_a-deleted-tenants.json"), []byte(damaged), 0o600); err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(dir, "agentos-clu_x-y-20261125T080000Z.backup")
		if err := os.WriteFile(file, ours, 0o600); err != nil {
			t.Fatal(err)
		}
		b, err := backup.Open(t.Context(), backup.Source{Path: file})
		if err != nil || b.ListErr == nil {
			t.Fatalf("a damaged list isn't noticed: %q, %v", damaged, err)
		}
		_ = b.Close()
	}
}

// deletedFor returns what the lists beside a backup say.
func deletedFor(t *testing.T, path string) (here []tenancy.Deletion, elsewhere []string) {
	t.Helper()
	b, err := backup.Open(t.Context(), backup.Source{Path: path})
	if err != nil {
		t.Fatal(err)
	}
	if b.ListErr != nil {
		t.Error(b.ListErr)
	}
	if err := b.Close(); err != nil {
		t.Error(err)
	}
	return b.Deleted, b.DeletedElsewhere
}
