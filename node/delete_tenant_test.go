package node

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tests/form"
)

// TestNode_DeleteTenant: nothing in the whole store names a deleted tenant, but for the list of deletions, the platform's audit log, and answers that are
// kept for a day. A package with a new index of all tenants has to list it for the deletion.
//
// Requirements: T8.
func TestNode_DeleteTenant(t *testing.T) {
	t.Parallel()
	n := mustNode(t, Options{DataDir: filepath.Join(t.TempDir(), "data"), Init: true, StackID: "stk_test", DrainTimeout: time.Second})
	follow(t, n, create(t, n, "hello"))
	create(t, n, "/wait 10m")
	user := seeder()
	user.Idem = &tenancy.Idempotency{Operation: "create", Key: "one"}
	if _, _, _, err := n.w.runs.Service.Create(t.Context(), user, SampleAgentID, run.Request{Input: run.Input{Type: "text", Text: "x"}}, run.Meta{}); err != nil {
		t.Fatal(err)
	}
	naming := func() (keys []string) {
		err := n.w.store.View(t.Context(), readLatest, func(s storage.Snapshot) error {
			return s.Scan(storage.Range{}, func(key string, value []byte) bool {
				if strings.Contains(key, DefaultTenantID) || strings.Contains(string(value), DefaultTenantID) {
					keys = append(keys, strings.Clone(key))
				}
				return true
			})
		})
		if err != nil {
			t.Fatal(err)
		}
		return keys
	}
	if all := naming(); len(all) < 30 {
		t.Fatalf("only %q name the tenant before", all)
	}

	admin := seeder()
	admin.Auth.TenantID, admin.Auth.HomeTenantID = IsolationTenantID, IsolationTenantID
	if _, _, _, err := n.w.directory.SetTenantStatus(t.Context(), admin, DefaultTenantID, tenancy.Disabled); err != nil {
		t.Fatal(err)
	}
	if _, _, err := n.w.directory.DeleteTenant(t.Context(), admin, DefaultTenantID); err != nil {
		t.Fatal(err)
	}
	left := func() []string {
		return slices.DeleteFunc(naming(), func(key string) bool {
			return key == "tenant-deletions/"+DefaultTenantID || strings.HasPrefix(key, "platform/audit/") || strings.HasPrefix(key, "cmd/id/")
		})
	}
	for end := time.Now().Add(time.Minute); ; {
		list, _, _, err := n.w.directory.ListDeletions(t.Context(), readLatest, "", 10)
		if err == nil && len(list) == 1 && list[0].Status == tenancy.DeletionDone {
			break
		}
		if err == nil && len(list) == 1 && !form.Long() && len(left()) == 0 {
			return // the deletion is done only after ten more seconds without late writes
		}
		if err != nil || time.Now().After(end) {
			t.Fatalf("the deletion isn't complete: %+v, %v; left are %q", list, err, left())
		}
		select {
		case <-t.Context().Done():
		case <-time.After(100 * time.Millisecond):
		}
	}
	for _, key := range left() {
		t.Errorf("%s is left", key)
	}
}
