package offer

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/tenancy"
)

// refreshTimeout is how long Use waits for the seller's report of the offer and its grant.
const refreshTimeout = 10 * time.Second

// Use says how a tenant uses an offer. The zero value accepts it as it is now.
type Use struct {
	// AsTool is the id of a tool to create, with which the tenant's agents call the offered one.
	AsTool string `json:"as_tool"`
	// Also adds the partner to the places of an agent id that the tenant has already.
	Also bool `json:"also"`
	// Announced also accepts the terms that the seller has announced.
	Announced bool `json:"announced"`
	// PolicyID is the ruleset that redacts what is sent. NoRedact turns redaction off.
	PolicyID string `json:"policy_id"`
	NoRedact bool   `json:"no_redact"`
	// MaxDataClassification is the highest class of data that the partner gets; "" keeps the present limit,
	// or gives the default.
	MaxDataClassification string `json:"max_data_classification"`
	// RequireReceipts sets that field of the route; false keeps it.
	RequireReceipts bool `json:"require_receipts"`
	// NoClientTools and RestoreValues set those fields of the route; nil keeps them, or gives the default.
	NoClientTools *bool `json:"no_client_tools"`
	RestoreValues *bool `json:"restore_values"`
	// OnFailure sets that field of the route; "" keeps it.
	OnFailure string `json:"on_failure"`
	// NoFiles and History are options of a tool: see tool.AgentConfig. Nil keeps a tool's
	// setting, and a new tool sends files only within this organisation.
	NoFiles *bool `json:"no_files"`
	History *bool `json:"history"`
	// The following refuse an offer that has changed since it was shown to a person.
	ExpectAnnounced *negotiation.Terms `json:"expect_announced"`
	ExpectTerms     *negotiation.Terms `json:"expect_terms"`
	ExpectDigest    string             `json:"expect_digest"`

	// Catalog.Use sets these.
	bindsSchema   bool   // the store has feature.AcceptedSchemas
	formerAgentID string // the seller's agent that AsTool has stood for
}

// Used is the result of Catalog.Use.
type Used struct {
	Entry      Entry                 `json:"entry"`
	Definition *placement.Definition `json:"route"`
	Tool       *agent.Tool           `json:"tool,omitempty"`
	// Route is the stored form of Definition.
	Route *placement.Route `json:"-"`
	// Warnings say if the terms have changed, or the seller has inherited a class limit from the route's other targets.
	Warnings []string `json:"-"`
}

