package registry

import (
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// StoreVersion is the highest store version that this code supports, that is, all layouts that it reads and writes and all
// commands that it evaluates. A change that adds one that earlier code can't read must increment it, and must not use the new
// layout or command until the cluster's version has reached the new value (see package feature): until then, a
// member of an earlier release may have to read it.
const StoreVersion = 10

// firstVersion is the version of the layouts from before versions existed, and therefore the version of a member or a store that
// doesn't name one.
const firstVersion = 1

// storeVersion returns the highest store version that the member's binary supports.
func (m *Member) storeVersion() int { return max(m.StoreVersion, firstVersion) }

// raiseVersion raises the cluster's version to the lowest version of its members, as reported by themselves, and returns the version
// that is then in force. The version never decreases, because newer data may already be anywhere in the store.
func raiseVersion(tx storage.Tx, by tenancy.By) (int, error) {
	u, err := GetUpgrade(tx)
	if err != nil || u.Supported == u.InUse {
		return u.InUse, err
	}
	return u.Supported, putAudited(tx, versionKey, u.Supported, by, "cluster.store_version", "cluster", map[string]any{"from": u.InUse, "to": u.Supported})
}

// CheckStoreVersion returns fault.UnsupportedCapability if the cluster's version is higher than own, the highest version that the
// binary of node stackID supports.
func CheckStoreVersion(stackID string, cluster, own int) error {
	if own >= cluster {
		return nil
	}
	return fault.New(fault.UnsupportedCapability, "The store of this cluster is at version %d, and the binary of %s reads it up to version %d: use the release that the other members run, or a later one.",
		cluster, stackID, own).With("store_version", cluster).With("binary_store_version", own)
}
