package api

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/api/internal/impact"
	"github.com/nexixai/agentos/api/internal/offerhealth"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// offerScope returns the tenant whose offers the call is about, or "" for those of all tenants.
func (c *call) offerScope() string {
	if c.auth.Has(tenancy.PlatformRead) && c.auth.TenantID == c.auth.HomeTenantID {
		return ""
	}
	return c.auth.TenantID
}

// publishedOffer is an offer with the description that its buyer reads.
type publishedOffer struct {
	offer.Listed
	Description string `json:"description,omitempty"`
}

func (c *call) addOffer() error {
	sent, err := c.wrapped("offer")
	if err != nil {
		return err
	}

	var body struct {
		offer.Request
		Announced *registry.AnnouncedTerms `json:"announced"`
	}
	if err := c.part("offer", sent, &body); err != nil {
		return err
	}

	req := body.Request
	req.Sent = new(offer.SentPrice)
	_ = strictjson.Decode(sent, req.Sent) // the whole offer has been decoded
	req.TenantID = cmp.Or(req.TenantID, c.auth.TenantID)

	var added *offer.Added
	var index uint64
	err = c.amend(func() (err error) {
		added, index, err = c.s.o.Seller.Add(c.ctx(), c.actor(), req)
		return err
	})
	if err != nil {
		return err
	}

	c.edition(added.Offer.UpdatedAt)
	published := publishedOffer{Listed: added.Offer}
	if a, _, err := c.s.o.Catalog.GetAgent(c.ctx(), storage.Read{MinIndex: index}, added.Offer.TenantID, added.Offer.AgentID); err == nil {
		published.Description = a.Description
		added.Warnings = slices.Concat(added.Warnings, c.offerWarnings(&added.Offer, a))
	}

	members := []member{{"offer", published}, warnings(added.Warnings)}
	if id.IsLocalPeering(added.Offer.PeeringID) {
		_ = c.s.o.Offered.Sync(c.ctx()) // the offer is stored in any case
	}
	if req.CustomerID != "" {
		members = append(members, member{"customer", c.customerAccess(added)})
	}
	return c.result(index, nil, created(added.Created), members...)
}

// offerWarnings returns the warnings about the offered agent, as its own tenant would get them.
func (c *call) offerWarnings(o *offer.Listed, a *agent.Agent) []string {
	own, acting := c.auth, *c.auth
	acting.TenantID, c.auth = o.TenantID, &acting
	defer func() { c.auth = own }()

	found := c.impactWarnings(o.TenantID, func(k *impact.Checker) []string {
		return slices.Concat(k.OfOffer(o.Offer), k.OfPrice(&o.Offer, a))
	})
	return append(c.agentWarnings(a), found...)
}

// tokenPriceWarnings warns of the offers that charge only for tokens of a, which has none. It tells
// only callers who may read offers.
func (c *call) tokenPriceWarnings(a *agent.Agent) (out []string) {
	if !c.auth.Has(tenancy.TenantsAdmin) && !c.auth.Has(tenancy.PlatformAdmin) {
		return nil
	}
	offers, _ := c.s.o.Seller.PricedByTokens(c.ctx(), a.TenantID, a.ID) // a warning is no reason to fail
	for _, o := range offers[:min(len(offers), 10)] {
		out = append(out, fmt.Sprintf(
			"The offer to %s/%s has only token prices, but %s calls no model, so its runs cost 0 USD; "+
				"set terms.per_run_usd (--per-run).", o.Organization, o.PartnerTenantID, a.ID))
	}
	return out
}

func (c *call) listOffers() error {
	read, _, limit, err := c.page()
	if err != nil {
		return err
	}
	withHealth, err := c.flag("health")
	if err != nil {
		return err
	}

	all, index, err := c.s.o.Seller.List(c.ctx(), read, c.offerScope())
	if err != nil {
		return err
	}

	buyer := c.query.Get("buyer")
	all = slices.DeleteFunc(all, func(o offer.Listed) bool {
		if id.IsLocalPeering(o.PeeringID) {
			return !slices.Contains([]string{"", id.LocalPeerings, run.LocalBuyer(o.PartnerTenantID)}, buyer)
		}
		return buyer != "" && buyer != o.Organization
	})

	page, next, err := pageOf(c, "offers", limit, all, func(o offer.Listed) string { return o.Position() })
	if err != nil {
		return err
	}

	shown := make([]soldOffer, len(page))
	for i := range page {
		shown[i].Listed = page[i]
	}
	if withHealth {
		c.judgeOwn(shown)
	}
	return c.result(index, nil, http.StatusOK, listOf("offers", shown), cursorOf(next))
}

func (c *call) getOffer() error {
	return getOne(c, "offer", "offer_id", func(ctx context.Context, r storage.Read, _, offerID string) (*soldOffer, uint64, error) {
		o, index, err := c.s.o.Seller.Get(ctx, r, c.offerScope(), offerID)
		if err != nil {
			return nil, index, err
		}
		c.edition(o.UpdatedAt)

		shown := []soldOffer{{Listed: *o}}
		c.judgeOwn(shown)
		return &shown[0], index, nil
	})
}

func (c *call) removeOffer() error {
	return c.deleteOne("offer_id", func(ctx context.Context, by tenancy.Actor, offerID string) (uint64, error) {
		return c.s.o.Seller.Remove(ctx, by, c.offerScope(), offerID)
	})
}

