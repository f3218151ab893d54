package registry

import (
	"math"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/tenancy"
)

// Upgrade is what the members' binaries support, compared with the store version in use. As long as the version in use is lower
// than what a member supports, that member can return to its earlier release.
type Upgrade struct {
	// InUse is the cluster's store version.
	InUse int
	// Supported is the highest version that all members support, and Highest the highest that any of them supports.
	Supported, Highest int
	// Behind are the stack ids of the members that support less than Highest, whether they respond or not.
	Behind []string
	// Since is when the last member came to support Supported, or the last one that didn't was removed. It is the zero time if
	// Supported is in use.
	Since time.Time
}

// Finalization is an operator's request to raise the store's version, after which no member can return to its earlier release.
type Finalization struct {
	ID      string     `json:"id"`
	By      tenancy.By `json:"by"`
	Request Request    `json:"asked"`
}

// Finalized is the answer to a Finalization. ID differs from the requested one if the same request had already been applied.
type Finalized struct {
	ID string `json:"id"`
}

// finalize raises the cluster's version to the highest that any member supports. It refuses if one of them doesn't support it, so that
// an operator who is in the middle of an upgrade keeps the way back.
func (m migrations) finalize(tx storage.Tx, f Finalization) (done Finalized, err error) {
	done.ID, err = f.Request.once(tx, f.ID, func() error {
		u, err := GetUpgrade(tx)
		if err != nil {
			return err
		}
		if len(u.Behind) > 0 {
			return u.refusal()
		}
		_, err = m.raiseVersion(tx, f.By)
		return err
	})
	return done, err
}

// refusal returns the error that says why the upgrade can't become final: some members are behind.
func (u Upgrade) refusal() error {
	return fault.New(fault.UnsupportedCapability,
		"The upgrade to store version %d can't be finalised because these members don't support it: %s. Upgrade or remove "+
			"them first.",
		u.Highest, fault.Enumerate(u.Behind)).With("store_version", u.InUse).With("required_store_version", u.Highest).With("behind", u.Behind)
}

// GetUpgrade compares the members' binaries with the store version in use.
func GetUpgrade(r storage.Reader) (Upgrade, error) {
	now, err := feature.StoreVersion(r)
	if err != nil {
		return Upgrade{}, err
	}
	members, err := Members(r)
	if err != nil {
		return Upgrade{}, err
	}
	return compare(members, now), nil
}

// compare returns how far members, of a cluster whose store version is inUse, have been upgraded.
func compare(members []Member, inUse int) Upgrade {
	lowest, highest := math.MaxInt, inUse
	for i := range members {
		if v := members[i].storeVersion(); members[i].State != Removed {
			lowest, highest = min(lowest, v), max(highest, v)
		}
	}
	u := Upgrade{InUse: inUse, Supported: max(inUse, min(lowest, highest)), Highest: highest}
	u.Behind = behind(members, u.Highest)
	if u.Supported == inUse {
		return u
	}
	for i := range members {
		var at time.Time
		switch m := &members[i]; {
		case m.State != Removed:
			at = m.upgradedAt()
		case m.storeVersion() < u.Supported:
			at = m.UpdatedAt // when it was removed
		}
		if at.After(u.Since) {
			u.Since = at
		}
	}
	return u
}

// behind returns the stack ids of the members whose binaries don't support version.
func behind(members []Member, version int) []string {
	var names []string
	for i := range members {
		if m := &members[i]; m.State != Removed && m.storeVersion() < version {
			names = append(names, m.StackID)
		}
	}
	return names
}

// upgradedAt returns when the member's binary came to support its present store version. In a row without
// the field, the time of the last change stands for it.
func (m *Member) upgradedAt() time.Time {
	if m.UpgradedAt.IsZero() {
		return m.UpdatedAt
	}
	return m.UpgradedAt
}

