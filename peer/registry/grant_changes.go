package registry

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/tenancy"
)

// The functions of this file change the grants of a peering, as parts of a command.

// PeeringsInto returns the live peerings with other clusters that have a grant into a tenant.
func PeeringsInto(r storage.Reader, tenantID string) ([]Peering, error) {
	found, err := searchPeerings(r, tenantID)
	into := func(g Grant) bool { return g.LocalTenantID == tenantID }
	return slices.DeleteFunc(found, func(p Peering) bool { return !p.Live() || !slices.ContainsFunc(p.Exports, into) }), err
}

// CheckGrant refuses a grant that is about to be stored in p, if the grant doesn't fit its offers.
// field is the grant's path in errors. The package that writes offers declares one in the registry.
type CheckGrant func(tx storage.Tx, p *Peering, g *Grant, field string) error

// ExportsWith returns the exports of p, with g in place of the grant for the same tenant.
func (p *Peering) ExportsWith(g Grant) []Grant {
	exports := slices.Clone(p.Exports)
	i := slices.IndexFunc(exports, func(old Grant) bool { return old.TenantID == g.TenantID })
	if i < 0 {
		return append(exports, g)
	}

	exports[i] = g
	return exports
}

// PutGrants replaces the grants of p, and is the only function that writes grants. It refuses a grant
// that newly gives away an agent which is offered to others, so new offers must be stored first.
func PutGrants(tx storage.Tx, by tenancy.By, p *Peering, exports []Grant) (none Peering, err error) {
	if err := ValidateExports(exports); err != nil {
		return none, err
	}
	if slices.ContainsFunc(exports, func(g Grant) bool { return g.DeleteOnRequest }) {
		if err := feature.RunDeletion.Require(tx); err != nil {
			return none, err
		}
	}
	if err := p.protectOffers(tx, exports); err != nil {
		return none, err
	}
	if err := p.leaveSets(tx, exports); err != nil {
		return none, err
	}

	change := PeeringChange{PeeringID: p.ID, By: by}
	return set(tx, &change, "peering.exports", func(p *Peering) *[]Grant { return &p.Exports }, exports)
}

// setExports sets what the other organisation may do here. An invited peering may be given exports
// before it is accepted.
func setExports(tx storage.Tx, c PeeringChange, checks []CheckGrant) (none Peering, err error) {
	exports := c.grants()
	if err := ValidateExports(exports); err != nil {
		return none, err
	}
	p, err := GetPeering(tx, c.PeeringID)
	if err != nil {
		return none, err
	}

	for i := range exports {
		g := &exports[i]
		_, err := tenancy.GetTenant(tx, g.LocalTenantID)
		if fault.Is(err, fault.NotFound) {
			return none, fault.Invalid(grantField("exports", i, "local_tenant_id"), "There is no tenant %q in this cluster.",
				g.LocalTenantID)
		}
		for _, check := range checks {
			err = cmp.Or(err, check(tx, &p, g, fmt.Sprintf("exports[%d]", i)))
		}
		if err != nil {
			return none, err
		}
	}

	if err := p.ChooseScopes(tx, exports); err != nil {
		return none, err
	}
	return PutGrants(tx, c.By, &p, exports)
}
