package peerings

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/api/internal/impact"
	"github.com/nexixai/agentos/api/internal/offerhealth"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// offerScope returns the tenant whose offers the call is about, or "" for the offers of all
// tenants.
func (h Handler) offerScope() string {
	if h.Auth.Has(tenancy.PlatformRead) && h.Auth.TenantID == h.Auth.HomeTenantID {
		return ""
	}
	return h.Auth.TenantID
}

// publishedOffer is an offer with the description that its buyer reads.
type publishedOffer struct {
	offer.Listed
	Description string `json:"description,omitempty"`
}

// AddOffer creates or updates the offer of an agent to a buyer.
func (h Handler) AddOffer() error {
	sent, err := h.RawObject("offer")
	if err != nil {
		return err
	}

	var body struct {
		offer.Request
		Announced *registry.AnnouncedTerms `json:"announced"`
	}
	if err := h.DecodePart("offer", sent, &body); err != nil {
		return err
	}
	if err := cmp.Or(checkPrices("offer", sent), checkBudget("offer", sent)); err != nil {
		return err
	}

	req := body.Request
	req.Sent = new(offer.Sent)
	_ = strictjson.Decode(sent, req.Sent) // the whole offer has been decoded
	req.TenantID = cmp.Or(req.TenantID, h.Auth.TenantID)

	var added *offer.Added
	var index uint64
	err = h.Amend(func() (err error) {
		added, index, err = h.services.Seller.Add(h.Context(), h.Actor(), req)
		return err
	})
	if err != nil {
		return err
	}

	h.SetEdition(added.Offer.UpdatedAt)
	published := publishedOffer{Listed: added.Offer}
	read := storage.Read{MinIndex: index}
	if a, _, err := h.services.Catalog.GetAgent(h.Context(), read, added.Offer.TenantID, added.Offer.AgentID); err == nil {
		published.Description = a.Description
		added.Warnings = slices.Concat(added.Warnings, h.offerWarnings(&added.Offer, a))
	}

	fields := []reply.Field{reply.Of("offer", published), reply.Warnings(added.Warnings)}
	if id.IsLocalPeering(added.Offer.PeeringID) {
		_ = h.services.Offered.Sync(h.Context()) // the offer is stored in any case
	}
	if req.CustomerID != "" {
		fields = append(fields, reply.Of("customer", h.customerAccess(added)))
	}
	return h.Result(index, nil, reply.Created(added.Created), fields...)
}

// offerWarnings returns the warnings about the offered agent, as its own tenant would get them.
func (h Handler) offerWarnings(o *offer.Listed, a *agent.Agent) []string {
	own, acting := h.Auth, *h.Auth
	acting.TenantID, h.Auth = o.TenantID, &acting
	defer func() { h.Auth = own }()

	found := h.warnings().OfImpact(o.TenantID, func(k *impact.Checker) []string {
		return slices.Concat(k.OfOffer(o.Offer), k.OfPrice(&o.Offer, a))
	})
	return append(h.warnings().OfAgent(a), found...)
}

// ListOffers responds with one page of this cluster's offers, and with their health on request.
func (h Handler) ListOffers() error {
	read, _, limit, err := h.Page()
	if err != nil {
		return err
	}
	withHealth, err := h.Flag("health")
	if err != nil {
		return err
	}

	all, index, err := h.services.Seller.List(h.Context(), read, h.offerScope())
	if err != nil {
		return err
	}

	buyer := h.Query.Get("buyer")
	all = slices.DeleteFunc(all, func(o offer.Listed) bool {
		if id.IsLocalPeering(o.PeeringID) {
			return !slices.Contains([]string{"", id.LocalPeerings, run.LocalBuyer(o.PartnerTenantID)}, buyer)
		}
		return buyer != "" && buyer != o.Organization
	})

	page, next, err := request.PageOf(h.Call, "offers", limit, all, func(o offer.Listed) string { return o.Position() })
	if err != nil {
		return err
	}

	shown := make([]soldOffer, len(page))
	for i := range page {
		shown[i].Listed = page[i]
	}
	if withHealth {
		h.judgeOwn(shown)
	}
	return h.Result(index, nil, http.StatusOK, reply.List("offers", shown), reply.Cursor(next))
}