// Use accepts an offer for by's tenant: it writes a route with the offer's terms and details, and the
// tool if one is asked for. When it returns, this node can place runs there.
func (c *Catalog) Use(ctx context.Context, by tenancy.Actor, organization, agentID string, u Use) (*Used, uint64, error) {
	switch {
	case u.NoRedact && u.PolicyID != "":
		return nil, 0, fault.Invalid("use.no_redact", "no_redact and policy_id must not both be set.")
	case u.NoRedact && isTrue(u.RestoreValues):
		return nil, 0, fault.Invalid("use.no_redact", "no_redact and restore_values must not both be set.")
	case u.AsTool == "" && (isTrue(u.NoFiles) || isTrue(u.History)):
		return nil, 0, fault.Invalid("use.as_tool", "The options \"no_files\" and \"history\" require \"as_tool\".")
	}

	// These are checked before the tool is written.
	if err := placement.ValidMaxClass("use.max_data_classification", u.MaxDataClassification); err != nil {
		return nil, 0, err
	}
	if err := placement.ValidOnFailure("use.on_failure", u.OnFailure); err != nil {
		return nil, 0, err
	}

	entry, err := c.localEntry(ctx, by.Auth, organization, agentID)
	if entry == nil && err == nil {
		entry, err = c.current(ctx, by.Auth.TenantID, organization, agentID)
	}
	if err != nil {
		return nil, 0, err
	}
	if err := u.unchanged(entry); err != nil {
		return nil, 0, err
	}
	err = c.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		u.bindsSchema, err = feature.AcceptedSchemas.IsOn(r)
		return err
	})
	if err != nil {
		return nil, 0, err
	}

	routes, err := c.o.Routes.ForAgents(ctx, by.Auth.TenantID)
	if err != nil {
		return nil, 0, err
	}
	moves := false
	if u.AsTool != "" { // putTool reports an error
		existing, _, err := c.o.Agents.GetTool(ctx, storage.Read{}, by.Auth.TenantID, u.AsTool)
		moves = err == nil && u.takeOverTool(existing, routes, entry)
	}

	route, old, err := c.routeFor(ctx, by.Auth.TenantID, routes, entry, &u)
	if err != nil {
		return nil, 0, err
	}

	target := &route.Targets[entry.targetIn(route)]
	if err := c.checkResale(ctx, entry, old, target); err != nil {
		return nil, 0, err
	}

	used := &Used{Entry: *entry}
	if moves { // the tool is in use, so its route has to come first
		target.ToolID = u.AsTool
	} else if used.Tool, err = c.putTool(ctx, by, entry, target, &u); err != nil {
		return nil, 0, err
	}

	by.Editions = tenancy.NoEdition
	if old != nil {
		by.Editions = tenancy.Edition(old.UpdatedAt)
	}

	stored, _, index, err := c.o.Routes.Put(ctx, by, placement.Definition{
		Route: *route, Redact: &route.Redact, NoClientTools: u.NoClientTools, RestoreValues: u.RestoreValues,
		Inherited: true,
	})
	if err == nil && moves {
		used.Tool, err = c.putTool(ctx, by, entry, target, &u)
	}
	if err != nil {
		return nil, index, err
	}

	used.Route = stored
	used.Definition = stored.Definition()
	c.relate(ctx, &used.Entry, stored)
	used.Warnings = termsWarnings(used.Entry, old)
	if u.MaxDataClassification == "" {
		used.Warnings = append(used.Warnings, placement.InheritanceWarnings(old, stored)...)
	}
	return used, index, nil
}

func isTrue(setting *bool) bool { return setting != nil && *setting }

// OnlyAccepts reports whether u accepts terms, and changes nothing else about the tenant's routes and tools.
func (u Use) OnlyAccepts() bool {
	u.bindsSchema = false
	u.Announced, u.ExpectAnnounced, u.ExpectTerms, u.ExpectDigest = false, nil, nil, ""
	if !isTrue(u.NoFiles) && !isTrue(u.History) { // they concern only as_tool
		u.NoFiles = nil
		u.History = nil
	}
	return u == Use{}
}

// acceptsChanges reports whether u accepts an offer that has changed since it was accepted. A use that
// changes a setting does so only if its sender has seen the terms.
func (u *Use) acceptsChanges() bool { return u.OnlyAccepts() || u.ExpectTerms != nil }

// accept gives a route's target the terms and details of an offer, as far as u accepts them.
func (u *Use) accept(t *placement.Target, e *Entry) {
	if t.Terms == nil || u.acceptsChanges() {
		t.Terms = new(e.Terms)
		t.Pinned = e.Details
		t.BindsSchema = u.bindsSchema

		stillAnnounced := t.Announced != nil && e.Announced != nil && t.Announced.Terms == e.Announced.Terms
		if !stillAnnounced {
			t.Announced = nil
		}
	}

	t.Pinned = cmp.Or(t.Pinned, e.Details)
	if u.Announced && e.Announced != nil {
		t.Announced = e.Announced
	}
}

