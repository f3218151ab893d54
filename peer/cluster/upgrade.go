package cluster

import (
	"context"
	"time"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// UpgradeDescription says whether the members can return to an earlier release, and what an upgrade is waiting for.
type UpgradeDescription struct {
	// Final means that the store is at the highest version that any member supports, so no earlier release can read it.
	Final bool `json:"final"`
	// StoreVersion is the highest store version that any member supports.
	StoreVersion int `json:"store_version"`
	// Behind are the members that don't support StoreVersion, whether they respond or not.
	Behind []string `json:"behind"`
	// ReversibleUntil is when the store's version rises by itself; nil if it won't, because it is final or members are behind.
	ReversibleUntil *time.Time `json:"reversible_until"`
}

// describeUpgrade returns what an operator needs to know about u.
func (m *Membership) describeUpgrade(u registry.Upgrade) UpgradeDescription {
	d := UpgradeDescription{Final: u.InUse == u.Highest, StoreVersion: u.Highest, Behind: append([]string{}, u.Behind...)}
	if u.Supported > u.InUse {
		at := u.Since.Add(m.o.FinalizeAfter).UTC()
		d.ReversibleUntil = &at
	}
	return d
}

// Finalize raises the store's version to the highest that the members support, after which none can return to its earlier release.
// It returns fault.UnsupportedCapability, with their names, if some members don't support it yet. If the version is in use already,
// nothing changes. It returns when Describe shows the version.
func (m *Membership) Finalize(ctx context.Context, by tenancy.Actor) (replayed bool, index uint64, err error) {
	f := registry.Finalization{ID: id.New(id.Command), By: by.ForPlatform(), Request: registry.NewRequest(by)}
	done, index, err := m.o.Commands.Finalize.Do(ctx, m.o.Store, id.New(id.Command), f)
	if registry.OutdatedLeader(err) {
		if u := m.o.Members.Upgrade(); len(u.Behind) > 0 {
			err = u.Refusal()
		}
	}
	if err != nil {
		return false, 0, err
	}
	return done.ID != f.ID, index, m.o.Members.Refresh(ctx, storage.Read{Consistency: storage.Stale, MinIndex: index})
}
