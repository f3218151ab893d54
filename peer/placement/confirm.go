package placement

import (
	"context"
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/tenancy"
)

// confirm polls the idle peerings to which a run may go, so that it isn't refused because of an old
// report. It reports whether there were any.
func (p *Placer) confirm(ctx context.Context, a *run.Placing, routes []*Route) bool {
	plain := *a
	plain.Explain = false // which would add peers that nothing leads to
	peers, _ := p.peers(&plain, routes)
	return p.confirmPeers(ctx, peers) || p.confirmLocal(ctx, routes)
}

func (p *Placer) confirmPeers(ctx context.Context, peers []Peer) bool {
	var ids []string
	for i := range peers {
		if peers[i].Idle && len(ids) < maxCandidates && !slices.Contains(ids, peers[i].PeeringID) {
			ids = append(ids, peers[i].PeeringID)
		}
	}
	return len(ids) > 0 && p.o.Confirm != nil && p.o.Confirm(ctx, ids...)
}

// RemoteAgent returns one of RemoteAgents, or nil. Before it returns nil, it polls the idle peers to
// which the tenant's routes lead.
func (p *Placer) RemoteAgent(ctx context.Context, by *tenancy.Auth, agentID string) (*RemoteAgent, error) {
	for confirmed := false; ; confirmed = true {
		all, err := p.RemoteAgents(ctx, by)
		if i := slices.IndexFunc(all, func(a RemoteAgent) bool { return a.AgentID == agentID }); i >= 0 {
			return &all[i], nil
		}
		if err != nil || confirmed {
			return nil, err
		}
		routes, err := p.o.Routes.of(ctx, by.TenantID, false)
		routes = slices.DeleteFunc(slices.Clone(routes), func(r *Route) bool {
			return r.Match.AgentID != "" && r.Match.AgentID != agentID
		})
		if err != nil || !p.confirmPeers(ctx, p.related(p.o.Peers.ByName(targets(routes)))) && !p.confirmLocal(ctx, routes) {
			return nil, err
		}
	}
}