// termsWarnings says that a use has accepted other terms than those of the route old, or has left a
// changed offer unaccepted. used is the entry after the use.
func termsWarnings(used Entry, old *placement.Route) []string {
	if used.State != InUse {
		return []string{fmt.Sprintf("The offer has changed, and now has the terms: %s. The accepted terms stay: %s. "+
			"To accept the change, run 'agentos offers use %s/%s' without other settings.",
			describeTerms(&used.Terms), describeTerms(used.Accepted), used.Organization, used.AgentID)}
	}

	former := used
	former.compare(old)
	if *former.Accepted == *used.Accepted {
		return nil
	}
	return []string{fmt.Sprintf("The accepted terms have changed from %s to %s.",
		describeTerms(former.Accepted), describeTerms(used.Accepted))}
}

func describeTerms(t *negotiation.Terms) string {
	text := t.Price()
	if t.Subcontracts {
		text += ", with subcontracting"
	}
	if t.Repeatable {
		text += ", repeatable"
	}
	return text
}

// unchanged returns fault.Conflict if e is worse than u expects.
func (u *Use) unchanged(e *Entry) error {
	worse := func(terms, expected *negotiation.Terms) bool {
		return expected != nil && (terms.Exceeds(expected) || terms.Subcontracts && !expected.Subcontracts)
	}
	switch {
	case worse(&e.Terms, u.ExpectTerms):
		return fault.New(fault.Conflict,
			"Cannot accept the offer: the terms have changed, and the price is now %s. Review the offer and retry.",
			e.Terms.Price()).With("reason", PriceChanged)
	case e.Announced != nil && worse(&e.Announced.Terms, u.ExpectAnnounced):
		return fault.New(fault.Conflict,
			"Cannot accept the offer: the seller has scheduled new terms, with a price of %s. Review the offer and retry.",
			e.Announced.Terms.Price()).
			With("reason", PriceChanged)
	case u.ExpectDigest != "" && u.ExpectDigest != e.Digest:
		return fault.New(fault.Conflict,
			"Cannot accept the offer: its description or schemas have changed. Review the offer and retry.").With("reason", DetailsChanged)
	}
	return nil
}

// current fetches an offer, and waits until this node's placement knows the grant that comes with it.
func (c *Catalog) current(ctx context.Context, tenantID, organization, agentID string) (*Entry, error) {
	p, err := c.seller(ctx, organization)
	if err != nil {
		return nil, err
	}
	o, err := fetchOne(ctx, c.o.Peers, p, tenantID, agentID)
	if err != nil {
		return nil, err
	}
	if err := o.Details.Normalize("details", c.o.CheckSchema); err != nil {
		return nil, fault.New(fault.Conflict, "Cannot accept the offer: it has an invalid schema. %s", fault.Of(err).Message)
	}
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()

	entry := o.entry(p.Organization)
	missing := "its capabilities"
	err = c.o.Peers.Refresh(ctx, p.ID, func(node *registry.Peer) bool {
		known, _ := c.o.Peerings.ByID(p.ID)
		missing = "the offer in capabilities.offers"
		if !slices.ContainsFunc(node.Capabilities.Offers, func(s registry.OfferSummary) bool {
			reported := s.At(time.Now()).Terms // an older, higher price would make the target look refusing
			return s.TenantID == tenantID && s.AgentID == agentID && !reported.Exceeds(&entry.Terms)
		}) {
			return false
		}
		missing = "a grant for the agent with runs:create and runs:read in capabilities.grants"
		return slices.ContainsFunc(known.Imports, func(g registry.Grant) bool {
			return g.LocalTenantID == tenantID && g.Allows(agentID) && g.MissingScope() == ""
		})
	})
	if err != nil {
		return nil, fault.New(fault.Unavailable, "The seller %s did not report %s within %v.", p.Organization, missing, refreshTimeout).
			With("service", "peer").With("peer", p.Organization)
	}
	return &entry, nil
}

