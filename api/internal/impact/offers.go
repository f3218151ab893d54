package impact

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/reach"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy"
)

// copiesStay is the problem of an offer whose customer keeps runs for longer than the seller.
const copiesStay = "the customer's tenant keeps inputs and answers after your copies expire; " +
	"to delete them too, put the offer with --follow-retention"

// OfRetention warns of the customers whose runs outlast the seller's copies, after the tenant has got
// a retention period.
func (c *Checker) OfRetention() []string {
	offers, _ := registry.TenantOffers(c.o.Store, c.o.TenantID, "")

	return c.warnOf(offers, func(o *registry.Offer, p *registry.Peering) []string {
		if !p.Local.Customer {
			return nil
		}

		periods, known := c.retentionOf(o)
		if !known || !tenancy.ShorterRetention(cmp.Or(periods.agent, periods.seller), periods.customer) {
			return nil
		}
		return []string{copiesStay}
	})
}

// offerWarnings returns the warnings about everything that fails in the runs under the offers.
func (c *Checker) offerWarnings(offers []registry.Offer, change Change) []string {
	return c.warnOf(offers, func(o *registry.Offer, p *registry.Peering) []string { return c.problems(o, p, change) })
}

// warnOf returns one warning for each problem of an offered agent, with the buyers that have it.
func (c *Checker) warnOf(offers []registry.Offer, problems func(*registry.Offer, *registry.Peering) []string) []string {
	type problem struct{ agentID, text string }
	buyers := map[problem][]string{}

	for _, o := range offers {
		p, err := registry.GetPeering(c.o.Store, o.PeeringID)
		if err != nil || !o.GrantedBy(&p) {
			continue
		}

		for _, text := range problems(&o, &p) {
			key := problem{o.AgentID, text}
			buyers[key] = append(buyers[key], o.Organization+"/"+o.PartnerTenantID)
		}
	}

	var warnings []string
	for found, names := range buyers {
		who := "a buyer"
		if c.o.NameBuyers {
			who = fault.Enumerate(sortedSet(names))
		}
		warnings = append(warnings, fmt.Sprintf("The offer of %s to %s: %s.", found.agentID, who, found.text))
	}
	return sortedSet(warnings)
}

// problems returns what fails in the runs under an offer, each with its remedy.
func (c *Checker) problems(o *registry.Offer, p *registry.Peering, change Change) []string {
	reached := c.reach(o.TenantID, o.AgentID)
	grant, _ := p.Export(o.PartnerTenantID)
	found := memoryProblems(o, &grant, reached)

	if len(reached.PersonalServers) > 0 {
		found = append(found, "its calls of "+fault.Enumerate(reached.PersonalServers)+" need a personal login, and are denied in "+
			"a buyer's runs; use a tool with a shared login or client credentials")
	}

	if reached.NeedsUser {
		found = append(found, "its memory or tools are per user, so their calls fail in runs that name no user; "+
			"tell the buyer to send context.user_id, or user in chat requests")
	}

	if supplied := c.suppliedAgents(o, reached); len(supplied) > 0 && !o.At(time.Now()).Terms.Subcontracts {
		found = append(found, "its calls of "+fault.Enumerate(supplied)+" go to another organisation or tenant, and fail; "+
			"put the offer with --subcontracts")
	}

	sold, err := c.o.Definitions.Agent(c.o.Store, o.TenantID, o.AgentID)
	if err == nil && c.o.NeedsSupplier(sold) && !o.At(time.Now()).Terms.Subcontracts {
		found = append(found, "it has neither instructions nor tools, and a route sends its runs elsewhere, so they are "+
			"refused; put the offer with --subcontracts")
	}

	// The seller operates its customers' tenants. The keys of any other tenant are not its business.
	if p.Local.Customer && c.mixesUsers(o, map[string]bool{}) && c.usedByMembers(o) {
		found = append(found, "the customer's members can read each other's entries through its memory; set memory_owner to user")
	}

	if p.Local.Customer && c.keepsRunsLonger(o) {
		found = append(found, copiesStay)
	}

	return append(found, c.schemaProblems(o, p, change)...)
}

// keepsRunsLonger reports whether the customer's runs outlast the agent's retention period. If the
// agent has none, it reports whether they stay for ever although the seller's copies don't.
func (c *Checker) keepsRunsLonger(o *registry.Offer) bool {
	periods, known := c.retentionOf(o)
	if !known {
		return false
	}

	if periods.agent == nil {
		return periods.seller != nil && periods.customer == nil
	}
	return tenancy.ShorterRetention(periods.agent, periods.customer)
}

