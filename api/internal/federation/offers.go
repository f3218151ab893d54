package federation

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/nexixai/agentos/api/internal/offerhealth"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/storage"
)

// PublishedOffers responds to a partner's node with the offers to one of its tenants. The schemas
// are included only if the request names a single offer.
func (h Handler) PublishedOffers() error {
	_, cursor, limit, err := h.Page()
	if err != nil {
		return err
	}
	tenantID, agentID := h.Query.Get("tenant_id"), h.Query.Get("agent_id")
	if err := request.ValidID("tenant_id", tenantID); err != nil {
		return err
	}
	// Another node of this cluster may have stored the offer a moment ago.
	read := storage.Read{Consistency: storage.Linearizable}
	all, err := h.services.Seller.Published(h.Context(), read, h.Peer.Peering, true)
	if err != nil {
		return err
	}
	page := slices.DeleteFunc(all, func(o offer.Published) bool {
		otherAgent := agentID != "" && o.AgentID != agentID
		return o.TenantID != tenantID || o.AgentID <= cursor || otherAgent
	})
	slices.SortFunc(page, func(a, b offer.Published) int { return cmp.Compare(a.AgentID, b.AgentID) })
	next := ""
	if len(page) > limit {
		page, next = page[:limit], page[limit-1].AgentID
	}
	for i := 0; i < len(page) && agentID == ""; i++ {
		page[i].Details.InputSchema, page[i].Details.OutputSchema = nil, nil
	}

	depth := offerhealth.ForList
	if agentID != "" {
		depth = offerhealth.WithProbe
	}
	sales := make([]offerhealth.Sale, len(page))
	for i := range page {
		sales[i] = offerhealth.Sale{PeeringID: h.Peer.Peering.ID, Offer: &page[i].OfferSummary}
	}
	h.services.OfferHealth.MarkStored(h.Context(), depth, sales)

	return h.Reply(http.StatusOK, reply.List("offers", page), reply.Cursor(next))
}
