package registry_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/tenancy"
)

// upgrade reads how far the members have been upgraded.
func (f *fixture) upgrade() (u registry.Upgrade) {
	f.t.Helper()
	if err := f.store.View(f.t.Context(), storage.Read{}, func(s storage.Snapshot) (err error) {
		u, err = registry.GetUpgrade(s)
		return err
	}); err != nil {
		f.t.Fatal(err)
	}
	return u
}

// requires returns what refuses a feature that needs a store version.
func (f *fixture) requires(version int) error {
	f.t.Helper()
	return f.store.View(f.t.Context(), storage.Read{}, func(s storage.Snapshot) error { return feature.Feature(version).Require(s) })
}

// runs stores a member whose binary supports store versions up to version.
func (f *fixture) runs(stackID string, version int, region string) {
	f.t.Helper()
	m := registry.Member{StackID: stackID, ServerID: stackID + ".1", ClusterAddr: "a:1", Region: region, StoreVersion: version}
	if _, _, err := f.cmd.Update.Do(f.t.Context(), f.store, "", m); err != nil {
		f.t.Fatal(err)
	}
}

// TestRequireStoreVersion checks that a feature is refused until the store version that it needs is in use, with a message that says
// what to do next.
func TestRequireStoreVersion(t *testing.T) {
	f := setup(t)
	f.token(2, time.Hour)
	for _, name := range []string{"stk_a", "stk_b"} {
		if err := f.join(name, name+".1", "h", "k"+name); err != nil {
			t.Fatal(err)
		}
	}
	f.runs("stk_a", 2, "")
	err := f.requires(2)
	if !fault.Is(err, fault.UnsupportedCapability) || !strings.Contains(err.Error(), "stk_b") || strings.Contains(err.Error(), "stk_a") {
		t.Errorf("while stk_b is behind: %v", err)
	}
	f.runs("stk_b", 2, "")
	if err = f.requires(2); !fault.Is(err, fault.UnsupportedCapability) || !strings.Contains(err.Error(), "agentos cluster finalize") || strings.Contains(err.Error(), "stk_") {
		t.Errorf("when all members support it: %v", err)
	}
	if _, _, err := f.cmd.RaiseVersion.Do(t.Context(), f.store, "", tenancy.By{}); err != nil {
		t.Fatal(err)
	}
	if err := f.requires(2); err != nil {
		t.Errorf("with the version in use: %v", err)
	}
}

// TestGetUpgrade checks that the time since which all members support a higher version counts from the last one that came to
// support it or was removed, and that neither other changes of a member nor new members restart it.
func TestGetUpgrade(t *testing.T) {
	f := setup(t)
	f.token(4, 24*time.Hour)
	for _, name := range []string{"stk_a", "stk_b", "stk_c"} {
		if err := f.join(name, name+".1", "h", "k"+name); err != nil {
			t.Fatal(err)
		}
	}
	step := func() time.Time { f.now = f.now.Add(time.Hour); return f.now }
	step()
	f.runs("stk_a", 2, "")
	step()
	f.runs("stk_b", 2, "")
	if u := f.upgrade(); u.InUse != 1 || u.Supported != 1 || u.Highest != 2 || !slices.Equal(u.Behind, []string{"stk_c"}) || !u.Since.IsZero() {
		t.Errorf("while stk_c is behind: %+v", u)
	}
	removed := step()
	if _, _, err := f.cmd.SetState.Do(t.Context(), f.store, "", registry.StateChange{StackID: "stk_c", State: registry.Removed}); err != nil {
		t.Fatal(err)
	}
	step()
	f.runs("stk_b", 2, "elsewhere")
	if u := f.upgrade(); u.Supported != 2 || len(u.Behind) > 0 || !u.Since.Equal(removed) {
		t.Errorf("after stk_c was removed at %v: %+v", removed, u)
	}
	step()
	m := registry.Member{StackID: "stk_d", ServerID: "stk_d.1", ClusterAddr: "a:1", StoreVersion: 2}
	if _, _, err := f.cmd.Join.Do(t.Context(), f.store, "", registry.Join{TokenID: "jtk_1", TokenHash: "h", PublicKey: "kd", Member: m}); err != nil {
		t.Fatal(err)
	}
	if u := f.upgrade(); u.Supported != 2 || !u.Since.Equal(removed) {
		t.Errorf("after stk_d joined with the new release: %+v", u)
	}
	f.runs("stk_a", 1, "")
	back := step()
	f.runs("stk_a", 2, "")
	if u := f.upgrade(); !u.Since.Equal(back) {
		t.Errorf("after stk_a went back and was upgraded again at %v: %+v", back, u)
	}
}
