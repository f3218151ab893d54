package api

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/api/internal/offerhealth"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
)

// This file adds the health of offers to the responses that show them.

// soldOffer is one of this cluster's offers, as the seller's API shows it.
type soldOffer struct {
	offer.Listed
	// Unavailable is what the buyer is told; nil if that isn't known.
	Unavailable *bool `json:"unavailable,omitempty"`
	// Verdict is set if a limit refuses the buyer's runs, or a price that a tenant of this cluster hasn't accepted.
	Verdict *run.Verdict `json:"verdict,omitempty"`
}

// judgeOwn sets the health of this cluster's offers.
func (c *call) judgeOwn(offers []soldOffer) {
	summaries := make([]registry.OfferSummary, len(offers))
	var sales []offerhealth.Sale
	for i := range offers {
		o := &offers[i]
		summaries[i] = registry.OfferSummary{TenantID: o.PartnerTenantID, AgentID: o.AgentID, Conditions: o.Conditions}
		if o.Granted {
			sales = append(sales, offerhealth.Sale{PeeringID: o.PeeringID, Offer: &summaries[i]})
		}
	}

	refusals := make(map[*registry.OfferSummary]*run.Verdict)
	for _, s := range c.s.offerHealth.MarkStored(c.ctx(), offerhealth.ForList, sales) {
		refusals[s.Offer], _ = c.s.offerHealth.GrantRefusal(c.ctx(), s) // or the verdict stays unknown
	}

	for i := range offers {
		o := &offers[i]
		o.Unavailable = summaries[i].Unavailable
		o.Verdict = refusals[&summaries[i]]
		if o.Verdict == nil && o.Granted && id.IsLocalPeering(o.PeeringID) {
			o.Verdict = c.s.o.Offered.BuyerRefusal(c.ctx(), &o.Listed)
		}
	}
}

// judgeLocalEntries sets the health of those entries whose seller is a tenant of this cluster.
func (c *call) judgeLocalEntries(depth offerhealth.Depth, entries ...*offer.Entry) {
	entries = slices.DeleteFunc(slices.Clone(entries), func(e *offer.Entry) bool { return e.LocalSeller() == "" })

	sales := make([]offerhealth.Sale, len(entries))
	for i, e := range entries {
		sales[i].PeeringID = id.OfLocalPeering(e.LocalSeller(), c.auth.TenantID)
		sales[i].Offer = &registry.OfferSummary{TenantID: c.auth.TenantID, AgentID: e.AgentID, Conditions: e.Conditions}
	}

	c.s.offerHealth.MarkStored(c.ctx(), depth, sales)
	for i, e := range entries {
		e.Unavailable = sales[i].Offer.Unavailable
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
	c.judgeLocalEntries(offerhealth.ForList, local...)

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

// targetWarnings names the targets of routes that can't take runs, or that have failed recently. They
// aren't errors, because a route may be created before its peering and its agent.
func (c *call) targetWarnings(routes ...*placement.Route) (found []string) {
	statusOf := c.targetStatus(routes)

	for _, route := range routes {
		for i := range route.Targets {
			t := &route.Targets[i]
			verdict := c.s.o.Placement.Verdict(c.ctx(), route, i)
			lacksOwnAgent := verdict.Code == run.VerdictAgentMissing && t.Local
			if lacksOwnAgent && (c.planned.hasAgent(route.Match.AgentID) || c.plansMissingAgent(route)) {
				continue
			}

			if warning := targetWarning(route, t, verdict, statusOf(route, t)); warning != "" {
				found = append(found, warning)
			}
		}
	}
	return found
}

// targetWarning returns "" for a target without a known fault.
func targetWarning(route *placement.Route, t *placement.Target, verdict run.Verdict, status placement.TargetStatus) string {
	switch {
	case !verdict.OK():
		warning := fmt.Sprintf("The target %s of route %s can't take runs (%s). %s", t.Label(), route.ID, verdict.Code, verdict.Message)
		if verdict.Remedy != "" {
			warning += " Remedy: " + verdict.Remedy
		}
		return warning
	case status.Unavailable:
		return fmt.Sprintf("Route %s uses the offer %s/%s, which is unavailable.",
			route.ID, cmp.Or(t.Organization, status.Organization), route.Match.AgentID)
	case status.Avoided:
		return fmt.Sprintf("Route %s avoids %s, because its runs have failed or were too slow.", route.ID, t.Label())
	}
	return ""
}
