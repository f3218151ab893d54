package offer

import (
	"cmp"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Commands are the store commands that change offers.
type Commands struct {
	agents *agent.Commands
	routes *placement.Commands
	add    storage.Call[addArgs, Added]
	remove storage.Call[removeArgs, struct{}]

	putGrant    storage.Call[putGrantArgs, GrantChange]
	deleteGrant storage.Call[deleteGrantArgs, struct{}]
}

// Define adds the package's commands to reg. agents and routes must belong to the same registry.
func Define(reg *storage.Registry, agents *agent.Commands, routes *placement.Commands) *Commands {
	c := &Commands{agents: agents, routes: routes}
	c.add = storage.Define(reg, "offer.add", c.evalAdd)
	c.remove = storage.Define(reg, "offer.remove", c.evalRemove)
	c.putGrant = storage.Define(reg, "grant.put", c.evalPutGrant)
	c.deleteGrant = storage.Define(reg, "grant.delete", evalDeleteGrant)
	reg.Declare(agent.OnDelete(c.removeAll))
	reg.Declare(registry.CheckGrant(c.checkRunLimit))
	return c
}

type addArgs struct {
	By        tenancy.By `json:"by"`
	PeeringID string     `json:"peering_id"`
	Request   Request    `json:"request"`
	// Agent is the agent to create for a tool or a model.
	Agent *agent.Agent `json:"agent,omitempty"`
	// Key is for a customer that doesn't exist yet.
	Key *tenancy.CustomerKey `json:"key,omitempty"`
	// PseudonymKey is for a local peering that needs its first key.
	PseudonymKey string `json:"pseudonym_key,omitempty"`
	// KeepsAnnounced says that the request's terms don't replace an announced price.
	KeepsAnnounced bool `json:"keeps_announced,omitempty"`
	// EndsKeepGrant says that the request's keep_grant is false, and not just omitted.
	EndsKeepGrant bool `json:"ends_keep_grant,omitempty"`
	// Contacts is as in putGrantArgs.
	Contacts map[string][]string `json:"contacts,omitempty"`
}

// Added is the result of Seller.Add.
type Added struct {
	Offer    Listed   `json:"offer"`
	Created  bool     `json:"created"`
	Warnings []string `json:"warnings"`
	// KeyID and Secret are set if the offer has created its customer.
	KeyID  string `json:"key_id,omitempty"`
	Secret string `json:"-"`
}

func (c *Commands) evalAdd(tx storage.Tx, a addArgs) (done Added, err error) {
	req := &a.Request
	p, err := a.peering(tx, &done)
	if err != nil {
		return done, err
	}
	if err := a.checkPeering(&p); err != nil {
		return done, err
	}
	if err := c.putWrapper(tx, &a); err != nil {
		return done, err
	}
	if _, err := c.offeredAgent(tx, req.TenantID, req.AgentID); err != nil {
		return done, err
	}

	former, err := readGrant(tx, &p, req.TenantID, req.PartnerTenantID)
	if err != nil {
		return done, err
	}
	stored := former.offerOf(req.AgentID)
	done.Created = stored == nil
	if err := a.By.Unchanged("offer", stored != nil, cmp.Or(stored, new(registry.Offer)).UpdatedAt); err != nil {
		return done, err
	}

	w, err := c.edit(tx, a.By, former)
	if err != nil {
		return done, err
	}
	w.request = req
	w.Contacts = a.Contacts
	if err := w.apply(&a, stored); err != nil {
		return done, err
	}
	if err := w.write(); err != nil {
		return done, err
	}

	w.reportAddedScopes()
	if err := w.reportPause(); err != nil {
		return done, err
	}
	w.listContacts()
	done.Warnings = slices.Concat(w.change.Warnings, w.change.Notices)

	o := w.offers[len(w.offers)-1]
	if p, err = registry.GetPeering(tx, p.ID); err != nil {
		return done, err
	}
	if err := c.serveCustomer(tx, &a, &p, o, &done); err != nil {
		return done, err
	}
	done.Offer = listed(*o, &p, tx.Now())
	return done, nil
}

// checkPeering refuses a peering that can't get a grant into the request's tenant.
func (a *addArgs) checkPeering(p *registry.Peering) error {
	if !p.Live() {
		return fault.New(fault.Conflict, "Cannot create or update the offer: peering %s is %s.", p.ID, p.State)
	}
	if g, found := p.Export(a.Request.PartnerTenantID); found && g.LocalTenantID != a.Request.TenantID {
		return fault.New(fault.Conflict,
			"Cannot offer this tenant's agent: buyer %s/%s already has a grant for local tenant %s. A buyer can have only one "+
				"grant, so delete the existing grant first.",
			p.Organization, g.TenantID, g.LocalTenantID).With("field", "offer.tenant_id")
	}
	return nil
}

// reportAddedScopes warns of the scopes that the grant's agents without an offer gain.
func (w *grantWriter) reportAddedScopes() {
	had := func(s tenancy.Scope) bool { return slices.Contains(w.former.grant.Scopes, s) }
	added := slices.DeleteFunc(slices.Clone(w.next.Scopes), had)
	if len(added) > 0 && len(w.Grant.Agents) > 0 {
		w.warn("The scopes %v are added to the grant and also apply to its other agents.", added)
	}
}

// putWrapper stores the agent that stands for an offered tool or model, if the request has one.
func (c *Commands) putWrapper(tx storage.Tx, a *addArgs) error {
	if a.Agent == nil {
		return nil
	}
	tenantID, wrapper := a.Request.TenantID, *a.Agent

	existing, err := c.agents.Agent(tx, tenantID, wrapper.ID)
	switch {
	case fault.Is(err, fault.NotFound):
	case err != nil:
		return err
	case wrapper.OnlyTool != "" && existing.OnlyTool == wrapper.OnlyTool:
		wrapper = *existing
		wrapper.Description = a.Agent.Description
		wrapper.InputSchema = a.Agent.InputSchema
	case wrapper.OnlyTool == "" && existing.Details().Kind == agent.KindModel && existing.ModelRef == wrapper.ModelRef:
		return nil
	default:
		return fault.New(fault.Conflict, "Agent %s already exists in the tenant; choose a different id.",
			wrapper.ID).With("field", "offer.agent_id")
	}

	by := a.By.In(tenantID)
	by.Editions = "" // they are the offer's
	return c.agents.PutAgent(tx, by, &wrapper)
}

type removeArgs struct {
	By    tenancy.By     `json:"by"`
	Offer registry.Offer `json:"offer"`
}

func (c *Commands) evalRemove(tx storage.Tx, a removeArgs) (none struct{}, err error) {
	named := registry.Grant{TenantID: a.Offer.PartnerTenantID, LocalTenantID: a.Offer.TenantID}
	o, err := registry.GetOffer(tx, a.Offer.PeeringID, &named, a.Offer.AgentID)
	if err != nil || o == nil {
		return none, cmp.Or(err, errNoOffer())
	}
	if err := a.By.Unchanged("offer", true, o.UpdatedAt); err != nil {
		return none, err
	}
	return none, c.withdraw(tx, a.By, o)
}

// withdraw deletes an offer, and takes its agent out of the grant. The grant itself stays, because
// the buyer follows its open runs under it.
func (c *Commands) withdraw(tx storage.Tx, by tenancy.By, o *registry.Offer) error {
	p, err := registry.GetPeering(tx, o.PeeringID)
	if err != nil {
		return err
	}
	former, err := readGrant(tx, &p, o.TenantID, o.PartnerTenantID)
	if err != nil {
		return err
	}

	// A grant for all agents can't lose the agent, and gives nothing away if the agent is gone.
	_, noAgent := c.agents.Agent(tx, o.TenantID, o.AgentID)
	harmless := former.grant.Agents == nil && fault.Is(noAgent, fault.NotFound)
	if harmless || !former.allows(o.AgentID) {
		return o.Withdraw(tx, by)
	}

	w, err := c.edit(tx, by, former)
	if err != nil {
		return err
	}
	w.Prune = true
	w.Grant.withdraw(o.AgentID)
	if len(w.Grant.Agents) > 0 { // the agents without an offer may need any of the scopes
		w.Grant.Scopes = sortedScopes(former.grant.Scopes)
	}
	return w.write()
}

// removeAll removes the offers of an agent that is deleted. The grants lose it too, so that a new
// agent with the same id isn't shared by accident.
func (c *Commands) removeAll(tx storage.Tx, by tenancy.By, agentID string) error {
	offers, err := registry.TenantOffers(tx, by.TenantID, agentID)
	for i := 0; i < len(offers) && err == nil; i++ {
		err = c.withdraw(tx, by, &offers[i])
	}
	return err
}

func errNoOffer() error {
	return fault.New(fault.NotFound, "There is no such offer; see GET /v1/federation/offers for the existing offers.")
}
