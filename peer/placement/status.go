package placement

import (
	"context"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
)

// This file describes the targets of routes to people. Nothing in it affects a decision.

// TargetStatus is what this node knows about the recent failures of a route's target. It is shown beside
// the verdict.
type TargetStatus struct {
	// Organization is the name of the peer, or "" if the target is in this cluster.
	Organization string
	// Avoided says that this node ranks the target last, because its runs have failed or its offer is marked.
	Avoided bool
	// Unavailable says that the peer has last reported that it can't serve the route's agent.
	Unavailable bool
}

// Label returns the name by which people know the target: local, ORG, NODE or ORG/NODE.
func (t *Target) Label() string {
	if t.Local {
		return "local"
	}
	return t.place()
}

// Status returns what is known about a target of a route, without contacting a peer.
func (p *Placer) Status(route *Route, t *Target) TargetStatus {
	if t.SellerTenantID != "" {
		return TargetStatus{Avoided: p.isAvoided(route, id.OfLocalPeering(t.SellerTenantID, route.TenantID), nil)}
	}

	if len(p.membersOf(t)) > 0 || t.Local {
		return TargetStatus{Avoided: p.isAvoided(route, "", nil)}
	}

	nodes := p.admittedNodesOf(t)
	if len(nodes) == 0 {
		return TargetStatus{Organization: t.Organization}
	}

	offers, _ := ReportedOffers(nodes, nodes[0].PeeringID)
	isMarked := func(o registry.OfferSummary) bool {
		used := o.TenantID == route.TenantID && o.AgentID == route.Match.AgentID
		return used && o.Unavailable != nil && *o.Unavailable
	}

	return TargetStatus{
		Organization: nodes[0].Organization,
		Avoided:      p.isAvoided(route, nodes[0].PeeringID, offers),
		Unavailable:  slices.ContainsFunc(offers, isMarked),
	}
}

// isAvoided reports whether a route avoids the target with a peering, for any agent that it matches. A
// circuit learns that a mark has ended only with the next run, so offers has the target's latest report.
func (p *Placer) isAvoided(route *Route, peeringID string, offers []registry.OfferSummary) bool {
	if !route.obeysCircuits() {
		return false
	}

	for _, open := range p.o.Circuits.Avoided(route.TenantID) {
		matches := route.Match.AgentID == "" || route.Match.AgentID == open.AgentID
		if !matches || open.PeeringID != peeringID {
			continue
		}

		markHasEnded := slices.ContainsFunc(offers, func(o registry.OfferSummary) bool {
			return o.TenantID == open.TenantID && o.AgentID == open.AgentID && o.Unavailable != nil && !*o.Unavailable
		})
		if !markHasEnded || p.o.Circuits.State(open).Failing {
			return true
		}
	}
	return false
}

// membersOf returns the members of this cluster to which t leads.
func (p *Placer) membersOf(t *Target) []Node {
	return slices.DeleteFunc(slices.Clone(p.o.Nodes.Nodes()), func(n Node) bool {
		return !t.leadsTo(&run.Target{Local: true, Organization: p.o.Organization, StackID: n.StackID})
	})
}

// admittedNodesOf returns the nodes of active peerings to which t leads.
func (p *Placer) admittedNodesOf(t *Target) []registry.Peer {
	named := p.o.Peers.ByName(targets([]*Route{{Targets: []Target{*t}}}))

	return slices.DeleteFunc(slices.Clone(named), func(n registry.Peer) bool {
		admitted := n.State == registry.PeerAdmitted && n.Source != registry.FromMember
		return !admitted || !t.leadsTo(&run.Target{Organization: n.Organization, StackID: n.StackID})
	})
}

// leadsTo is leads for a place that isn't another tenant of this cluster.
func (t *Target) leadsTo(at *run.Target) bool {
	return t.leads(&option{local: at.Local, Candidate: run.Candidate{Organization: at.Organization, StackID: at.StackID}})
}

// ownAgent returns the tenant's agent in this cluster, or nil.
func (p *Placer) ownAgent(ctx context.Context, tenantID, agentID string) *agent.Agent {
	own, _, err := p.o.Agents.GetAgent(ctx, storage.Read{Consistency: storage.Stale}, tenantID, agentID)
	if err != nil {
		return nil
	}
	return own
}

// TargetOf returns the index of the route's target that stands for the place of a run, or -1.
func (r *Route) TargetOf(at *run.Target) int {
	if id.IsLocalPeering(at.PeeringID) {
		return slices.IndexFunc(r.Targets, func(t Target) bool {
			return t.SellerTenantID != "" && id.OfLocalPeering(t.SellerTenantID, r.TenantID) == at.PeeringID
		})
	}

	for _, fits := range []func(Target) bool{
		func(t Target) bool { return t.StackID != "" && t.leadsTo(at) },
		func(t Target) bool { return t.leadsTo(at) },
		// Another node of the target's cluster may have taken the run.
		func(t Target) bool { return t.qualified() && t.Organization == at.Organization },
	} {
		if i := slices.IndexFunc(r.Targets, fits); i >= 0 {
			return i
		}
	}
	return -1
}

// Tier returns the tier of the model of a tenant's agent in this cluster, or "".
func (p *Placer) Tier(ctx context.Context, tenantID, agentID string) string {
	own := p.ownAgent(ctx, tenantID, agentID)
	if own == nil {
		return ""
	}

	if tier, named := strings.CutPrefix(own.ModelRef, "tier:"); named {
		return tier
	}
	return ""
}

// Rule returns the most specific of the routes that matches a run with the given tier, or nil.
func (p *Placer) Rule(routes []*Route, a *run.Placing, tier string) *Route {
	d := decision{in: &Input{Asked: *a, Routes: routes, Precedence: p.o.Routes.precedence}, tier: tier}
	return d.rule()
}
