package postgres_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/postgres"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tests/harness"
)

// One tenant's turn finds that the table is gone. The next tenant must not continue at its former
// position, or its earlier records are never copied again.
func TestSink_droppedAuditTable(t *testing.T) {
	t.Parallel()
	p := harness.StartPostgres(t)
	urlFile := filepath.Join(t.TempDir(), "url")
	if err := os.WriteFile(urlFile, fmt.Appendf(nil, "postgres://agentos@127.0.0.1:%d/postgres", p.Port), 0o600); err != nil {
		t.Fatal(err)
	}

	reg := storage.NewRegistry()
	audit := storage.Define(reg, "test.audit", func(tx storage.Tx, tenantIDs []string) (none struct{}, err error) {
		for _, tenantID := range tenantIDs {
			by := tenancy.By{TenantID: tenantID, Principal: tenancy.NodePrincipal}
			if err := by.Audit(tx, "run.create", "run/run_a", nil); err != nil {
				return none, err
			}
		}
		return none, nil
	})
	store := mem.New(mem.Options{Registry: reg})
	defer store.Close()

	s := postgres.New(postgres.Options{
		URLFile: urlFile, ClusterID: "clu_a", Store: store,
		Tenants: func(_ context.Context, visit func(string) error) error {
			if err := visit("tnt_a"); err != nil {
				return err
			}
			return visit("tnt_b")
		},
	})
	store.Start()

	copyRecord := func(sequence uint64) {
		if _, _, err := audit.Do(t.Context(), store, "", []string{"tnt_a", "tnt_b"}); err != nil {
			t.Fatal(err)
		}

		deadline := time.After(time.Minute)
		for s.AwaitsAudit("tnt_b", sequence) {
			select {
			case <-time.After(20 * time.Millisecond):
			case <-deadline:
				t.Fatalf("got the position %d, want %d", s.Copied("tnt_b"), sequence)
			}
		}
	}

	copyRecord(1)
	p.Query(t, "DROP TABLE agentos.audit")
	copyRecord(2)

	if got := p.Query(t, "SELECT count(*) FROM agentos.audit WHERE tenant_id = 'tnt_b'"); got != "2" {
		t.Errorf("got %s records of the second tenant, want 2", got)
	}
}
