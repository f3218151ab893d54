//go:build simulation

package lifecycle_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

func (a *aged) storedKeys() map[string]bool {
	keys := map[string]bool{}
	a.read(func(r storage.Snapshot) error {
		return r.Scan(storage.Range{}, func(key string, _ []byte) bool {
			keys[strings.Clone(key)] = true
			return true
		})
	})
	return keys
}

func (a *aged) scrubScope(tenantID string) (scope []storage.Range) {
	a.read(func(r storage.Snapshot) error {
		key := tenancy.DeletionKeys + tenantID
		value, err := r.Get(key)
		if err == nil {
			scope, err = node.ScrubScope(r, key, value)
		}
		return err
	})
	return scope
}

// Each key that a deletion removes must be among those that are compacted afterwards, or its value
// would stay in the store's files and in backups. Other tenants' runs must not be among them.
func TestAgeing_ScrubScope(t *testing.T) {
	inAged(t, func(a *aged) {
		customerIDs, _ := a.leavingCustomers(3)
		a.run(a.admin, plainAgent, "/say done")

		for _, tenantID := range []string{customerIDs[0], busyTenantID} {
			before := a.storedKeys()
			a.disable(tenantID)
			a.remove(tenantID, false)
			a.wait(eventWindow)

			after, scope := a.storedKeys(), a.scrubScope(tenantID)
			inScope := func(key string) bool {
				return slices.ContainsFunc(scope, func(r storage.Range) bool {
					below := r.To == "" || key < r.To
					return r.From <= key && below
				})
			}
			for key := range before {
				if !after[key] && !inScope(key) {
					a.t.Errorf("deleting %s: got %s removed outside of %+v", tenantID, key, scope)
				}
			}
			if others := tenancy.TenantKey(customerIDs[1], "runs", "run_1"); inScope(others) || len(after) >= len(before) {
				a.t.Errorf("deleting %s: got the scope %+v and %d of %d keys, want less of both", tenantID, scope, len(after), len(before))
			}
		}

		a.remove(customerIDs[0], true)
		if scope := a.scrubScope(customerIDs[0]); scope != nil {
			a.t.Errorf("an erasure: got the scope %+v, want all keys", scope)
		}
	})
}
