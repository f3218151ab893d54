package capabilities

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// This file lists the models, agents and tools that grants disclose to a peer. Peers poll every few
// seconds, so the code reads each tenant once, and only what the grants name.

// maxAgentBytes limits a list of more than registry.MaxListed agents, so that the report can still
// be stored.
const maxAgentBytes = registry.MaxReport / 4

// grantedTenant is an active tenant, with the grants that let the peer see the tenant's agents.
type grantedTenant struct {
	*tenancy.Tenant
	grants []*registry.Grant
}

// grantedTenants groups the grants that disclose agents by their tenants.
func (h Handler) grantedTenants(grants []registry.Grant) (list []grantedTenant, err error) {
	byTenant := make(map[string][]*registry.Grant)
	for i := range grants {
		if g := &grants[i]; g.ShowsAgents() {
			byTenant[g.LocalTenantID] = append(byTenant[g.LocalTenantID], g)
		}
	}

	for _, tenantID := range slices.Sorted(maps.Keys(byTenant)) {
		t, err := h.services.Tenants.Tenant(h.Context(), tenantID)
		if fault.Is(err, fault.NotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}

		if t.Status == tenancy.Active {
			list = append(list, grantedTenant{t, byTenant[tenantID]})
		}
	}
	return list, nil
}

// discloseModels adds the models of the tenants to caps. It doesn't wait for a backend beyond ctx.
func (h Handler) discloseModels(ctx context.Context, tenants []grantedTenant, caps *registry.Capabilities) error {
	var infos []model.Info
	for _, t := range tenants {
		models, err := h.services.Models.Models(ctx, t.Tenant)
		if err != nil {
			return err
		}

		showsWork := slices.ContainsFunc(t.grants, func(g *registry.Grant) bool { return g.ShowsAnyWork(caps.Offers) })
		for _, m := range models {
			if !showsWork { // routes choose by tier
				m = model.Info{Tiers: m.Tiers}
			}
			infos = append(infos, m)
		}
	}

	caps.Models = summarizeModels(infos)
	return nil
}

// discloseAgents adds the agents that the grants allow to caps, and the tools of the agents whose
// work the grants show.
func (h Handler) discloseAgents(read storage.Read, tenants []grantedTenant, caps *registry.Capabilities) error {
	if len(tenants) == 0 {
		return nil
	}

	// A grant may name what doesn't exist. The default consistency would ask the leader each time.
	if read.Consistency == storage.Default {
		read.Consistency = storage.Stale
	}

	caps.Agents = []registry.AgentOffered{}
	for _, t := range tenants {
		if err := h.discloseTenant(read, t, caps); err != nil {
			return err
		}
	}

	slices.SortFunc(caps.Agents, func(a, b registry.AgentOffered) int {
		return cmp.Or(strings.Compare(a.ID, b.ID), strings.Compare(a.Version, b.Version))
	})
	caps.Agents = slices.Compact(caps.Agents)

	if tooLong(caps.Agents) {
		caps.Agents = nil
		for _, t := range tenants {
			for _, g := range t.grants {
				caps.AgentsOmittedFor = append(caps.AgentsOmittedFor, g.TenantID)
			}
		}
	}
	caps.AgentsOmittedFor = slices.Compact(slices.Sorted(slices.Values(caps.AgentsOmittedFor)))

	slices.SortFunc(caps.Tools, func(a, b registry.ToolOffered) int { return strings.Compare(a.ID, b.ID) })
	caps.Tools = slices.Compact(caps.Tools)
	caps.Tools = caps.Tools[:min(len(caps.Tools), registry.MaxListed)]
	return nil
}

func tooLong(agents []registry.AgentOffered) bool {
	size := 0
	for _, a := range agents {
		size += len(`{"agent_id":"","version":""},`) + len(a.ID) + len(a.Version)
	}
	return len(agents) > registry.MaxListed && size > maxAgentBytes
}

func (h Handler) discloseTenant(read storage.Read, t grantedTenant, caps *registry.Capabilities) error {
	agents, tooMany, err := h.grantedAgents(read, t)
	if err != nil {
		return err
	}

	for _, a := range agents {
		caps.Agents = append(caps.Agents, registry.AgentOffered{ID: a.ID, Version: a.Version})
	}

	for _, g := range t.grants {
		if tooMany && g.Agents == nil { // a partial list would imply that the other agents don't exist here
			caps.AgentsOmittedFor = append(caps.AgentsOmittedFor, g.TenantID)
		}
		if err := h.services.Routes.AddPassedOn(h.Context(), g, caps); err != nil {
			return err
		}
	}

	return h.discloseTools(read, t, agents, caps)
}

// grantedAgents returns the tenant's agents that its grants allow, by id. If a grant for all agents
// allows too many agents, it returns only the agents that the other grants name.
func (h Handler) grantedAgents(
	read storage.Read, t grantedTenant,
) (found map[string]*agent.Agent, tooMany bool, err error) {
	found = make(map[string]*agent.Agent)

	if slices.ContainsFunc(t.grants, func(g *registry.Grant) bool { return g.Agents == nil }) {
		all, more, err := tenancy.First(h.Context(), read, t.ID, registry.MaxListed, h.listOutlines)
		if err != nil {
			return nil, false, err
		}

		if !more {
			for i := range all {
				found[all[i].ID] = &all[i]
			}
			return found, false, nil
		}
		tooMany = true
	}

	named := make(map[string]bool)
	for _, g := range t.grants {
		for _, agentID := range g.Agents {
			named[agentID] = true
		}
	}

	for agentID := range named {
		a, _, err := h.services.Catalog.GetAgent(h.Context(), read, t.ID, agentID)
		if err == nil {
			found[agentID] = new(outline(a))
		} else if !unlistable(err) {
			return nil, false, err
		}
	}
	return found, tooMany, nil
}

