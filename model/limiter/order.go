package limiter

import "cmp"

// group is a tenant, or one of its parties.
type group struct {
	tenantID, party string
	wholeTenant     bool
}

func (c *Caller) tenant() group { return group{tenantID: c.TenantID, wholeTenant: true} }

func (c *Caller) party() group { return group{tenantID: c.TenantID, party: c.Party} }

// ranks orders tenants, and parties. Lower values go first.
type ranks map[group]uint64

// compare orders calls by priority, then by the ranks of their tenants and of their parties, then by age.
func compare(x, y *Ticket, rank ranks) int {
	a, b := &x.caller, &y.caller

	order := cmp.Compare(a.Priority, b.Priority)
	if order == 0 && a.tenant() != b.tenant() {
		order = cmp.Compare(rank[a.tenant()], rank[b.tenant()])
	}
	if order == 0 && a.party() != b.party() {
		order = cmp.Compare(rank[a.party()], rank[b.party()])
	}
	return cmp.Or(order, a.Since.Compare(b.Since))
}