// retention has the periods that apply to the runs under an offer. nil means for ever.
type retention struct{ agent, seller, customer *int64 }

// retentionOf reports false if a period can't be read, or the customer follows the seller's periods.
func (c *Checker) retentionOf(o *registry.Offer) (_ retention, known bool) {
	sold, noAgent := c.o.Definitions.Agent(c.o.Store, o.TenantID, o.AgentID)
	seller, noSeller := tenancy.GetTenant(c.o.Store, o.TenantID)
	customer, noCustomer := tenancy.GetTenant(c.o.Store, o.PartnerTenantID)
	if o.FollowRetention || cmp.Or(noAgent, noSeller, noCustomer) != nil {
		return retention{}, false
	}
	return retention{sold.RunRetentionMS, seller.RunRetentionMS, customer.RunRetentionMS}, true
}

func memoryProblems(o *registry.Offer, g *registry.Grant, reached *reach.Set) (found []string) {
	var namespaces, scopes []string
	for _, m := range reached.Memory {
		included := m.SharedNamespace == "" && o.IncludesPrivateMemory()
		switch {
		case !consented(o, m):
			namespaces = append(namespaces, m.SharedNamespace)
		case !included && !slices.Contains(g.Scopes, m.Scope):
			scopes = append(scopes, string(m.Scope))
		}
	}

	if len(namespaces) > 0 {
		found = append(found, "its runs can't use the tools that share the memory namespaces "+
			fault.Enumerate(sortedSet(namespaces))+"; to allow them, put the offer with --share-memory")
	}
	if len(scopes) > 0 {
		all := slices.Clone(scopes)
		for _, scope := range g.Scopes {
			all = append(all, string(scope))
		}
		found = append(found, "its memory calls fail, because the grant lacks "+
			fault.Enumerate(sortedSet(scopes))+"; to allow them, use 'agentos grants put BUYER --scopes "+
			strings.Join(sortedSet(all), ",")+"'")
	}
	return found
}

// consented reports whether the memory is private, or the offer shares it.
func consented(o *registry.Offer, m reach.Memory) bool {
	return m.SharedNamespace == "" || o.SharesAnyNamespace() || slices.Contains(o.SharedNamespaces, m.SharedNamespace)
}

// suppliedAgents returns the called agents that only another organisation or tenant can execute.
func (c *Checker) suppliedAgents(o *registry.Offer, reached *reach.Set) (agentIDs []string) {
	foreign := func(organization string) bool { return organization != c.o.Organization }

	for _, a := range reached.Agents {
		route := c.o.Routes[a.ID]
		routedAway := a.ID != o.AgentID && route != nil && !slices.ContainsFunc(route.Targets, func(t placement.Target) bool {
			mayBeMember := t.StackID != "" && a.Defined
			return t.Local || mayBeMember
		})

		if routedAway || slices.ContainsFunc(a.Organizations, foreign) {
			agentIDs = append(agentIDs, a.ID)
		}
	}
	return agentIDs
}

// schemaProblems returns what a change of the schemas means for the buyer of an offer.
func (c *Checker) schemaProblems(o *registry.Offer, p *registry.Peering, change Change) []string {
	replaces := change.Input || change.Output
	if !replaces || !c.changesOffered(o, change) {
		return nil
	}

	if change.Output && o.FixesSchema() {
		return []string{"if the buyer has accepted the previous schema of the output, its runs are refused or fail until it " +
			"accepts the offer again; unless this undoes a change, offer the new schema under another agent id"}
	}

	remedy := "ask the buyer to accept the offer again"
	if p.Local.Customer {
		remedy = "put the offer again"
	}
	return []string{"if the buyer has accepted the previous schema, its runs may be refused; " + remedy}
}

// changesOffered reports whether the change is one of the offered agent or tool itself.
func (c *Checker) changesOffered(o *registry.Offer, change Change) bool {
	if change.ToolID == "" {
		return change.AgentID == o.AgentID
	}

	a, err := c.o.Definitions.Agent(c.o.Store, o.TenantID, o.AgentID)
	return err == nil && a.OnlyTool == change.ToolID
}

// OfRoute returns the warnings that the tenant's offers would get if they were put after the route.
func (c *Checker) OfRoute(route *placement.Route) []string {
	if route.Match.AgentID == "" {
		return nil
	}
	return sortedSet(c.OfChange(Change{AgentID: route.Match.AgentID}))
}