// publishedOffers responds to a partner's node with the offers to one of its tenants. Only a single offer
// has its schemas.
func (c *call) publishedOffers() error {
	_, cursor, limit, err := c.page()
	if err != nil {
		return err
	}
	tenantID, agentID := c.query.Get("tenant_id"), c.query.Get("agent_id")
	if err := validID("tenant_id", tenantID); err != nil {
		return err
	}
	// Another node of this cluster may have stored the offer a moment ago.
	all, err := c.s.o.Seller.Published(c.ctx(), storage.Read{Consistency: storage.Linearizable}, c.peer.peering, true)
	if err != nil {
		return err
	}
	page := slices.DeleteFunc(all, func(o offer.Published) bool {
		return o.TenantID != tenantID || o.AgentID <= cursor || agentID != "" && o.AgentID != agentID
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
		sales[i] = offerhealth.Sale{PeeringID: c.peer.peering.ID, Offer: &page[i].OfferSummary}
	}
	c.s.offerHealth.MarkStored(c.ctx(), depth, sales)

	return c.reply(http.StatusOK, listOf("offers", page), cursorOf(next))
}

// reportOffers adds the summaries of the offers to the caller's organisation to its capabilities,
// and the budgets that it has used up. The health that isn't known when judging ends stays unknown.
func (c *call) reportOffers(judging context.Context, read storage.Read, caps *registry.Capabilities) error {
	all, err := c.s.o.Seller.Published(c.ctx(), read, c.peer.peering, false)
	for i := range all {
		caps.Offers = append(caps.Offers, all[i].OfferSummary)
	}

	sales := make([]offerhealth.Sale, len(caps.Offers))
	for i := range caps.Offers {
		grant, _ := c.peer.peering.Export(caps.Offers[i].TenantID) // a published offer has one
		sales[i] = offerhealth.NewSale(&c.peer.peering, grant, &caps.Offers[i])
	}
	c.s.offerHealth.Mark(judging, offerhealth.ForPoll, sales)

	budgeted := func(g registry.Grant) bool { return g.Budget() != nil }
	if err != nil || !slices.ContainsFunc(c.peer.peering.Exports, budgeted) {
		return err
	}
	return c.s.o.Store.View(c.ctx(), read, func(s storage.Snapshot) (err error) {
		caps.ExhaustedBudgets, err = c.peer.peering.ExhaustedBudgets(s, caps.Offers, time.Now())
		return cmp.Or(err, c.peer.peering.MarkUnaffordable(s, caps.Offers, time.Now()))
	})
}

func (c *call) listCatalog() error {
	_, cursor, limit, err := c.page()
	if err != nil {
		return err
	}

	agentID := c.query.Get("agent_id")
	if agentID != "" {
		if err := validID("agent_id", agentID); err != nil {
			return err
		}
	}

	entries, next, invalid, err := c.s.o.Offered.List(c.ctx(), c.auth, agentID, cursor, limit)

	listed := make([]*offer.Entry, len(entries))
	for i := range entries {
		listed[i] = &entries[i]
	}
	c.judgeLocalEntries(offerhealth.ForList, listed...)

	return c.result(0, err, http.StatusOK, listOf("entries", entries), cursorOf(next), warnings(invalid))
}

// catalogEntry returns the names in the path of a partner's offer.
func (c *call) catalogEntry() (organization, agentID string, err error) {
	if organization, err = c.ident("organization"); err == nil {
		agentID, err = c.ident("agent_id")
	}
	return organization, agentID, err
}

func (c *call) getCatalogEntry() error {
	organization, agentID, err := c.catalogEntry()
	if err != nil {
		return err
	}
	entry, err := c.s.o.Offered.Get(c.ctx(), c.auth, organization, agentID)
	if err != nil {
		return err
	}

	c.judgeLocalEntries(offerhealth.WithProbe, entry)
	return c.result(0, nil, http.StatusOK, member{"entry", entry})
}

func (c *call) useOffer() error {
	organization, agentID, err := c.catalogEntry()
	if err != nil {
		return err
	}
	var body struct {
		Use offer.Use `json:"use"`
	}
	if err := c.optionalBody(&body); err != nil {
		return err
	}
	if !body.Use.OnlyAccepts() && !c.auth.Has(tenancy.TenantsAdmin) {
		return errScope(tenancy.TenantsAdmin)
	}
	if policyID := body.Use.PolicyID; policyID != "" {
		if _, _, err := c.s.o.Rulesets.Get(c.ctx(), storage.Read{}, c.auth.TenantID, policyID); fault.Is(err, fault.NotFound) {
			return fault.Invalid("use.policy_id", "Ruleset %.130q not found.", policyID)
		} else if err != nil {
			return err
		}
	}
	used, index, err := c.s.o.Offered.Use(c.ctx(), c.actor(), organization, agentID, body.Use)
	if err != nil {
		return c.result(index, err, http.StatusOK)
	}

	c.judgeLocalEntries(offerhealth.WithProbe, &used.Entry)

	found := slices.Concat(
		entryWarnings(&used.Entry), used.Warnings, c.protectionWarnings(used.Route), c.routeImpact(used.Route))
	if used.Entry.Terms.Priced() || used.Entry.Announced != nil {
		found = append(found, c.s.o.Offered.ReceiptWarnings(used.Entry.Organization)...)
	}

	return c.result(index, nil, http.StatusOK, append([]member{{"used", used}}, c.warningFields(found)...)...)
}
