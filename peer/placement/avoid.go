package placement

import (
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/breaker"
	"github.com/nexixai/agentos/peer/registry"
)

// This file connects Decide, which is pure, to the circuits of the node.

// Avoided lists the targets whose circuits are open for a tenant at this node. Only routes for which
// Route.Avoids is true obey them.
func (p *Placer) Avoided(tenantID string) []breaker.Key { return p.o.Circuits.Avoided(tenantID) }

func circuitOf(a *run.Placing, peeringID string) breaker.Key {
	return breaker.Key{TenantID: a.Auth.TenantID, AgentID: a.AgentID, PeeringID: peeringID}
}

// addHealth adds the open circuits and this cluster's free workers to in, if a route that may match needs them.
func (p *Placer) addHealth(in *Input) {
	a := &in.Asked
	if !slices.ContainsFunc(in.Routes, func(r *Route) bool { return r.Avoids() && r.Match.is(a, r.Match.ModelTier) }) {
		return
	}

	in.Avoided = map[string]bool{"": p.o.Circuits.Avoids(circuitOf(a, ""))}
	for peeringID, node := range latestReports(in.Peers) {
		key := circuitOf(a, peeringID)
		p.o.Circuits.Mark(key, reportsUnavailable(node, a))
		in.Avoided[peeringID] = p.o.Circuits.Avoids(key)
	}

	if p.o.FreeSlots != nil && in.Here.Agent {
		free := p.o.FreeSlots()
		in.Here.Full = !slices.ContainsFunc(in.Here.Nodes, func(n Node) bool { return !n.Drained && !n.Silent && free[n.StackID] > 0 })
	}
}

// latestReports returns, for each peering, the node that has reported last.
func latestReports(peers []Peer) map[string]*registry.Peer {
	latest := make(map[string]*registry.Peer)
	for i := range peers {
		node := &peers[i].Peer
		if node.PeeringID == "" {
			continue
		}

		if known := latest[node.PeeringID]; known == nil || reportedAfter(node, known) {
			latest[node.PeeringID] = node
		}
	}
	return latest
}

func reportedAfter(a, b *registry.Peer) bool {
	if a.LastExchangeAt == nil || b.LastExchangeAt == nil {
		return a.LastExchangeAt != nil
	}
	return a.LastExchangeAt.After(*b.LastExchangeAt)
}

// reportsUnavailable reports whether a node has marked its offer for a run as unavailable.
func reportsUnavailable(node *registry.Peer, a *run.Placing) bool {
	return node.Capabilities != nil && slices.ContainsFunc(node.Capabilities.Offers, func(o registry.OfferSummary) bool {
		return o.TenantID == a.Auth.TenantID && o.AgentID == a.AgentID && o.Unavailable != nil && *o.Unavailable
	})
}

// tryAvoided decides again in favour of an avoided target that made has passed over, if the run is to
// be its trial.
func (p *Placer) tryAvoided(in *Input, made *Decision) *Decision {
	if in.Asked.RunID == "" { // explanations, dry runs and replacements are no trials
		return made
	}

	for _, peeringID := range made.passed {
		if p.o.Circuits.Pass(circuitOf(&in.Asked, peeringID)) {
			in.Avoided[peeringID] = false
			return Decide(in)
		}
	}
	return made
}

// watch has the result of a new run reported to the circuits, if its route obeys them.
func (p *Placer) watch(a *run.Placing, made *Decision) {
	if p.o.Monitor == nil || a.RunID == "" || made.route == nil || !made.route.Avoids() {
		return
	}

	p.o.Monitor.Watch(breaker.Watch{
		TenantID: a.Auth.TenantID, AgentID: a.AgentID, RunID: a.RunID, SlowAfter: made.route.slowAfter(),
	})
}