// GetOffer responds with one of this cluster's offers, and with its health.
func (h Handler) GetOffer() error {
	get := func(ctx context.Context, r storage.Read, _, offerID string) (*soldOffer, uint64, error) {
		o, index, err := h.services.Seller.Get(ctx, r, h.offerScope(), offerID)
		if err != nil {
			return nil, index, err
		}
		h.SetEdition(o.UpdatedAt)

		shown := []soldOffer{{Listed: *o}}
		h.judgeOwn(shown)
		return &shown[0], index, nil
	}
	return request.GetOne(h.Call, "offer", "offer_id", get)
}

// RemoveOffer deletes one of this cluster's offers.
func (h Handler) RemoveOffer() error {
	return h.DeleteOne("offer_id", func(ctx context.Context, by tenancy.Actor, offerID string) (uint64, error) {
		return h.services.Seller.Remove(ctx, by, h.offerScope(), offerID)
	})
}

// ListCatalog responds with one page of the offers that sellers make to the caller's tenant.
func (h Handler) ListCatalog() error {
	_, cursor, limit, err := h.Page()
	if err != nil {
		return err
	}

	agentID := h.Query.Get("agent_id")
	if agentID != "" {
		if err := request.ValidID("agent_id", agentID); err != nil {
			return err
		}
	}

	entries, next, invalid, err := h.services.Offered.List(h.Context(), h.Auth, agentID, cursor, limit)

	listed := make([]*offer.Entry, len(entries))
	for i := range entries {
		listed[i] = &entries[i]
	}
	h.judgeLocalEntries(offerhealth.ForList, listed...)

	return h.Result(0, err, http.StatusOK, reply.List("entries", entries), reply.Cursor(next), reply.Warnings(invalid))
}

// catalogEntry returns the names in the path of a partner's offer.
func (h Handler) catalogEntry() (organization, agentID string, err error) {
	if organization, err = h.PathID("organization"); err == nil {
		agentID, err = h.PathID("agent_id")
	}
	return organization, agentID, err
}

// GetCatalogEntry responds with one offer that a seller makes to the caller's tenant.
func (h Handler) GetCatalogEntry() error {
	organization, agentID, err := h.catalogEntry()
	if err != nil {
		return err
	}
	entry, err := h.services.Offered.Get(h.Context(), h.Auth, organization, agentID)
	if err != nil {
		return err
	}

	h.judgeLocalEntries(offerhealth.WithProbe, entry)
	return h.Result(0, nil, http.StatusOK, reply.Of("entry", entry))
}

// UseOffer accepts a seller's offer, and responds with the route that uses the offer.
func (h Handler) UseOffer() error {
	organization, agentID, err := h.catalogEntry()
	if err != nil {
		return err
	}
	var body struct {
		Use offer.Use `json:"use"`
	}
	if err := h.DecodeOptionalBody(&body); err != nil {
		return err
	}
	if !body.Use.OnlyAccepts() && !h.Auth.Has(tenancy.TenantsAdmin) {
		return request.ErrScope(tenancy.TenantsAdmin)
	}
	if policyID := body.Use.PolicyID; policyID != "" {
		_, _, err := h.services.Rulesets.Get(h.Context(), storage.Read{}, h.Auth.TenantID, policyID)
		if fault.Is(err, fault.NotFound) {
			return fault.Invalid("use.policy_id", "Ruleset %.130q not found.", policyID)
		}
		if err != nil {
			return err
		}
	}
	used, index, err := h.services.Offered.Use(h.Context(), h.Actor(), organization, agentID, body.Use)
	if err != nil {
		return h.Result(index, err, http.StatusOK)
	}

	h.judgeLocalEntries(offerhealth.WithProbe, &used.Entry)

	found := slices.Concat(
		entryWarnings(&used.Entry), used.Warnings, h.protectionWarnings(used.Route), h.routeImpact(used.Route))
	if used.Entry.Terms.Priced() || used.Entry.Announced != nil {
		found = append(found, h.services.Offered.ReceiptWarnings(used.Entry.Organization)...)
	}

	fields := append([]reply.Field{reply.Of("used", used)}, h.WarningFields(found)...)
	return h.Result(index, nil, http.StatusOK, fields...)
}
