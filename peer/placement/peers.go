package placement

import (
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/registry"
)

// peers lists the nodes of other clusters to which a run may go, and a few others if an explanation is wanted. whole reports whether
// there is nothing to add.
func (p *Placer) peers(a *run.Placing, routes []*Route) (list []Peer, whole bool) {
	var relevant []*Route
	sure := false // whether one of them matches, whatever the tier
	for _, r := range routes {
		if r.Match.is(a, r.Match.ModelTier) {
			relevant, sure = append(relevant, r), sure || r.Match.ModelTier == ""
		}
	}
	organizations, stackIDs := targets(relevant)
	if p.isCustomer(a.Auth) { // it learns only of the peers to which its own routes lead
		return append(p.related(p.o.Peers.ByName(organizations, stackIDs)), p.sellers(relevant)...), true
	}
	if s := a.Selector; s != nil && !sure {
		if s.Organization == "" && s.StackID == "" {
			return append(p.related(p.o.Peers.Peers()), p.sellers(relevant)...), true
		}
		organizations, stackIDs = append(organizations, s.Organization), append(stackIDs, s.StackID)
	}
	list = append(p.related(p.o.Peers.ByName(organizations, stackIDs)), p.sellers(relevant)...)
	if a.Explain {
		return p.withOthers(list, maxExplained), true
	}
	return list, false
}

// targets returns the names of the organisations and nodes to which routes lead.
func targets(routes []*Route) (organizations, stackIDs []string) {
	for _, r := range routes {
		for i := range r.Targets {
			switch t := &r.Targets[i]; {
			case t.SellerTenantID != "":
			case t.Organization != "":
				organizations = append(organizations, t.Organization)
			case t.StackID != "":
				stackIDs = append(stackIDs, t.StackID)
			}
		}
	}
	return organizations, stackIDs
}

// withOthers adds about n other nodes to list.
func (p *Placer) withOthers(list []Peer, n int) []Peer {
	for _, other := range p.related(p.o.Peers.First(n)) {
		if !slices.ContainsFunc(list, func(q Peer) bool { return q.PeeringID == other.PeeringID && q.StackID == other.StackID }) {
			list = append(list, other)
		}
	}
	return list
}

// checkPeering combines nodes with their peerings. Members of this cluster are left out.
func (p *Placer) related(nodes []registry.Peer) []Peer {
	list := make([]Peer, 0, len(nodes))
	relations := make(map[string]*registry.Peering)
	for i := range nodes {
		if nodes[i].Source == registry.FromMember {
			continue
		}
		peer := Peer{Peer: nodes[i]}
		relation, known := relations[peer.PeeringID]
		if !known {
			if found, ok := p.o.Peerings.ByID(peer.PeeringID); ok {
				relation = &found
			}
			relations[peer.PeeringID] = relation
		}
		peer.Peering = relation
		list = append(list, peer)
	}
	return list
}
