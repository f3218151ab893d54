package offer

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/tenancy"
)

// normalizeCustomer makes the request's customer its partner.
func (r *Request) normalizeCustomer() error {
	switch {
	case r.CustomerID == "":
		return nil
	case r.Organization != "" || r.PartnerTenantID != "":
		return fault.Invalid("offer.customer_id", "organization and partner_tenant_id must be omitted with customer_id.")
	case !id.Valid(r.CustomerID) || r.CustomerID == tenancy.PlatformName:
		return fault.Invalid("offer.customer_id",
			"customer_id must be 1 to %d characters of [A-Za-z0-9._-], and must not be \"platform\".", registry.MaxBuyerID)
	}
	r.Organization, r.PartnerTenantID = id.LocalPeerings, r.CustomerID
	return nil
}

// buyerField returns the field that names the buying tenant.
func (r *Request) buyerField() string {
	if r.CustomerID != "" {
		return "offer.customer_id"
	}
	return "offer.partner_tenant_id"
}

// peeringID returns the id of the request's peering. A local one need not exist yet. This
// organisation's name stands for another of its cells if one was paired, and else for this cluster.
func (r *Request) peeringID(store storage.Reader) (string, error) {
	if r.CustomerID == "" {
		p, err := registry.FindPeering(store, r.Organization)
		own, _ := registry.GetCluster(store) // without the record, no name is its own
		named := r.Organization == id.LocalPeerings || r.Organization == own.Organization
		if !p.IsLocal() && (!named || !fault.Is(err, fault.NotFound)) {
			return p.ID, err
		}
	}
	switch field := r.buyerField(); {
	case r.PartnerTenantID == r.TenantID:
		return "", fault.Invalid(field, "%s must not be the selling tenant, %s.", field, r.TenantID)
	case len(r.PartnerTenantID) > registry.MaxBuyerID:
		return "", fault.Invalid(field, "%s must be at most %d characters within a cluster.", field, registry.MaxBuyerID)
	}
	return id.OfLocalPeering(r.TenantID, r.PartnerTenantID), nil
}

// peering returns the offer's peering. It creates a local one if necessary, and a new customer, whose
// key it notes in done.
func (a *addArgs) peering(tx storage.Tx, done *Added) (none registry.Peering, err error) {
	if !id.IsLocalPeering(a.PeeringID) {
		return registry.GetPeering(tx, a.PeeringID)
	}
	req := &a.Request
	parties := registry.LocalParties{SellerID: req.TenantID, BuyerID: req.PartnerTenantID}
	seller, err := tenancy.GetTenant(tx, req.TenantID)
	if err := cmp.Or(err, tenancy.NotDeleting(tx, req.TenantID)); err != nil {
		return none, err
	}
	switch _, err = tenancy.GetTenant(tx, parties.BuyerID); {
	case err == nil:
		parties.Customer, err = req.checkBuyer(tx)
	case !fault.Is(err, fault.NotFound):
	case a.Key == nil:
		err = fault.New(fault.NotFound, "There is no tenant %s; to create it, use customer_id (--to-customer).",
			parties.BuyerID).With("field", req.buyerField())
	default:
		parties.Customer, done.KeyID = true, a.Key.ID
		err = tenancy.AddCustomer(tx, a.By, parties.BuyerID, seller, a.Key)
	}
	if err != nil {
		return none, err
	}
	return registry.EnsureLocalPeering(tx, a.By, parties, a.PseudonymKey)
}

// checkBuyer checks that an existing tenant can get the offer, and reports whether it is a customer.
func (r *Request) checkBuyer(store storage.Reader) (customer bool, err error) {
	buyerID := r.PartnerTenantID
	all, err := registry.LocalPeeringsOf(store, buyerID)
	if err = cmp.Or(err, tenancy.NotDeleting(store, buyerID)); err != nil {
		return false, err
	}
	for _, p := range slices.DeleteFunc(all, func(p registry.Peering) bool { return p.Local.BuyerID != buyerID }) {
		customer = customer || p.Local.Customer
		other, err := localOffer(store, &p, r.AgentID)
		if err != nil {
			return false, err
		}
		if other != nil && other.TenantID != r.TenantID {
			return false, fault.New(fault.Conflict, "The tenant %s already offers %s to %s; offer.agent_id must be another id.",
				other.TenantID, r.AgentID, buyerID).With("field", "offer.agent_id")
		}
	}
	if r.CustomerID != "" && !customer { // a mistyped id must not change the routes of a department
		return false, fault.New(fault.Conflict,
			"The tenant %s exists and is not a customer; customer_id must be a new id. To offer to that tenant, use --to %s/%[1]s.",
			buyerID, id.LocalPeerings).With("field", "offer.customer_id")
	}
	return customer, nil
}

