package api

import (
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/local"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// buyers returns the route, opened to the scope offers:use.
func (r Route) buyers() Route {
	r.Or = tenancy.OffersUse
	return r.customers()
}

// customers returns the route, opened to the role tenant_customer.
func (r Route) customers() Route {
	r.Customers = true
	return r
}

// checkCustomer closes every route to the role tenant_customer that isn't open to it or to members. Of
// the peerings, the scope offers:use reaches only local ones.
func (c *call) checkCustomer() error {
	if name := c.params.ByName("peering_id"); c.route.Or == tenancy.OffersUse && name != "" &&
		name != id.LocalPeerings && !id.IsLocalPeering(name) && !c.auth.Has(tenancy.PlatformRead) {
		return errScope(tenancy.PlatformAdmin)
	}
	switch {
	case c.route.Scope == tenancy.PeersRead && !c.auth.Has(tenancy.PlatformRead) && c.s.o.Offered.IsCustomer(c.auth):
		return fault.New(fault.Forbidden, "This operation is not available to a customer.")
	case !c.auth.HasRole(tenancy.RoleTenantCustomer):
		return nil
	case c.route.Customers || c.route.Members != "":
		return c.s.o.Offered.RequireCustomer(c.ctx(), c.auth.TenantID)
	}
	return fault.New(fault.Forbidden, "This operation is not available to the role tenant_customer.")
}

// admitLocal is admitPeer for a call between two tenants of this cluster.
func (c *call) admitLocal(by *local.Caller) (err error) {
	p := &callingPeer{id: by.ID, claims: by.Claims, local: by}
	if p.peering, err = by.Peering(); err != nil {
		return err
	}
	if c.peer = p; c.route == nil || c.route.Node {
		return nil
	}
	p.scopes = p.claims.Scopes
	return c.actAs(p.claims.CallerTenantID)
}

// streamOwner returns the tenant against whose share of the node's streams a call counts. For a local
// sale that is the buyer, so that one customer can't use up the share that all others need.
func (c *call) streamOwner() string {
	if c.peer != nil && c.peer.local != nil {
		return c.peer.tenantID
	}
	return c.auth.TenantID
}

// customerAccess says how a customer calls an offered agent.
type customerAccess struct {
	TenantID  string `json:"tenant_id"`
	KeyID     string `json:"key_id,omitempty"`
	Secret    string `json:"secret,omitempty"`
	OpenAIURL string `json:"openai_url"`
	MCPURL    string `json:"mcp_url"`
	A2AURL    string `json:"a2a_url"`

	A2AWholeURL string `json:"a2a_whole_url"`
}

func (c *call) customerAccess(added *offer.Added) customerAccess {
	base := c.s.o.About.APIURL
	a2a := base + "/a2a/" + added.Offer.AgentID

	return customerAccess{
		TenantID: added.Offer.PartnerTenantID, KeyID: added.KeyID, Secret: added.Secret,
		OpenAIURL: base + "/v1", MCPURL: base + "/mcp", A2AURL: a2a + "/", A2AWholeURL: a2a + wholeVerb + "/",
	}
}

// refuseLocal returns an error if the call would change a local peering other than by its grant or by
// beginning a new ledger.
func (c *call) refuseLocal(name string) error {
	if name != id.LocalPeerings && !id.IsLocalPeering(name) {
		return nil
	}
	p, _, err := c.s.o.Peerings.Get(c.ctx(), storage.Read{}, name)
	const path = "/v1/federation/peerings/{peering_id}"
	switch {
	case name == id.LocalPeerings && fault.Is(err, fault.NotFound):
	case err != nil, !p.IsLocal(), c.served.Template == path+"/exports", c.served.Template == path+":reattach":
		return err
	}
	return fault.New(fault.Conflict, "%s connects tenants of this cluster; this operation must name a peering with another "+
		"cluster. To stop selling, delete the offer, or disable or delete the buyer's tenant.", name)
}

// ownLedgers returns the buyer's side of the local ledgers of the caller's tenant that name selects.
func (c *call) ownLedgers(read storage.Read, name string) (all []ledger.Ledger, err error) {
	own := slices.DeleteFunc(c.s.o.Offered.Purchases(c.auth.TenantID), func(p registry.Peering) bool {
		return name != id.LocalPeerings && name != p.ID
	})
	if len(own) == 0 && name != id.LocalPeerings {
		return nil, fault.New(fault.NotFound, "There is no peering %q.", name)
	}
	for _, p := range own {
		some, err := c.s.o.Ledger.Ledgers(c.ctx(), read, p.ID)
		if err != nil {
			return nil, err
		}
		all = append(all, slices.DeleteFunc(some, func(l ledger.Ledger) bool { return l.Role != ledger.Origin })...)
	}
	return all, nil
}

// namedLedgers keeps the ledgers that name stands for: an organisation, a buying tenant of this cluster,
// or all of those. A peer goes before a tenant of the same name, so that no export has both.
func namedLedgers(all []ledger.Ledger, name string) []ledger.Ledger {
	named := func(l ledger.Ledger) bool {
		return !l.IsLocal() && (l.Organization == name || name == id.LocalPeerings && l.PeeringID == name)
	}
	if !slices.ContainsFunc(all, named) {
		named = func(l ledger.Ledger) bool {
			return l.IsLocal() && (name == id.LocalPeerings || name == l.Local.BuyerID || name == l.Organization)
		}
	}
	return slices.DeleteFunc(all, func(l ledger.Ledger) bool { return !named(l) })
}

func errScope(scope tenancy.Scope) error {
	return fault.New(fault.Forbidden, "The credential lacks the required scope %s.", scope).With("scope", string(scope))
}
