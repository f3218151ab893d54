package registry

import (
	"slices"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// The functions of this file change one grant of a peering, as parts of a command.

// PeeringsInto returns the live peerings with other clusters that have a grant into a tenant.
func PeeringsInto(r storage.Reader, tenantID string) ([]Peering, error) {
	found, err := searchPeerings(r, tenantID)
	into := func(g Grant) bool { return g.LocalTenantID == tenantID }
	return slices.DeleteFunc(found, func(p Peering) bool { return !p.Live() || !slices.ContainsFunc(p.Exports, into) }), err
}

// exportsWith returns the exports of p, with g in place of the grant for the same tenant.
func (p *Peering) exportsWith(g Grant) []Grant {
	exports := slices.Clone(p.Exports)
	i := slices.IndexFunc(exports, func(old Grant) bool { return old.TenantID == g.TenantID })
	if i < 0 {
		return append(exports, g)
	}

	exports[i] = g
	return exports
}

// ChooseScopes adapts the partner's private memory to the scopes that the operator has given g. It
// must precede PutGrant.
func ChooseScopes(tx storage.Tx, p *Peering, g Grant) error {
	return updateMemory(tx, p.ID, p.exportsWith(g))
}

// PutGrant creates or replaces one grant of p. It refuses a grant that newly gives away an agent
// which is offered to others, so the grant's own offers must be stored first.
func PutGrant(tx storage.Tx, by tenancy.By, p *Peering, g Grant) error {
	if _, err := protectOffers(tx, &PeeringChange{PeeringID: p.ID, Grants: []Grant{g}}); err != nil {
		return err
	}
	return putGrant(tx, by, p, g)
}

// DeleteGrant deletes the grant of p for one of the partner's tenants, and leaves the others as they are.
func DeleteGrant(tx storage.Tx, by tenancy.By, p *Peering, theirTenant string) error {
	exports := slices.DeleteFunc(slices.Clone(p.Exports), func(g Grant) bool { return g.TenantID == theirTenant })
	if err := updateMemory(tx, p.ID, exports); err != nil {
		return err
	}
	if err := p.leaveSets(tx, exports); err != nil {
		return err
	}
	return replaceExports(tx, by, p.ID, exports)
}

// putGrant creates or replaces one grant of p, and leaves the others as they are, also those into
// tenants that have been deleted.
func putGrant(tx storage.Tx, by tenancy.By, p *Peering, g Grant) error {
	exports := p.exportsWith(g)
	if err := ValidateExports(exports); err != nil {
		return err
	}
	return replaceExports(tx, by, p.ID, exports)
}

func replaceExports(tx storage.Tx, by tenancy.By, peeringID string, exports []Grant) error {
	change := PeeringChange{PeeringID: peeringID, By: tenancy.By{Principal: by.Principal, CorrelationID: by.CorrelationID}}
	_, err := set(tx, &change, "peering.exports", func(p *Peering) *[]Grant { return &p.Exports }, exports)
	return err
}
