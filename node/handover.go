package node

import (
	"context"
	"slices"

	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/handover"
)

// newHandoverFinder returns what finds other members for the runs whose peer this node can't reach.
func (n *Node) newHandoverFinder() *handover.Finder {
	others := func() []string {
		return slices.DeleteFunc(n.nodeNames(), func(name string) bool { return name == n.dir.id.StackID })
	}
	return handover.New(handover.Options{Others: others, Reaches: n.federation.peers.Reaches, Ask: n.askForRelay})
}

// askForRelay returns the result of relaySession at another member, or "" if that doesn't respond.
func (n *Node) askForRelay(ctx context.Context, member, peeringID string) (sessionID string) {
	m, listed := n.cluster.members.Load().Member(member)
	if !listed || n.cluster.transport == nil {
		return ""
	}

	response, err := n.cluster.transport.Call(ctx, m.ClusterAddr, member, cluster.Request{RelayFor: peeringID})
	if err != nil {
		return ""
	}
	return response.SessionID
}

// relaySession returns this node's session if it takes runs and reaches the peer, and otherwise "".
func (n *Node) relaySession(ctx context.Context, peeringID string) (sessionID string) {
	if !n.federation.peers.Reaches(ctx, peeringID) {
		return ""
	}
	return n.w.sessions.ID()
}
