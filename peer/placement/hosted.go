package placement

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy"
)

// RemoteAgents is an agent at peers to which a tenant's runs can be routed.
type RemoteAgent struct {
	AgentID string
	Version string // as reported by the first of its hosts, "" if that doesn't report one
	Hosts   []Host // ordered by organisation and node
	// Pinned are the details of the offer that the tenant has accepted; nil if it uses no offer.
	Pinned *agent.Details
	// WithinCluster says that another tenant of this cluster sells it.
	WithinCluster bool
}

// Host is a node that hosts an agent.
type Host struct {
	Organization string `json:"organization"`
	StackID      string `json:"stack_id"`
}

// maxHosted limits the number of agents in the list.
const maxHosted = 1000

// RemoteAgents lists, by id, the agents at peers to which the tenant's routes lead: those that the routes name, and those that the
// peers report. For each route, RemoteAgents assumes a run that matches it. Agents that also exist in this cluster may be included,
// because routes don't depend on where an agent is defined.
func (p *Placer) RemoteAgents(ctx context.Context, by *tenancy.Auth) ([]RemoteAgent, error) {
	routes, err := p.o.Routes.of(ctx, by.TenantID, false)
	if err != nil || len(routes) == 0 {
		return nil, err
	}
	peers := append(p.related(p.o.Peers.ByName(targets(routes))), p.sellers(routes)...)
	leads := make([]lead, 0, len(routes))
	names := make(map[string]bool)
	pinned := make(map[string]*agent.Details)
	for _, r := range routes {
		if agentID := r.Match.AgentID; agentID != "" {
			names[agentID] = true
			for i := range r.Targets {
				pinned[agentID] = cmp.Or(pinned[agentID], r.Targets[i].Pinned)
			}
		}
		if l := leadOf(by, r, peers); len(l.nodes) > 0 {
			leads = append(leads, l)
		}
	}
	versions := make(map[[3]string]string) // by organisation, node and agent
	for i := range peers {
		if c := peers[i].Capabilities; c != nil {
			for _, a := range c.Agents {
				names[a.ID] = true
				versions[[3]string{peers[i].Organization, peers[i].StackID, a.ID}] = a.Version
			}
		}
	}
	var list []RemoteAgent
	for _, agentID := range slices.Sorted(maps.Keys(names)) {
		h := RemoteAgent{AgentID: agentID, Hosts: hosts(agentID, leads), Pinned: pinned[agentID]}
		if len(h.Hosts) == 0 {
			continue
		}
		h.WithinCluster = slices.ContainsFunc(routes, func(r *Route) bool { return r.Match.AgentID == agentID && r.buysLocally() })
		h.Version = versions[[3]string{h.Hosts[0].Organization, h.Hosts[0].StackID, agentID}]
		if list = append(list, h); len(list) == maxHosted {
			break
		}
	}
	return list, nil
}

// lead is a route with the nodes of other clusters that it leads to, regardless of the agent, so that this is evaluated only once
// for all agents.
type lead struct {
	d     *decision
	nodes []Peer
}

func leadOf(by *tenancy.Auth, r *Route, peers []Peer) lead {
	m, auth := &r.Match, *by
	if p := &auth.PolicyContext; p.Region == "" {
		p.Region = m.Region
	}
	if m.DataClassification != "" {
		auth.PolicyContext.DataClassification = m.DataClassification
	}
	l := lead{d: newDecision(&Input{
		Asked: run.Placing{
			Auth: &auth, AgentID: m.AgentID, Request: &run.Request{Context: run.Context{Labels: m.Labels}}, Hops: 1,
		},
		Routes: []*Route{r}, Here: Here{Tier: m.ModelTier}, Peers: peers,
	})}
	for i := range peers {
		p := &peers[i]
		o := l.d.option(p)
		l.d.checkRules(o)
		l.d.checkPeering(o, p)
		l.d.checkAgreement(o, p)
		if o.seller == "" { // any member may execute its runs
			l.d.checkRegion(o, p.Region)
		}
		l.d.checkDistance(o)
		if o.ok && l.d.route != nil {
			l.nodes = append(l.nodes, *p)
		}
	}
	return l
}

// hosts returns the nodes of other clusters to which some route leads a run of the agent.
func hosts(agentID string, leads []lead) []Host {
	var list []Host
	for i := range leads {
		l := &leads[i]
		named := l.d.route.Match.AgentID != ""
		if named && l.d.route.Match.AgentID != agentID {
			continue
		}
		l.d.agentID = agentID
		for j := range l.nodes {
			p := &l.nodes[j]
			h := Host{Organization: p.Organization, StackID: p.StackID}
			if l.d.names(p, named) && l.d.granting(p) && !slices.Contains(list, h) {
				list = append(list, h)
			}
		}
	}
	slices.SortFunc(list, func(a, b Host) int {
		return cmp.Or(strings.Compare(a.Organization, b.Organization), strings.Compare(a.StackID, b.StackID))
	})
	return list
}

// granting reports whether a grant lets the tenant run the agent at p.
func (d *decision) granting(p *Peer) bool {
	return p.Peering != nil && slices.ContainsFunc(p.Peering.Imports, func(g registry.Grant) bool {
		return g.LocalTenantID == d.tenantID && d.may(&g) == "" && d.within(&g)
	})
}

// names reports whether the peer says that it hosts the agent. If the peer doesn't report its agents, a route that names the
// agent is enough.
func (d *decision) names(p *Peer, routed bool) bool {
	if missing := p.Capabilities.Missing(d.tenantID, d.agentID, nil); missing != nil && !missing.Defined {
		return routed && slices.ContainsFunc(d.route.Targets, func(t Target) bool { return t.usesOffer() })
	}
	if !d.reportsAgents(p) || routed && p.Capabilities.PassesOn(d.agentID) {
		return routed
	}
	return slices.ContainsFunc(p.Capabilities.Agents, func(a registry.AgentOffered) bool { return a.ID == d.agentID })
}