// outline returns what capabilities need of an agent. Whole agents would take up to 100 MiB.
func outline(a *agent.Agent) agent.Agent {
	return agent.Agent{ID: a.ID, Version: a.Version, OnlyTool: a.OnlyTool, ToolIDs: a.ToolIDs}
}

// listOutlines returns the outlines of one page of a tenant's agents.
func (h Handler) listOutlines(
	ctx context.Context, read storage.Read, tenantID, cursor string, limit int,
) ([]agent.Agent, string, uint64, error) {
	page, next, index, err := h.services.Catalog.ListAgents(ctx, read, tenantID, cursor, limit)
	for i := range page {
		page[i] = outline(&page[i])
	}
	return page, next, index, err
}

// discloseMissing adds the agents to caps that a grant names, but whose runs would all be refused. The grant
// has disclosed their names already, so this needs no scope.
func (h Handler) discloseMissing(caps *registry.Capabilities) error {
	for _, g := range caps.Grants {
		if len(g.Agents) == 0 {
			continue
		}

		tenant, err := h.services.Tenants.Tenant(h.Context(), g.LocalTenantID)
		if err != nil && !unlistable(err) {
			return err
		}
		active := err == nil && tenant.Status == tenancy.Active

		for _, agentID := range g.Agents {
			own, _, err := h.services.Catalog.GetAgent(h.Context(), storage.Read{Consistency: storage.Stale}, g.LocalTenantID, agentID)
			if err != nil && !unlistable(err) {
				return err
			}

			i := slices.IndexFunc(caps.Offers, func(o registry.OfferSummary) bool {
				return o.TenantID == g.TenantID && o.AgentID == agentID
			})
			offered := i >= 0
			subcontracts := offered && caps.Offers[i].At(time.Now()).Terms.Subcontracts
			refusesAll := func(mayPassOn bool) bool {
				return !active || h.services.Routes.RefusesAll(h.Context(), g.LocalTenantID, agentID, own, mayPassOn)
			}

			if refusesAll(!offered) && len(caps.MissingAgents) < registry.MaxOffers {
				passesOn := subcontracts && !refusesAll(true)
				caps.MissingAgents = append(caps.MissingAgents, registry.MissingAgent{
					TenantAgent: registry.TenantAgent{TenantID: g.TenantID, AgentID: agentID},
					Defined:     own != nil || passesOn, NeedsSubcontracts: passesOn,
				})
			}
		}
	}
	return nil
}

// unlistable reports whether an error is about one missing or damaged record, which a list would skip.
func unlistable(err error) bool {
	return fault.Is(err, fault.NotFound) || fault.Is(err, fault.Internal)
}

// discloseTools adds the tools of the agents whose work a grant shows. A grant that shows the work
// of all agents discloses all of the tenant's tools.
func (h Handler) discloseTools(
	read storage.Read, t grantedTenant, agents map[string]*agent.Agent, caps *registry.Capabilities,
) error {
	used := make(map[string]bool)
	unshown := maps.Clone(agents)

	for _, g := range t.grants {
		if g.Withholds() {
			continue
		}

		withheld := g.WithheldAgents(caps.Offers)
		if g.Agents == nil && len(withheld) == 0 {
			return h.listTools(read, t.ID, caps)
		}

		allowed := g.Agents
		if allowed == nil {
			allowed = slices.Collect(maps.Keys(unshown))
		}

		for _, agentID := range allowed {
			a := unshown[agentID]
			if a == nil || slices.Contains(withheld, agentID) {
				continue
			}

			delete(unshown, agentID)
			used[a.OnlyTool] = true
			for _, toolID := range a.ToolIDs {
				used[toolID] = true
			}
		}
	}
	delete(used, "")

	for toolID := range used {
		_, _, err := h.services.Catalog.GetTool(h.Context(), read, t.ID, toolID)
		if err == nil {
			caps.Tools = append(caps.Tools, registry.ToolOffered{ID: toolID})
		} else if !unlistable(err) {
			return err
		}
	}
	return nil
}

// listTools adds a tenant's first tools to caps.
func (h Handler) listTools(read storage.Read, tenantID string, caps *registry.Capabilities) error {
	list := func(ctx context.Context, r storage.Read, _, cursor string, limit int) ([]registry.ToolOffered, string, uint64, error) {
		page, next, index, err := h.services.Catalog.ListTools(ctx, r, tenantID, cursor, limit)
		offered := make([]registry.ToolOffered, len(page))
		for i := range page {
			offered[i].ID = page[i].ID
		}
		return offered, next, index, err
	}

	tools, _, err := tenancy.First(h.Context(), read, tenantID, registry.MaxListed, list)
	caps.Tools = append(caps.Tools, tools...)
	return err
}

// OmittedAgentWarnings tells a seller which of a peer's tenants get no list of agents.
func (h Handler) OmittedAgentWarnings(p *registry.Peering) []string {
	if p.IsLocal() || p.State != registry.PeeringActive {
		return nil
	}

	var caps registry.Capabilities
	tenants, err := h.grantedTenants(p.Exports)
	if err == nil {
		err = h.discloseAgents(storage.Read{MinIndex: h.Index}, tenants, &caps)
	}
	if err != nil || len(caps.AgentsOmittedFor) == 0 { // a warning is no reason to fail
		return nil
	}

	return []string{fmt.Sprintf(
		"The list of agents is omitted from the report to %s for %s, because the grants cover more than %d agents. "+
			"Runs still work, but the peer can't see or check the agents. "+
			"To list them, name fewer agents in the grants (--agents).",
		p.Organization, fault.Enumerate(caps.AgentsOmittedFor), registry.MaxListed)}
}