// routeFor returns the route that uses the offer, and the stored one that it replaces, or nil.
func (c *Catalog) routeFor(
	ctx context.Context, tenantID string, routes map[string]*placement.Route, e *Entry, u *Use,
) (_, old *placement.Route, err error) {
	_, _, err = c.o.Agents.GetAgent(ctx, storage.Read{}, tenantID, e.AgentID)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return nil, nil, err
	}
	route := placement.Route{
		ID: identifier(id.Route, e.Organization+"_"+e.AgentID), Match: placement.Match{AgentID: e.AgentID},
	}

	if old = routes[e.AgentID]; old != nil {
		route = *old
		route.Targets = slices.Clone(old.Targets)
	} else if err == nil {
		route.Targets = []placement.Target{{Local: true}}
	}
	i := e.targetIn(&route)
	if i < 0 {
		if i = len(route.Targets); i > 0 && !u.Also {
			return nil, nil, fault.New(fault.Conflict,
				"Cannot accept the offer: the tenant already runs agent %s locally or through a route; use --also to add seller "+
					"%s as another destination.",
				e.AgentID, e.Organization).With("field", "use.also")
		}

		added := placement.Target{Organization: e.Organization, SellerTenantID: e.sellerID}
		if u.NoRedact || u.PolicyID != "" {
			added.Redact = &u.PolicyID
		}
		route.Targets = append(route.Targets, added)

		extended := placement.Definition{Route: route, NoClientTools: u.NoClientTools}
		if err := c.o.Routes.Inherit(&extended, old); err != nil {
			return nil, nil, err
		}
		route = extended.Route
	}
	t := &route.Targets[i]
	switch {
	case u.NoRedact || u.PolicyID != "":
		route.SetRedaction(i, u.PolicyID)
	case t.Terms == nil: // otherwise the tenant has chosen already
		route.SetRedaction(i, cmp.Or(route.RedactionOf(t), placement.DefaultRuleset))
	}
	u.accept(t, e)
	t.MaxDataClassification = cmp.Or(u.MaxDataClassification, t.MaxDataClassification)
	route.RequireReceipts = route.RequireReceipts || u.RequireReceipts
	shareOffer(&route, t)

	if u.OnFailure != "" {
		route.OnFailure = u.OnFailure
		route.SlowAfterMS = nil // the put keeps it if it still applies
	}
	return &route, old, nil
}

// checkResale keeps a broker from accepting a new output schema while its own offer promises the former
// one. The supplier would execute each resold run, and then find no answer that fits both.
func (c *Catalog) checkResale(ctx context.Context, e *Entry, old *placement.Route, accepted *placement.Target) error {
	i := e.targetIn(old)
	if i < 0 || old.Targets[i].Pinned == nil || e.openSchema {
		return nil
	}

	former := old.Targets[i].Pinned.OutputSchema
	if len(former) == 0 || agent.ExtendsSchema(former, accepted.Pinned.OutputSchema) {
		return nil
	}

	return c.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		offers, err := registry.TenantOffers(r, old.TenantID, e.AgentID)
		if err != nil || !slices.ContainsFunc(offers, func(o registry.Offer) bool { return o.FixesSchema() }) {
			return err
		}

		own, err := c.o.Agents.Commands().Agent(r, old.TenantID, e.AgentID)
		if err != nil || !agent.ExtendsSchema(former, own.OutputSchema) {
			return nil // a missing agent takes no runs
		}
		return fault.New(fault.Conflict, "Cannot accept the new output schema: you resell %s with the former one. "+
			"Your own agent must get the new output_schema first.", e.AgentID).With("reason", string(run.VerdictSchemaChanged))
	})
}

// shareOffer gives an accepted offer to the seller's other targets that have one, such as that of a
// single node. Their runs would otherwise keep the former terms.
func shareOffer(route *placement.Route, accepted *placement.Target) {
	for i := range route.Targets {
		t := &route.Targets[i]

		sameSeller := t.Organization == accepted.Organization && t.SellerTenantID == accepted.SellerTenantID
		if sameSeller && t.Terms != nil {
			t.Terms = accepted.Terms
			t.Announced = accepted.Announced
			t.Pinned = accepted.Pinned
			t.BindsSchema = accepted.BindsSchema
		}
	}
}
