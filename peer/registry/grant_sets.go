package registry

import (
	"slices"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// The set that manages a grant is stored apart from the grant, because the peer is sent the grant, and
// a put of the exports replaces it.
const grantSetPattern = "tenant/{tenant}/grant-sets/{peering}/{partner}"

func (g *Grant) setKey(peeringID string) string {
	return tenancy.TenantKey(g.LocalTenantID, "grant-sets", peeringID, g.TenantID)
}

// ManagedBy returns the set that one of a peering's exports belongs to, or "".
func (g *Grant) ManagedBy(r storage.Reader, peeringID string) (string, error) {
	set, err := r.Get(g.setKey(peeringID))
	return string(set), err
}

// SetManagedBy moves one of a peering's exports into a set, or out of its set if set is "".
func (g *Grant) SetManagedBy(tx storage.Tx, peeringID, set string) {
	if set == "" {
		tx.Delete(g.setKey(peeringID))
		return
	}
	tx.Set(g.setKey(peeringID), []byte(set))
}

// leaveSets takes those exports of p out of their sets that remaining lacks. Otherwise a prune would
// delete a later grant to the same tenant, which no file has made.
func (p *Peering) leaveSets(tx storage.Tx, remaining []Grant) error {
	for _, g := range p.Exports {
		same := func(other Grant) bool { return other.TenantID == g.TenantID && other.LocalTenantID == g.LocalTenantID }
		if slices.ContainsFunc(remaining, same) {
			continue
		}

		set, err := g.ManagedBy(tx, p.ID)
		if err != nil {
			return err
		}
		if set != "" {
			g.SetManagedBy(tx, p.ID, "")
		}
	}
	return nil
}
