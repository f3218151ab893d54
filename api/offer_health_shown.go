package api

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
)

// This file adds the health of offers to the responses that show them.

// soldOffer is one of this cluster's offers, as the seller's API shows it.
type soldOffer struct {
	offer.Listed
	// Unavailable is what the buyer is told; nil if that isn't known.
	Unavailable *bool `json:"unavailable,omitempty"`
}

// judgeStored sets the health of offers whose grants it reads from the store. Only the peering's id and
// the offer are set in sales.
func (c *call) judgeStored(depth healthDepth, sales []sale) {
	if len(sales) == 0 {
		return
	}

	var granted []sale
	_ = c.s.o.Store.View(c.ctx(), storage.Read{}, func(r storage.Snapshot) error { // or the health stays unknown
		var p registry.Peering
		for _, s := range sales {
			if p.ID != s.peeringID {
				p, _ = registry.GetPeering(r, s.peeringID)
			}
			if grant, ok := p.Export(s.offer.TenantID); ok {
				granted = append(granted, newSale(&p, grant, s.offer))
			}
		}
		return nil
	})
	c.judgeSales(c.ctx(), depth, granted)
}

// judgeOwn sets the health of this cluster's offers.
func (c *call) judgeOwn(offers []soldOffer) {
	summaries := make([]registry.OfferSummary, len(offers))
	var sales []sale
	for i := range offers {
		o := &offers[i]
		summaries[i] = registry.OfferSummary{TenantID: o.PartnerTenantID, AgentID: o.AgentID, Conditions: o.Conditions}
		if o.Granted {
			sales = append(sales, sale{peeringID: o.PeeringID, offer: &summaries[i]})
		}
	}

	c.judgeStored(forList, sales)
	for i := range offers {
		offers[i].Unavailable = summaries[i].Unavailable
	}
}

// judgeLocalEntries sets the health of those entries whose seller is a tenant of this cluster.
func (c *call) judgeLocalEntries(depth healthDepth, entries ...*offer.Entry) {
	entries = slices.DeleteFunc(slices.Clone(entries), func(e *offer.Entry) bool { return e.LocalSeller() == "" })

	sales := make([]sale, len(entries))
	for i, e := range entries {
		sales[i].peeringID = id.OfLocalPeering(e.LocalSeller(), c.auth.TenantID)
		sales[i].offer = &registry.OfferSummary{TenantID: c.auth.TenantID, AgentID: e.AgentID, Conditions: e.Conditions}
	}

	c.judgeStored(depth, sales)
	for i, e := range entries {
		e.Unavailable = sales[i].offer.Unavailable
	}
}

// entryWarnings warns of an offer that is accepted although it is unavailable.
func entryWarnings(e *offer.Entry) []string {
	if e.Unavailable == nil || !*e.Unavailable {
		return nil
	}
	return []string{fmt.Sprintf("The offer %s/%s is unavailable: its runs will probably fail until the seller has repaired it.",
		e.Organization, e.AgentID)}
}

// targetStatus returns a function that says what is known about a target of one of the routes. It
// contacts no peer.
func (c *call) targetStatus(routes []*placement.Route) func(*placement.Route, *placement.Target) placement.TargetStatus {
	var local []*offer.Entry
	for _, e := range c.s.o.Offered.AcceptedLocally(c.ctx(), c.auth.TenantID, routes...) {
		local = append(local, &e)
	}
	c.judgeLocalEntries(forList, local...)

	return func(route *placement.Route, t *placement.Target) placement.TargetStatus {
		status := c.s.o.Placement.Status(route, t)
		for _, e := range local {
			if e.RouteID == route.ID && e.LocalSeller() == t.SellerTenantID {
				status.Unavailable = e.Unavailable != nil && *e.Unavailable
			}
		}
		return status
	}
}

// targetHealthWarnings names the targets of routes that are unreachable or avoided, or that have last
// reported the route's agent as unavailable.
func (c *call) targetHealthWarnings(routes ...*placement.Route) (found []string) {
	statusOf := c.targetStatus(routes)

	for _, route := range routes {
		for i := range route.Targets {
			t := &route.Targets[i]
			if warning := targetHealthWarning(route, t, statusOf(route, t)); warning != "" {
				found = append(found, warning)
			}
		}
	}
	return found
}

// targetHealthWarning returns "" for a target without a known fault.
func targetHealthWarning(route *placement.Route, t *placement.Target, status placement.TargetStatus) string {
	uses := fmt.Sprintf("Route %s uses the offer %s/%s", route.ID, cmp.Or(t.Organization, status.Organization), route.Match.AgentID)

	switch {
	case status.Unreachable && t.Terms != nil:
		return uses + ", whose seller is unreachable."
	case status.Unreachable:
		return fmt.Sprintf("Route %s leads to %s, which is unreachable.", route.ID, t.Label())
	case status.Unavailable:
		return uses + ", which is unavailable."
	case status.Avoided:
		return fmt.Sprintf("Route %s avoids %s, because its runs have failed or were too slow.", route.ID, t.Label())
	}
	return ""
}