// serveCustomer applies the settings that only a buyer in this cluster has. They are no part of a
// grant's definition.
func (c *Commands) serveCustomer(tx storage.Tx, a *addArgs, p *registry.Peering, o *registry.Offer, done *Added) error {
	if err := a.Request.setRetention(tx, p, o, done.KeyID != ""); err != nil {
		return err
	}
	if p.Local.Customer {
		if err := c.routeCustomer(tx, a.By, o, done); err != nil {
			return err
		}
	}
	return a.setPseudonymous(tx, p, o, done)
}

// setPseudonymous applies the request's choice to the peering. Without a choice, it warns of an offer
// under which suppliers learn a customer's id.
func (a *addArgs) setPseudonymous(tx storage.Tx, p *registry.Peering, o *registry.Offer, done *Added) error {
	switch choice := a.Request.Pseudonymous; {
	case choice != nil && *choice && !p.IsLocal():
		return fault.Invalid("offer.pseudonymous", "offer.pseudonymous must be omitted for a buyer in another cluster.")
	case choice != nil:
		return p.SetPseudonymous(tx, a.By, *choice, a.PseudonymKey)
	case p.Local.Customer && !p.Pseudonymous && o.Terms.Subcontracts:
		done.Warnings = append(done.Warnings, fmt.Sprintf(
			"Your suppliers see the id of the customer %s. To hide it, set pseudonymous (--pseudonymous); it then "+
				"starts with empty memory at the suppliers.", p.Local.BuyerID))
	}
	return nil
}

// setRetention applies follow_retention to the offer, and to its customer. It is on by default only for a
// new customer, because it would delete the runs of an existing one.
func (r *Request) setRetention(tx storage.Tx, p *registry.Peering, o *registry.Offer, newCustomer bool) error {
	o.FollowRetention = o.FollowRetention || newCustomer
	if r.FollowRetention != nil {
		o.FollowRetention = *r.FollowRetention
	}

	switch {
	case o.FollowRetention && !p.Local.Customer:
		return fault.Invalid("offer.follow_retention", "follow_retention must be omitted unless the buyer is a customer.")
	case o.FollowRetention:
		agent.FollowRetention(tx, o.PartnerTenantID, o.AgentID, o.TenantID)
	case p.Local.Customer:
		agent.UnfollowRetention(tx, o.PartnerTenantID, o.AgentID)
	}
	return o.Save(tx)
}

// localOffer returns the offer of an agent in a local peering, or nil.
func localOffer(r storage.Reader, p *registry.Peering, agentID string) (*registry.Offer, error) {
	return registry.GetOffer(r, p.ID, &registry.Grant{TenantID: p.Local.BuyerID, LocalTenantID: p.Local.SellerID}, agentID)
}

// routeCustomer accepts the first terms of an offer for its customer, and warns of later ones that the
// customer has to accept.
func (c *Commands) routeCustomer(tx storage.Tx, by tenancy.By, o *registry.Offer, done *Added) error {
	a, err := c.agents.Agent(tx, o.TenantID, o.AgentID)
	if err != nil {
		return err
	}

	binds, err := feature.AcceptedSchemas.IsOn(tx)
	if err != nil {
		return err
	}

	by.Editions = "" // they are the offer's
	routeID := string(id.Route) + a.ID
	target, err := c.routes.PutCustomerRoute(tx, by.In(o.PartnerTenantID), placement.Route{
		ID: routeID[:min(len(routeID), id.MaxLen)], TenantID: o.PartnerTenantID, Match: placement.Match{AgentID: a.ID},
		AdoptTimeout: true,
		Targets: []placement.Target{{
			Organization: o.Organization, SellerTenantID: o.TenantID, Terms: new(o.Terms), Pinned: new(c.details(tx, o.TenantID, a)),
			BindsSchema: binds,
		}},
	})
	if err != nil {
		return err
	}
	const warning = "The customer's runs %s until it accepts the new terms in the console, " +
		"or with POST /v1/federation/catalog/%s/%s:use."
	outdated := o.FixesSchema() && !agent.ExtendsSchema(target.Pinned.OutputSchema, a.OutputSchema)
	switch accepted := target.TermsAt(tx.Now()); {
	case o.Terms.Exceeds(accepted), outdated:
		done.Warnings = append(done.Warnings, fmt.Sprintf(warning, "are refused", o.Organization, a.ID))
	case o.Terms.Subcontracts && !accepted.Subcontracts:
		done.Warnings = append(done.Warnings, fmt.Sprintf(warning, "can't be subcontracted", o.Organization, a.ID))
	}
	return nil
}
