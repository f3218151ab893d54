package quota

import (
	"fmt"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// GrantUsage is the number of a peer's runs that have a slot under one grant, with the limit that
// applies to them. A grant is identified by its peering and the peer's tenant, because several of
// those may act as one tenant here.
type GrantUsage struct {
	Runs int64
	// Limit is the grant's max_concurrent_runs: negative if it has none, and 0 while the grant is
	// withdrawn or its peering isn't active.
	Limit int64

	key    string
	stored bool
}

// ReadGrantUsage reads the usage of the grant under which peerTenantID acts as tenantID.
func ReadGrantUsage(r storage.Reader, tenantID, peeringID, peerTenantID string) (GrantUsage, error) {
	u := GrantUsage{Limit: -1, key: tenancy.TenantKey(tenantID, "quota", "grant", peeringID, peerTenantID)}
	raw, err := r.Get(u.key)
	if err != nil || raw == nil {
		return u, err
	}
	u.stored = true
	if n, err := fmt.Sscan(string(raw), &u.Runs, new(int64), &u.Limit); n == 0 { // releases store no limit
		return u, fmt.Errorf("quota: read %s: %w", u.key, err)
	}
	return u, nil
}

// GrantLimit returns a grant's max_concurrent_runs, which may be nil, as a GrantUsage.Limit.
func GrantLimit(maxRuns *int64) int64 {
	if maxRuns == nil {
		return -1
	}
	return *maxRuns
}

// Save stores the usage, with the time that release 1402a29 expects.
func (u *GrantUsage) Save(tx storage.Tx) {
	tx.Set(u.key, fmt.Appendf(nil, "%d %d %d", max(u.Runs, 0), tx.Now().UnixMilli(), u.Limit))
}

// LimitGrant applies a changed limit to the runs that exist under a grant, if it ever had any.
func LimitGrant(tx storage.Tx, tenantID, peeringID, peerTenantID string, limit int64) error {
	u, err := ReadGrantUsage(tx, tenantID, peeringID, peerTenantID)
	if err == nil && u.stored {
		u.Limit = limit
		u.Save(tx)
	}
	return err
}
