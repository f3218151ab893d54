package offer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// grantFor returns a copy of the partner's grant, or a new one without agents, with r's limits on cost.
func grantFor(p *registry.Peering, r *Request) (registry.Grant, error) {
	g, ok := p.Export(r.PartnerTenantID)
	switch {
	case !ok:
		g = registry.Grant{TenantID: r.PartnerTenantID, LocalTenantID: r.TenantID, Agents: []string{}}
	case g.LocalTenantID != r.TenantID:
		return g, fault.New(fault.Conflict, "%s/%s has a grant into the tenant %s, and can have only one; offer an agent of that "+
			"tenant, or remove the grant.", p.Organization, g.TenantID, g.LocalTenantID).With("field", "offer.tenant_id")
	}
	g.Scopes, g.Agents = slices.Clone(g.Scopes), slices.Clone(g.Agents)
	if r.Budget != nil || r.MaxRunCostUSD != nil {
		quotas := *cmp.Or(g.Quotas, &registry.GrantQuotas{})
		quotas.MaxRunCostUSD = cmp.Or(r.MaxRunCostUSD, quotas.MaxRunCostUSD)
		if b := r.Budget; b != nil {
			quotas.Budget = &quota.GrantBudget{MaxCostUSD: *b.MaxCostUSD, Window: b.Window}
		}
		g.Quotas = &quotas
	}
	return g, nil
}

// extend changes g so that the partner can run the offered agent.
func (c *Commands) extend(r storage.Reader, g *registry.Grant, o *registry.Offer, a *agent.Agent) (warnings []string, err error) {
	if g.Agents == nil && !o.KeepGrant {
		command, err := narrow(r, o, o.AgentID)
		if err != nil {
			return nil, err
		}
		return nil, fault.New(fault.Conflict, "%s/%s has a grant for all agents, which gives the others away. Narrow it first: %s. "+
			"Or confirm that it stays with --keep-grant.", o.Organization, g.TenantID, command).With("field", "offer.keep_grant")
	}
	// The grant may include agents without an offer. What changes for them needs a warning.
	plain := g.Agents == nil
	journal := o.Journal
	var others []*agent.Agent
	for _, agentID := range g.Agents {
		if agentID == a.ID {
			continue
		}
		offer, err := registry.GetOffer(r, o.PeeringID, g, agentID)
		if err != nil {
			return nil, err
		}
		other, err := c.agents.Agent(r, g.LocalTenantID, agentID)
		if err == nil {
			others = append(others, other)
		} else if !fault.Is(err, fault.NotFound) {
			return nil, err
		}
		if offer != nil && offer.Journal == registry.JournalFull {
			journal = offer.Journal
		}
		plain = plain || offer == nil
	}
	searches, err := c.reach(r, g.LocalTenantID, []*agent.Agent{a}, c.hasSearch)
	if err != nil {
		return nil, err
	}
	shared, err := c.sharesMemory(r, a)
	if err != nil {
		return nil, err
	}
	added := missingScopes(g, a, searches)
	shared = shared || hasMemory(added) && g.Agents == nil
	switch {
	case shared || o.ShareMemory:
	case hasMemory(added):
		shared, err = c.reach(r, g.LocalTenantID, append(others, a), c.sharesMemory)
	case hasMemory(g.Scopes):
		shared, err = c.reach(r, g.LocalTenantID, []*agent.Agent{a}, c.sharesMemory)
	}
	if err != nil {
		return nil, err
	}
	if shared && !o.ShareMemory {
		return nil, fault.New(fault.Conflict, "The partner's runs could read and overwrite memory that other runs use. Set memory_owner "+
			"of the grant's agents, and of those that they call, to partner, user or run, and bind their searches; "+
			"or confirm it with --share-memory.").
			With("field", "offer.share_memory")
	}
	if g.Scopes = append(g.Scopes, added...); plain && len(added) > 0 {
		warnings = append(warnings, fmt.Sprintf("The grant gains the scopes %v, also for its other agents.", added))
	}
	if !g.Allows(a.ID) {
		g.Agents = append(g.Agents, a.ID)
	}
	switch {
	case !plain: // every agent of the grant has an offer that decides for itself
		g.Journal = journal
	case o.Journal == registry.JournalFull && g.Withholds():
		warnings = append(warnings, "The grant withholds the journal, and so it stays withheld for this agent too.")
	}
	return warnings, nil
}

