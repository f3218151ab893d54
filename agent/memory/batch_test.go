package memory_test

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// An erasure finds a buyer's namespaces in the audit log, so a batch's record must name its namespace.
func TestBatch_WrittenBy(t *testing.T) {
	w := newWorld(t, nil, 1<<20)
	write := func(principalID, namespace string) {
		by := tenancy.Actor{Auth: &tenancy.Auth{TenantID: "tnt_a", Principal: tenancy.Principal{ID: principalID}}}
		changes := []memory.Change{{Key: "a", Value: json.RawMessage(`1`)}, {Key: "b", Value: json.RawMessage(`2`)}}
		if _, _, err := w.memory.Batch(t.Context(), by, namespace, changes); err != nil {
			t.Fatal(err)
		}
	}
	write("usr_ann@buyer.example", "of-the-buyer")
	write("usr_ann@other.example", "of-another")
	write("usr_ann", "of-the-tenant")

	var found []string
	err := w.store.View(t.Context(), storage.Read{}, func(r storage.Snapshot) error {
		return r.Scan(storage.Prefix("tenant/tnt_a/audit/"), func(_ string, record []byte) bool {
			if namespace := memory.WrittenBy(record, "buyer.example"); namespace != "" {
				found = append(found, namespace)
			}
			return true
		})
	})
	if want := []string{"of-the-buyer"}; err != nil || !slices.Equal(found, want) {
		t.Errorf("got %v and the error %v, want %v", found, err, want)
	}
}
