package capabilities

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/nexixai/agentos/api/internal/offerhealth"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
)

// reportOffers adds to caps the summaries of the offers to the caller's organisation, and the
// budgets that the organisation has used up. An offer's health stays unknown if it isn't known when
// the context judging ends.
func (h Handler) reportOffers(judging context.Context, read storage.Read, caps *registry.Capabilities) error {
	all, err := h.services.Seller.Published(h.Context(), read, h.Peer.Peering, false)
	for i := range all {
		caps.Offers = append(caps.Offers, all[i].OfferSummary)
	}

	sales := make([]offerhealth.Sale, len(caps.Offers))
	for i := range caps.Offers {
		grant, _ := h.Peer.Peering.Export(caps.Offers[i].TenantID) // a published offer has a grant
		sales[i] = offerhealth.NewSale(&h.Peer.Peering, grant, &caps.Offers[i])
	}
	h.services.OfferHealth.Mark(judging, offerhealth.ForPoll, sales)

	budgeted := func(g registry.Grant) bool { return g.Budget() != nil }
	if err != nil || !slices.ContainsFunc(h.Peer.Peering.Exports, budgeted) {
		return err
	}
	return h.services.Store.View(h.Context(), read, func(s storage.Snapshot) (err error) {
		caps.ExhaustedBudgets, err = h.Peer.Peering.ExhaustedBudgets(s, caps.Offers, time.Now())
		return cmp.Or(err, h.Peer.Peering.MarkUnaffordable(s, caps.Offers, time.Now()))
	})
}