// missingScopes returns the scopes that g lacks for runs of a. Memory is granted only if a uses it now,
// so that a later change of the agent doesn't share any.
func missingScopes(g *registry.Grant, a *agent.Agent, searches bool) []tenancy.Scope {
	needed := []tenancy.Scope{tenancy.RunsCreate, tenancy.RunsRead, tenancy.RunsCancel, tenancy.ToolsInvoke}
	if searches || slices.Contains(a.ToolIDs, tool.KVGet) {
		needed = append(needed, tenancy.MemoryRead)
	}
	if slices.Contains(a.ToolIDs, tool.KVPut) {
		needed = append(needed, tenancy.MemoryWrite)
	}
	return slices.DeleteFunc(needed, func(s tenancy.Scope) bool { return slices.Contains(g.Scopes, s) })
}

func hasMemory(scopes []tenancy.Scope) bool {
	return slices.Contains(scopes, tenancy.MemoryRead) || slices.Contains(scopes, tenancy.MemoryWrite)
}

// searchesOf returns a's tools of kind search.
func (c *Commands) searchesOf(r storage.Reader, a *agent.Agent) (searches []*agent.Tool, err error) {
	for _, toolID := range a.ToolIDs {
		t, err := c.agents.Tool(r, a.TenantID, toolID)
		if err == nil && t.Kind == agent.KindSearch {
			searches = append(searches, t)
		} else if err != nil && !fault.Is(err, fault.NotFound) {
			return nil, err
		}
	}
	return searches, nil
}

func (c *Commands) hasSearch(r storage.Reader, a *agent.Agent) (bool, error) {
	searches, err := c.searchesOf(r, a)
	return len(searches) > 0, err
}

// sharesMemory reports whether a's callers would use the same memory.
func (c *Commands) sharesMemory(r storage.Reader, a *agent.Agent) (bool, error) {
	searches, err := c.searchesOf(r, a)
	return tool.SharesMemory(a) || slices.ContainsFunc(searches, func(t *agent.Tool) bool { return tool.Shares(a, t) }), err
}

// reach reports whether is holds for one of the agents, or for one that they call at any depth. A called
// agent has the scopes of its caller.
func (c *Commands) reach(
	r storage.Reader, tenantID string, agents []*agent.Agent, is func(storage.Reader, *agent.Agent) (bool, error),
) (bool, error) {
	seen := make(map[string]bool) // by tool id
	for ; len(agents) > 0; agents = agents[1:] {
		if found, err := is(r, agents[0]); found || err != nil {
			return found, err
		}
		for _, toolID := range agents[0].ToolIDs {
			if seen[toolID] {
				continue
			}
			seen[toolID] = true
			var called *agent.Agent
			t, err := c.agents.Tool(r, tenantID, toolID)
			if err == nil && tool.AgentOf(t) != "" {
				called, err = c.agents.Agent(r, tenantID, tool.AgentOf(t))
			}
			if err != nil && !fault.Is(err, fault.NotFound) {
				return false, err
			}
			if err == nil && called != nil {
				agents = append(agents, called)
			}
		}
	}
	return false, nil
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
	return fmt.Sprintf("'agentos peering exports %s --add --tenant %s=%s --agents=%s'",
		cmp.Or(o.Organization, o.PeeringID), o.PartnerTenantID, o.TenantID, strings.Join(agents, ",")), err
}
