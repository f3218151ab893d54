package placement

import (
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/breaker"
	"github.com/nexixai/agentos/peer/registry"
)

// This file connects Decide, which is pure, to the circuits of the node.

func circuitOf(a *run.Placing, peeringID string) breaker.Key {
	return breaker.Key{TenantID: a.Auth.TenantID, AgentID: a.AgentID, PeeringID: peeringID}
}

// addHealth adds the circuits and this cluster's free workers to in, if a route that may match needs them.
func (p *Placer) addHealth(in *Input) {
	a := &in.Asked
	if !slices.ContainsFunc(in.Routes, func(r *Route) bool { return r.obeysCircuits() && r.Match.is(a, r.Match.ModelTier) }) {
		return
	}

	in.Circuits = map[string]breaker.State{"": p.o.Circuits.State(circuitOf(a, ""))}
	for peeringID, unavailable := range marks(in.Peers, a) {
		p.o.Circuits.Mark(circuitOf(a, peeringID), unavailable)
	}
	for i := range in.Peers {
		peeringID := in.Peers[i].PeeringID
		in.Circuits[peeringID] = p.o.Circuits.State(circuitOf(a, peeringID))
	}

	if p.o.FreeSlots != nil && in.Here.Agent {
		free := p.o.FreeSlots()
		in.Here.Full = !slices.ContainsFunc(in.Here.Nodes, func(n Node) bool { return !n.Drained && !n.Silent && free[n.StackID] > 0 })
	}
}

// marks returns, for each peering that reports the health of its offer for a run, whether a reachable node
// has marked it as unavailable. Nodes that disagree thus don't produce one new mark after another.
func marks(peers []Peer, a *run.Placing) map[string]bool {
	marked := make(map[string]bool)
	for i := range peers {
		node := &peers[i].Peer
		if unavailable, reported := markOf(node, a); reported && node.Reachable && node.PeeringID != "" {
			marked[node.PeeringID] = marked[node.PeeringID] || unavailable
		}
	}
	return marked
}

// markOf returns what a node reports about the health of its offer for a run.
func markOf(node *registry.Peer, a *run.Placing) (unavailable, reported bool) {
	if node.Capabilities == nil {
		return false, false
	}

	for i := range node.Capabilities.Offers {
		o := &node.Capabilities.Offers[i]
		if o.TenantID == a.Auth.TenantID && o.AgentID == a.AgentID && o.Unavailable != nil {
			return *o.Unavailable, true
		}
	}
	return false, false
}

// tryAvoided decides again in favour of an avoided target that made has passed over, if the run is to
// be its trial.
func (p *Placer) tryAvoided(in *Input, made *Decision) *Decision {
	if !in.Asked.New { // explanations, dry runs and replacements are no trials
		return made
	}

	for _, peeringID := range made.passed {
		if p.o.Circuits.Pass(circuitOf(&in.Asked, peeringID)) {
			delete(in.Circuits, peeringID)
			return Decide(in)
		}
	}
	return made
}

// hurryMissed has the silent targets polled that a run could have used. Otherwise runs would go on
// failing for some seconds after one of them is back.
func (p *Placer) hurryMissed(a *run.Placing, made *Decision) {
	if !a.Explain {
		p.hurry(made.missed)
	}
}

func (p *Placer) hurry(peeringIDs []string) {
	if p.o.Hurry == nil {
		return
	}

	for _, peeringID := range peeringIDs {
		p.o.Hurry(peeringID)
	}
}

// watch has the result of a new run reported to the circuits, if its route obeys them.
func (p *Placer) watch(a *run.Placing, made *Decision) {
	if p.o.Monitor == nil || !a.New || made.route == nil || !made.route.obeysCircuits() {
		return
	}

	p.o.Monitor.Watch(breaker.Watch{
		TenantID: a.Auth.TenantID, AgentID: a.AgentID, RunID: a.RunID, SlowAfter: made.route.slowAfter(),
	})
}
