package offer

import (
	"cmp"
	"fmt"
	"time"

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
	c.remove = storage.Define(reg, "offer.remove", evalRemove)
	c.putGrant = storage.Define(reg, "grant.put", c.evalPutGrant)
	c.deleteGrant = storage.Define(reg, "grant.delete", evalDeleteGrant)
	reg.Declare(agent.OnDelete(removeAll))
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
	if !p.Live() {
		return done, fault.New(fault.Conflict, "Cannot create or update the offer: peering %s is %s.", p.ID, p.State)
	}
	offered, err := c.offeredAgent(tx, &a)
	if err != nil {
		return done, err
	}
	g, err := grantFor(tx, &p, req)
	if err != nil {
		return done, err
	}
	o, err := registry.GetOffer(tx, p.ID, &g, req.AgentID)
	if err != nil {
		return done, err
	}
	var announced *registry.AnnouncedTerms
	if done.Created = o == nil; o != nil && req.Terms != nil {
		announced = o.At(tx.Now()).Announced
	}
	if o, err = req.update(o, &p, tx.Now(), &a); err != nil {
		return done, err
	}
	if err := req.checkPrice(&p, offered, done.Created); err != nil {
		return done, err
	}
	if err := req.checkRoom(o, &g, offered); err != nil {
		return done, err
	}
	if err := o.InheritPrivateMemory(tx, &p); err != nil {
		return done, err
	}
	if err := req.setRetention(tx, &p, o, done.KeyID != ""); err != nil {
		return done, err
	}
	withheld := g.Withholds()
	if done.Warnings, err = c.extend(tx, &g, o, req.consent(o, done.Created)); err != nil {
		return done, err
	}
	if withheld && req.Journal != registry.JournalFull { // the operator may have restricted the grant since
		g.Journal = registry.JournalWithheld
	} else if withheld && !g.Withholds() {
		warnings, err := keepOthersWithheld(tx, a.By, o)
		if err != nil {
			return done, err
		}
		done.Warnings = append(done.Warnings, warnings...)
	}
	if announced != nil && !a.KeepsAnnounced && announced.Terms != *req.Terms {
		done.Warnings = append(done.Warnings, fmt.Sprintf("This replaces the announced price of %s, which was to take effect at %s.",
			announced.Terms.Price(), announced.From.Format(time.RFC3339)))
	}
	if p.Local.Customer {
		if err := c.routeCustomer(tx, a.By, o, offered, &done); err != nil {
			return done, err
		}
	}
	if err := a.setPseudonymous(tx, &p, o, &done); err != nil {
		return done, err
	}

	granting := p
	granting.Exports = []registry.Grant{g}
	done.Offer = listed(*o, &granting, tx.Now())
	return done, registry.PutOffer(tx, a.By, &p, o, g)
}

// offeredAgent returns the agent that is offered. For a tool or a model it stores the agent first.
func (c *Commands) offeredAgent(tx storage.Tx, a *addArgs) (*agent.Agent, error) {
	tenantID, agentID := a.Request.TenantID, a.Request.AgentID
	existing, err := c.agents.Agent(tx, tenantID, agentID)
	switch missing := fault.Is(err, fault.NotFound); {
	case missing && a.Agent == nil:
		return nil, fault.New(fault.NotFound, "The tenant %s has no agent %s. To resell a supplier's agent, "+
			"run 'agentos offers use', create an agent with the same id, and offer it with --subcontracts.",
			tenantID, agentID).With("field", "offer.agent_id")
	case a.Agent == nil || err != nil && !missing:
		return existing, err
	case missing:
	case a.Agent.OnlyTool != "" && existing.OnlyTool == a.Agent.OnlyTool:
		refreshed := *existing
		refreshed.Description, refreshed.InputSchema = a.Agent.Description, a.Agent.InputSchema
		a.Agent = &refreshed
	case a.Agent.OnlyTool == "" && existing.Details().Kind == agent.KindModel && existing.ModelRef == a.Agent.ModelRef:
		return existing, nil
	default:
		return nil, fault.New(fault.Conflict, "Agent %s already exists in the tenant; choose a different id.",
			agentID).With("field", "offer.agent_id")
	}
	by, stored := a.By.In(tenantID), *a.Agent
	by.Editions = "" // they are the offer's
	return &stored, c.agents.PutAgent(tx, by, &stored)
}

