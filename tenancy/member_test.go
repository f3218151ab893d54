package tenancy_test

import (
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// Keys are skipped by their text. That must hide no valid key, whatever its name is, and an expired
// key must cost no decoding.
func TestMemberAgents_ExpiredKeys(t *testing.T) {
	h := newWorld(t)
	now := time.Now()
	add := func(agentID, name string, expiry *time.Time) {
		k := tenancy.Key{
			ID: id.New(id.Key), TenantID: "tnt_b", DisplayName: name, ExpiresAt: expiry,
			Roles: []tenancy.Role{tenancy.RoleTenantMember}, AgentIDs: []string{agentID},
		}
		h.ok(h.run(func(tx storage.Tx) error { return jsonkv.Set(tx, tenancy.TenantKey("tnt_b", "keys", k.ID), k) }))
	}

	const expired = 500
	for range expired {
		add("agt_expired", "", new(now.Add(-time.Second)))
	}
	add("agt_later", "", new(now.Add(time.Second)))
	add("agt_never", `"expires_at":"2001-01-01T00:00:00Z"`, nil)

	h.view(func(r storage.Snapshot) (err error) {
		var got []string
		allocations := testing.AllocsPerRun(1, func() { got, err = tenancy.MemberAgents(r, "tnt_b", now) })

		if want := []string{"agt_later", "agt_never"}; !slices.Equal(got, want) || allocations > expired/2 {
			t.Errorf("got %v with %.0f allocations, want %v with few", got, allocations, want)
		}
		return err
	})
}