// upgraded returns the UpgradedAt of a row that replaces old.
func (m *Member) upgraded(old Member, now time.Time) time.Time {
	if old.storeVersion() != m.storeVersion() {
		return now
	}
	return old.upgradedAt()
}

// joined returns the UpgradedAt of a member that joins. A new one, for which old is empty, takes the time of the others that support its
// version: otherwise a cluster whose machines are often replaced would never complete an upgrade by itself.
func (m *Member) joined(tx storage.Tx, old Member) (time.Time, error) {
	if old.StackID != "" {
		return m.upgraded(old, tx.Now()), nil
	}
	members, err := Members(tx)
	var last time.Time
	for i := range members {
		if o := &members[i]; o.State != Removed && o.storeVersion() >= m.storeVersion() && o.upgradedAt().After(last) {
			last = o.upgradedAt()
		}
	}
	if last.IsZero() {
		last = tx.Now()
	}
	return last, err
}

// StoreVersion is the highest store version that this code supports, that is, all layouts that it reads and writes and all
// commands that it evaluates. A change that adds one that earlier code can't read must increment it, and must not use the new
// layout or command until the cluster's version has reached the new value (see package feature): until then, a
// member of an earlier release may have to read it.
const StoreVersion = 23

// firstVersion is the version of the layouts from before versions existed, and therefore the version of a member or a store that
// doesn't name one.
const firstVersion = 1

// storeVersion returns the highest store version that the member's binary supports.
func (m *Member) storeVersion() int { return max(m.StoreVersion, firstVersion) }

// A Migration is part of the command that raises the store to its Version. Package
// node/internal/migrate declares all of them in the registry.
type Migration struct {
	Version int
	Apply   func(tx storage.Tx) error
}

// migrations has the commands that apply the migrations which are declared in reg.
type migrations struct{ reg *storage.Registry }

// raiseVersion raises the cluster's version to the lowest version of its members, as reported by themselves, and returns the version
// that is then in force. The version never decreases, because newer data may already be anywhere in the store.
func (m migrations) raiseVersion(tx storage.Tx, by tenancy.By) (int, error) {
	u, err := GetUpgrade(tx)
	if err != nil {
		return 0, err
	}
	return m.raiseTo(tx, u.Supported, by)
}

// raiseToFloor raises the cluster's version to feature.Floor, whatever its members support. That is
// safe because every release stops when it sees a version above its own.
func (m migrations) raiseToFloor(tx storage.Tx, by tenancy.By) (int, error) {
	return m.raiseTo(tx, feature.Floor, by)
}

// raiseTo applies the migrations up to version, and returns the version that is then in force.
func (m migrations) raiseTo(tx storage.Tx, version int, by tenancy.By) (int, error) {
	inUse, err := feature.StoreVersion(tx)
	if err != nil || inUse >= version {
		return inUse, err
	}

	for _, migration := range storage.Declared[Migration](m.reg) {
		if migration.Version <= inUse || migration.Version > version {
			continue
		}
		if err := migration.Apply(tx); err != nil {
			return inUse, err
		}
	}

	details := map[string]any{"from": inUse, "to": version}
	return version, putAudited(tx, versionKey, version, by, "cluster.store_version", "cluster", details)
}

// BelowFloor returns the members whose binaries don't support feature.Floor.
func BelowFloor(members []Member) []Member {
	return slices.DeleteFunc(slices.Clone(members), func(m Member) bool {
		return m.State == Removed || m.storeVersion() >= feature.Floor
	})
}

// CheckStoreVersion returns fault.UnsupportedCapability if the cluster's version is higher than own, the highest version that the
// binary of node stackID supports.
func CheckStoreVersion(stackID string, cluster, own int) error {
	if own >= cluster {
		return nil
	}
	return fault.New(fault.UnsupportedCapability,
		"The cluster requires store version %d, but node %s supports only up to version %d: upgrade the node to the "+
			"cluster's release.",
		cluster, stackID, own).With("store_version", cluster).With("binary_store_version", own)
}
