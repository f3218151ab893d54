package tenancy_test

import (
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/feature"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// A member of the previous release would give a viewer's key no rights, so the key waits for the upgrade's end.
func TestDirectory_ViewerNeedsFinalUpgrade(t *testing.T) {
	h := newWorld(t)
	viewer := tenancy.KeyCreate{PrincipalID: "usr_sam", Roles: []tenancy.Role{tenancy.RolePlatformViewer}}

	h.ok(h.run(func(tx storage.Tx) error { return jsonkv.Set(tx, feature.VersionKey, feature.Floor) }))
	if _, _, _, err := h.dir.IssueKey(h.ctx, h.admin, "tnt_a", viewer); !fault.Is(err, fault.UnsupportedCapability) {
		t.Errorf("got %v, want a refusal until the upgrade is final", err)
	}
	h.key(h.admin, "tnt_a", tenancy.KeyCreate{Roles: []tenancy.Role{tenancy.RolePlatformAdmin}})

	h.ok(h.run(func(tx storage.Tx) error { return jsonkv.Set(tx, feature.VersionKey, int(feature.Viewers)) }))
	h.key(h.admin, "tnt_a", viewer)
}
