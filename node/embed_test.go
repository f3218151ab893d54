package node

import (
	"encoding/json"
	"path/filepath"
	"testing"
	"time"

	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/tenancy"
)

// A ruleset that has been deleted since still counts as a change of what the embedding model gets.
func TestConnectedEmbedder_RulesChangedAt(t *testing.T) {
	t.Parallel()
	n := mustNode(t, Options{DataDir: filepath.Join(t.TempDir(), "data"), Init: true, StackID: "stk_test", DrainTimeout: time.Second})
	setDefault := func(policyID string) *tenancy.Tenant {
		var update tenancy.TenantUpdate
		if err := json.Unmarshal([]byte(`{"default_policy_id":"`+policyID+`"}`), &update); err != nil {
			t.Fatal(err)
		}
		tenant, _, err := n.w.directory.UpdateTenant(t.Context(), seeder(), DefaultTenantID, update)
		if err != nil {
			t.Fatal(err)
		}
		return tenant
	}

	if _, _, _, err := n.w.rulesets.Put(t.Context(), seeder(), policy.Definition{Ruleset: policy.Ruleset{ID: "pol_open"}}); err != nil {
		t.Fatal(err)
	}
	setDefault("pol_open")
	changed := setDefault(policy.DefaultID).UpdatedAt
	if _, err := n.w.rulesets.Delete(t.Context(), seeder(), "pol_open"); err != nil {
		t.Fatal(err)
	}

	e := connectedEmbedder{tenants: n.w.directory, rulesets: n.w.rulesets}
	if got, err := e.RulesChangedAt(t.Context(), DefaultTenantID); err != nil || got.Before(changed) {
		t.Errorf("got %v (%v), want %v", got, err, changed)
	}
}
