package offer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/reach"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// grantFor returns a copy of the partner's grant, or a new one without agents, with r's limits on cost.
func grantFor(store storage.Reader, p *registry.Peering, r *Request) (registry.Grant, error) {
	g, ok := p.Export(r.PartnerTenantID)
	switch {
	case !ok:
		g = registry.Grant{TenantID: r.PartnerTenantID, LocalTenantID: r.TenantID, Agents: []string{}}
		if p.IsLocal() && p.Local.Customer { // unlike the customer's own quota, the grant's counts child runs
			buyer, err := tenancy.GetTenant(store, r.PartnerTenantID)
			if err != nil {
				return g, err
			}
			g.Quotas = &registry.GrantQuotas{MaxConcurrentRuns: buyer.Quotas.Runs.MaxConcurrentRuns}
		}
	case g.LocalTenantID != r.TenantID:
		return g, fault.New(fault.Conflict,
			"Cannot offer this tenant's agent: buyer %s/%s already has a grant for local tenant %s. A buyer can have only one "+
				"grant, so delete the existing grant first.",
			p.Organization, g.TenantID, g.LocalTenantID).With("field", "offer.tenant_id")
	}
	g.Scopes, g.Agents = slices.Clone(g.Scopes), slices.Clone(g.Agents)
	if r.Budget != nil || r.MaxRunCostUSD != nil {
		quotas := *cmp.Or(g.Quotas, &registry.GrantQuotas{})
		quotas.MaxRunCostUSD = cmp.Or(r.MaxRunCostUSD, quotas.MaxRunCostUSD)
		if b := r.Budget; b != nil {
			quotas.Budget = &quota.GrantBudget{MaxCostUSD: *b.MaxCostUSD, Window: b.Window, LowerCap: b.LowerCap}
		}
		g.Quotas = &quotas
	}
	return g, nil
}

// extend changes g so that the partner can run the offered agent.
func (c *Commands) extend(
	r storage.Reader, g *registry.Grant, o *registry.Offer, consent consent,
) (warnings []string, err error) {
	if g.Agents == nil && !o.KeepGrant {
		command, err := narrow(r, o, o.AgentID)
		if err != nil {
			return nil, err
		}
		return nil, fault.New(fault.Conflict,
			"Cannot offer the agent: buyer %s/%s has a grant for all agents, and could run your other agents for free. "+
				"Restrict the grant first: %s. To offer the agent anyway, use --keep-grant.",
			o.Organization, g.TenantID, command).With("field", "offer.keep_grant")
	}
	// The grant may include agents without an offer. What changes for them needs a warning.
	plain := g.Agents == nil
	journal := o.Journal
	for _, agentID := range g.Agents {
		if agentID == o.AgentID {
			continue
		}
		offer, err := registry.GetOffer(r, o.PeeringID, g, agentID)
		if err != nil {
			return nil, err
		}
		if offer != nil && offer.Journal == registry.JournalFull {
			journal = offer.Journal
		}
		plain = plain || offer == nil
	}

	reached, err := reach.Of(r, c.agents, o.TenantID, o.AgentID)
	if err != nil {
		return nil, err
	}
	added, warnings, err := c.newScopes(r, g, o, reached, consent)
	if err != nil {
		return nil, err
	}
	share(o, reached.SharedNamespaces(), consent)

	g.Scopes = append(g.Scopes, added...)
	if plain && len(added) > 0 {
		warnings = append(warnings, fmt.Sprintf("The scopes %v are added to the grant and also apply to its other agents.", added))
	}
	if !g.Allows(o.AgentID) {
		g.Agents = append(g.Agents, o.AgentID)
	}
	switch {
	case !plain: // every agent of the grant has an offer that decides for itself
		g.Journal = journal
	case o.Journal == registry.JournalFull && g.Withholds():
		warnings = append(warnings, "The journal stays hidden from the partner for this agent too, because the grant withholds it.")
	}
	return warnings, nil
}

// keepOthersWithheld moves the restriction that o lifts from its grant into the grant's other offers.
func keepOthersWithheld(tx storage.Tx, by tenancy.By, o *registry.Offer) (warnings []string, err error) {
	offers, err := registry.ListOffers(tx, o.PeeringID)
	if err != nil {
		return nil, err
	}
	for _, other := range offers {
		sameGrant := other.PartnerTenantID == o.PartnerTenantID && other.TenantID == o.TenantID
		if !sameGrant || other.AgentID == o.AgentID || other.Journal != registry.JournalFull {
			continue
		}
		if err := other.Withhold(tx, by); err != nil {
			return nil, err
		}
		warnings = append(warnings, fmt.Sprintf(
			"The journal of %s stays withheld, except for runs that arrived while it was full.", other.AgentID))
	}
	return warnings, nil
}

// missingScopes returns the scopes that g lacks for runs under o. Memory is granted only if the agent
// uses it now and the offer doesn't include it, so that no later change of an agent or of g shares any.
func missingScopes(g *registry.Grant, o *registry.Offer, reached *reach.Set, consent consent) []tenancy.Scope {
	needed := registry.OfferScopes()

	// A grant may lack a scope in order to deny the key-value tools of called agents. Repeating an
	// earlier consent doesn't change that.
	forCalledAgents := consent == given && (o.IncludesPrivateMemory() || !o.ShareMemory)

	for _, scope := range []tenancy.Scope{tenancy.MemoryRead, tenancy.MemoryWrite} {
		grants := func(m reach.Memory) bool {
			included := m.SharedNamespace == "" && o.IncludesPrivateMemory()
			return m.Scope == scope && !included && (m.AgentID == o.AgentID || m.Search || forCalledAgents)
		}
		if !o.MemoryWithdrawn() && slices.ContainsFunc(reached.Memory, grants) {
			needed = append(needed, scope)
		}
	}

	return slices.DeleteFunc(needed, func(s tenancy.Scope) bool { return slices.Contains(g.Scopes, s) })
}

// narrow returns the command that restricts the grant of o to the agents of its other offers, and to
// those in also. The grant's other settings stay.
func narrow(r storage.Reader, o *registry.Offer, also ...string) (string, error) {
	offers, err := registry.ListOffers(r, o.PeeringID)
	agents := slices.Clone(also)
	for _, other := range offers {
		if other.PartnerTenantID == o.PartnerTenantID && other.TenantID == o.TenantID && other.AgentID != o.AgentID {
			agents = append(agents, other.AgentID)
		}
	}
	return fmt.Sprintf("'agentos grants put %s/%s --tenant %s --agents=%s'",
		cmp.Or(o.Organization, o.PeeringID), o.PartnerTenantID, o.TenantID, strings.Join(agents, ",")), err
}
