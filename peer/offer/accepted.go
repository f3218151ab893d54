package offer

import (
	"context"
	"slices"
	"sync"

	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
)

// Accepted returns the offers that a tenant's routes have accepted, each with its RouteID. It asks no peer, so
// the entry of a peer's offer has only its name, Stale, and the health that was last reported.
func (c *Catalog) Accepted(ctx context.Context, tenantID string, routes ...*placement.Route) (list []Entry) {
	// A route may name any agent and terms. Only a real offer may disclose something about another tenant.
	local := sync.OnceValue(func() []Entry {
		entries, _ := c.localEntries(ctx, tenantID) // without them, their health stays unknown
		return entries
	})

	for _, route := range routes {
		for i := range route.Targets {
			t := &route.Targets[i]
			if t.Terms == nil {
				continue
			}

			e := Entry{Organization: t.Organization, AgentID: route.Match.AgentID}
			if t.SellerTenantID == "" {
				e.setReportedHealth(tenantID, c.o.Peers.ByName([]string{t.Organization}, nil))
			} else {
				at := slices.IndexFunc(local(), func(o Entry) bool { return o.sellerID == t.SellerTenantID && o.AgentID == e.AgentID })
				if at < 0 {
					continue
				}
				e = local()[at]
			}

			e.RouteID = route.ID
			list = append(list, e)
		}
	}
	return list
}

// setReportedHealth sets Stale and Unavailable by what is known about the seller's nodes.
func (e *Entry) setReportedHealth(tenantID string, nodes []registry.Peer) {
	nodes = slices.DeleteFunc(nodes, func(n registry.Peer) bool { return n.State != registry.PeerAdmitted })
	if len(nodes) == 0 {
		return
	}

	e.Stale = !slices.ContainsFunc(nodes, func(n registry.Peer) bool { return n.Reachable })

	offers, _ := placement.ReportedOffers(nodes, nodes[0].PeeringID)
	for i := range offers {
		if offers[i].TenantID == tenantID && offers[i].AgentID == e.AgentID {
			e.Unavailable = offers[i].Unavailable
		}
	}
}
