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

// offerScope returns the tenant whose offers the call is about, or "" for those of all tenants.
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

	req := body.Request
	req.Sent = new(offer.SentPrice)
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
	if a, _, err := h.services.Catalog.GetAgent(h.Context(), storage.Read{MinIndex: index}, added.Offer.TenantID, added.Offer.AgentID); err == nil {
		published.Description = a.Description
		added.Warnings = slices.Concat(added.Warnings, h.offerWarnings(&added.Offer, a))
	}

	members := []reply.Field{reply.Of("offer", published), reply.Warnings(added.Warnings)}
	if id.IsLocalPeering(added.Offer.PeeringID) {
		_ = h.services.Offered.Sync(h.Context()) // the offer is stored in any case
	}
	if req.CustomerID != "" {
		members = append(members, reply.Of("customer", h.customerAccess(added)))
	}
	return h.Result(index, nil, reply.Created(added.Created), members...)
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

func (h Handler) GetOffer() error {
	return request.GetOne(h.Call, "offer", "offer_id", func(ctx context.Context, r storage.Read, _, offerID string) (*soldOffer, uint64, error) {
		o, index, err := h.services.Seller.Get(ctx, r, h.offerScope(), offerID)
		if err != nil {
			return nil, index, err
		}
		h.SetEdition(o.UpdatedAt)

		shown := []soldOffer{{Listed: *o}}
		h.judgeOwn(shown)
		return &shown[0], index, nil
	})
}

func (h Handler) RemoveOffer() error {
	return h.DeleteOne("offer_id", func(ctx context.Context, by tenancy.Actor, offerID string) (uint64, error) {
		return h.services.Seller.Remove(ctx, by, h.offerScope(), offerID)
	})
}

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
		if _, _, err := h.services.Rulesets.Get(h.Context(), storage.Read{}, h.Auth.TenantID, policyID); fault.Is(err, fault.NotFound) {
			return fault.Invalid("use.policy_id", "Ruleset %.130q not found.", policyID)
		} else if err != nil {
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

	return h.Result(index, nil, http.StatusOK, append([]reply.Field{reply.Of("used", used)}, h.WarningFields(found)...)...)
}
