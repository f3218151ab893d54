package offer

import (
	"context"
	"slices"
	"sync"

	"github.com/nexixai/agentos/peer/placement"
)

// AcceptedLocally returns the offers of this cluster's other tenants that a tenant's routes have accepted,
// each with its RouteID.
func (c *Catalog) AcceptedLocally(ctx context.Context, tenantID string, routes ...*placement.Route) (list []Entry) {
	// A route may name any agent and terms. Only a real offer may disclose something about another tenant.
	local := sync.OnceValue(func() []Entry {
		entries, _ := c.localEntries(ctx, tenantID) // without them, their health stays unknown
		return entries
	})

	for _, route := range routes {
		for i := range route.Targets {
			t := &route.Targets[i]
			if t.Terms == nil || t.SellerTenantID == "" {
				continue
			}

			at := slices.IndexFunc(local(), func(o Entry) bool {
				return o.sellerID == t.SellerTenantID && o.AgentID == route.Match.AgentID
			})
			if at < 0 {
				continue
			}

			e := local()[at]
			e.RouteID = route.ID
			list = append(list, e)
		}
	}
	return list
}
