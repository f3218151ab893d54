package placement

import (
	"context"
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/turns"
	"github.com/nexixai/agentos/tenancy"
)

// polledPeers is like peers, but first waits for the first polls of the nodes to which the run may
// go. Just after this node's start, the run would otherwise go to whichever target has answered first.
func (p *Placer) polledPeers(ctx context.Context, a *run.Placing, routes []*Route) (list []Peer, whole bool) {
	p.awaitPeers(ctx)

	list, whole = p.peers(a, routes)
	if !slices.ContainsFunc(list, isUnpolled) || !p.confirmPeers(ctx, p.targetPeers(a, routes), isUnpolled) {
		return list, whole
	}
	return p.peers(a, routes)
}

func (p *Placer) awaitPeers(ctx context.Context) {
	if p.o.AwaitPeers != nil {
		p.o.AwaitPeers(ctx)
	}
}

// confirmDecision asks the peers again whose reports may have kept a run from a target, and reports whether
// it has waited for any. No run is refused by a report that is older than the run.
func (p *Placer) confirmDecision(ctx context.Context, a *run.Placing, routes []*Route, made *Decision, fresh bool) bool {
	switch {
	case a.Held && fresh:
		return p.poll(ctx, made.objecting)

	case a.Held: // its relay comes back soon
		p.hurry(made.objecting)
		return false

	case a.Explain, !made.found():
		polled := !a.Explain && p.poll(ctx, made.refusing)
		return p.confirm(ctx, a, routes) || polled || p.confirmPeerings(ctx, made.refusing)
	}
	return p.confirmPeerings(ctx, made.refusing)
}

// poll waits for new reports of the peerings, and for the grants in those. It reports whether there were any.
func (p *Placer) poll(ctx context.Context, peeringIDs []string) bool {
	if len(peeringIDs) == 0 || p.o.Poll == nil {
		return false
	}

	turns.FromContext(ctx).Reset() // other tenants' computations must not wait for a peer
	p.o.Poll(ctx, peeringIDs...)
	if p.o.Local != nil {
		_ = p.o.Local.Sync(ctx) // or the former grants decide
	}
	return true
}

// confirm polls the idle peerings to which a run may go, so that it isn't refused because of an old
// report. It reports whether there were any.
func (p *Placer) confirm(ctx context.Context, a *run.Placing, routes []*Route) bool {
	return p.confirmPeers(ctx, p.targetPeers(a, routes), isIdle) || p.confirmLocal(ctx, routes)
}

// targetPeers returns the nodes to which a run may go.
func (p *Placer) targetPeers(a *run.Placing, routes []*Route) []Peer {
	plain := *a
	plain.Explain = false // which would add peers that nothing leads to

	peers, _ := p.peers(&plain, routes)
	return peers
}

func isIdle(node Peer) bool { return node.Idle }

func isUnpolled(node Peer) bool { return node.Unpolled }

func isUnconfirmed(node Peer) bool { return node.Idle || node.Unpolled }

// confirmPeers waits for polls of the peerings that have a selected node, and reports whether there were any.
func (p *Placer) confirmPeers(ctx context.Context, peers []Peer, selected func(Peer) bool) bool {
	var ids []string
	for i := range peers {
		if selected(peers[i]) && len(ids) < maxCandidates && !slices.Contains(ids, peers[i].PeeringID) {
			ids = append(ids, peers[i].PeeringID)
		}
	}
	return p.confirmPeerings(ctx, ids)
}

// confirmPeerings polls those of the peerings that are idle, so that a target is used again soon after its
// repair. It reports whether there were any.
func (p *Placer) confirmPeerings(ctx context.Context, peeringIDs []string) bool {
	if len(peeringIDs) == 0 || p.o.Confirm == nil {
		return false
	}

	turns.FromContext(ctx).Reset() // as in poll
	return p.o.Confirm(ctx, peeringIDs...)
}

// RemoteAgent returns one of RemoteAgents, or nil. Before it returns nil, it polls the idle and unpolled
// peers to which the tenant's routes lead, and those that have reported the agent as missing.
func (p *Placer) RemoteAgent(ctx context.Context, by *tenancy.Auth, agentID string) (*RemoteAgent, error) {
	p.awaitPeers(ctx)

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
		if err != nil {
			return nil, err
		}

		peers := p.related(p.o.Peers.ByName(targets(routes)))
		var lacking []string
		for _, peer := range peers {
			if peer.Capabilities.Missing(by.TenantID, agentID, nil) != nil {
				lacking = append(lacking, peer.PeeringID)
			}
		}

		polled := p.poll(ctx, lacking)
		if !p.confirmPeers(ctx, peers, isUnconfirmed) && !p.confirmLocal(ctx, routes) && !polled {
			return nil, nil
		}
	}
}