// update returns the offer that r makes of o, which is nil if there is none yet.
func (r *Request) update(o *registry.Offer, p *registry.Peering, now time.Time, a *addArgs) (*registry.Offer, error) {
	exists := o != nil
	if !exists {
		o = &registry.Offer{
			TenantID: r.TenantID, AgentID: r.AgentID, PeeringID: p.ID, Organization: p.Organization,
			PartnerTenantID: r.PartnerTenantID, FixedSchema: new(true), CreatedAt: now,
		}
		o.ID = o.OfferID()
	}
	if err := a.By.Unchanged("offer", exists, o.UpdatedAt); err != nil {
		return nil, err
	}
	o.Conditions, o.UpdatedAt = o.At(now), now
	o.Journal = cmp.Or(r.Journal, o.Journal, registry.JournalWithheld)
	o.KeepGrant = o.KeepGrant || r.KeepGrant
	o.FixedSchema = cmp.Or(r.FixedSchema, o.FixedSchema)
	if r.Stream != nil {
		o.Stream = *r.Stream
	}
	if r.Listed != nil {
		o.Listed = *r.Listed
	}
	switch {
	case r.Terms == nil:
	case a.KeepsAnnounced && o.Announced != nil:
		announced := *o.Announced
		if r.Terms.Subcontracts != o.Terms.Subcontracts {
			announced.Terms.Subcontracts = r.Terms.Subcontracts
		}
		if r.Terms.Repeatable != o.Terms.Repeatable {
			announced.Terms.Repeatable = r.Terms.Repeatable
		}

		o.Terms = *r.Terms
		o.Announced = &announced
	case r.From.IsZero():
		o.Terms, o.Announced = *r.Terms, nil
	case !exists:
		return nil, fault.Invalid("offer.from",
			"Cannot schedule a price change for an offer that does not exist yet; omit offer.from.")
	case !r.From.After(now):
		return nil, fault.Invalid("offer.from", "The start time of the price change (offer.from) must be in the future.")
	default:
		o.Announced = &registry.AnnouncedTerms{Terms: *r.Terms, From: r.From.UTC()}
	}
	return o, nil
}

type removeArgs struct {
	By    tenancy.By     `json:"by"`
	Offer registry.Offer `json:"offer"`
}

func evalRemove(tx storage.Tx, a removeArgs) (none struct{}, err error) {
	named := registry.Grant{TenantID: a.Offer.PartnerTenantID, LocalTenantID: a.Offer.TenantID}
	o, err := registry.GetOffer(tx, a.Offer.PeeringID, &named, a.Offer.AgentID)
	if err != nil || o == nil {
		return none, cmp.Or(err, errNoOffer())
	}
	if err := a.By.Unchanged("offer", true, o.UpdatedAt); err != nil {
		return none, err
	}
	p, err := registry.GetPeering(tx, o.PeeringID)
	if err != nil {
		return none, err
	}
	if g, _ := p.Export(o.PartnerTenantID); o.GrantedBy(&p) && g.Agents == nil && o.Restrictive() {
		command, err := narrow(tx, o)
		if err != nil {
			return none, err
		}
		return none, fault.New(fault.Conflict,
			"Cannot delete the offer: buyer %s/%s has a grant for all agents, and could run agent %s without the offer's "+
				"price and privacy settings. Restrict the grant first: %s.",
			p.Organization, g.TenantID, o.AgentID, command)
	}
	return none, registry.RemoveOffer(tx, a.By, o)
}

// removeAll removes the offers of an agent that is deleted. The grants lose it too, so that a new
// agent with the same id isn't shared by accident.
func removeAll(tx storage.Tx, by tenancy.By, agentID string) error {
	offers, err := registry.TenantOffers(tx, by.TenantID, agentID)
	for i := 0; i < len(offers) && err == nil; i++ {
		err = registry.RemoveOffer(tx, by, &offers[i])
	}
	return err
}

func errNoOffer() error {
	return fault.New(fault.NotFound, "There is no such offer; see GET /v1/federation/offers for the existing offers.")
}
