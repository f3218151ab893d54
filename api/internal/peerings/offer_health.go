package peerings

import (
	"fmt"
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/api/internal/offerhealth"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/registry"
)

// This file adds the health of offers to the responses that show them.

// soldOffer is one of this cluster's offers, as the seller's API shows it.
type soldOffer struct {
	offer.Listed
	// Unavailable is what the buyer is told; it is nil if the offer's health isn't known.
	Unavailable *bool `json:"unavailable,omitempty"`
	// Verdict is set if a limit refuses the buyer's runs, or if a tenant of this cluster hasn't
	// accepted the price.
	Verdict *run.Verdict `json:"verdict,omitempty"`
}

// judgeOwn sets the health of this cluster's offers.
func (h Handler) judgeOwn(offers []soldOffer) {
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
	for _, s := range h.services.OfferHealth.MarkStored(h.Context(), offerhealth.ForList, sales) {
		refusals[s.Offer], _ = h.services.OfferHealth.GrantRefusal(h.Context(), s) // or the verdict stays unknown
	}

	for i := range offers {
		o := &offers[i]
		o.Unavailable = summaries[i].Unavailable
		o.Verdict = refusals[&summaries[i]]
		if o.Verdict == nil && o.Granted && id.IsLocalPeering(o.PeeringID) {
			o.Verdict = h.services.Offered.BuyerRefusal(h.Context(), &o.Listed)
		} else if o.Verdict == nil && o.Granted {
			o.Verdict = h.services.Placement.BuyerVerdict(&o.Offer)
		}
	}
}

// judgeLocalEntries sets the health of the entries whose seller is a tenant of this cluster.
func (h Handler) judgeLocalEntries(depth offerhealth.Depth, entries ...*offer.Entry) {
	entries = slices.DeleteFunc(slices.Clone(entries), func(e *offer.Entry) bool { return e.LocalSeller() == "" })

	sales := make([]offerhealth.Sale, len(entries))
	for i, e := range entries {
		sales[i].PeeringID = id.OfLocalPeering(e.LocalSeller(), h.Auth.TenantID)
		sales[i].Offer = &registry.OfferSummary{
			TenantID: h.Auth.TenantID, AgentID: e.AgentID, Conditions: e.Conditions,
		}
	}

	h.services.OfferHealth.MarkStored(h.Context(), depth, sales)
	for i, e := range entries {
		e.Unavailable = sales[i].Offer.Unavailable
	}
}

// entryWarnings warns of an offer that is accepted although it is unavailable.
func entryWarnings(e *offer.Entry) []string {
	if e.Unavailable == nil || !*e.Unavailable {
		return nil
	}
	return []string{fmt.Sprintf(
		"The offer %s/%s is unavailable: its runs will probably fail until the seller has repaired it.",
		e.Organization, e.AgentID)}
}
