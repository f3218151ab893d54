package node

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/check"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// newChecker creates what diagnoses peerings, and lets other members use it.
func (n *Node) newChecker() *check.Checker {
	about := n.about()
	checker := check.New(check.Options{
		Self: about.Info(), Links: n.federation.links, Members: checkedMembers{n}, Peering: n.latestPeering,
		Nodes: n.federation.peers.ByPeering, Routes: n.w.routes.All, Offer: n.offer, LacksTenant: n.lacksTenant,
		Ledgers:    n.w.ledger,
		Detachment: n.federation.peers.Detachment, RecordMismatch: n.federation.peers.RecordMismatch,
	})
	n.federation.checker.Store(checker)
	return checker
}

// lacksTenant reports whether this node's replica has no such tenant.
func (n *Node) lacksTenant(ctx context.Context, tenantID string) bool {
	err := n.w.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(s storage.Snapshot) error {
		_, err := tenancy.GetTenant(s, tenantID)
		return err
	})
	return fault.Is(err, fault.NotFound)
}

// latestPeering returns a peering after this node's replica has caught up, if it can do so soon.
func (n *Node) latestPeering(ctx context.Context, peeringID string) (registry.Peering, bool) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, _, _ = n.cluster.peerings.Latest(ctx, "") // a check has to work without a leader, too
	return n.cluster.peerings.ByID(peeringID)
}

// handleRequest answers another member's request.
func (n *Node) handleRequest(ctx context.Context, caller trust.ID, leaf *x509.Certificate, q cluster.Request) (*cluster.Response, error) {
	if q.ProbePeer == nil && q.BackendOutcomes == nil && q.Task == nil && q.Limiter == nil && q.RelayFor == "" {
		return n.cluster.membership.Handle(ctx, caller, leaf, q)
	}
	checker := n.federation.checker.Load()
	if checker == nil {
		return nil, fault.New(fault.Unavailable, "The node is still starting.")
	}
	if q.RelayFor != "" {
		return &cluster.Response{SessionID: n.relaySession(ctx, q.RelayFor)}, nil
	}
	if q.Limiter != nil {
		for _, limits := range n.w.limiters {
			limits.Receive(*q.Limiter)
		}
		return &cluster.Response{}, nil
	}
	if q.BackendOutcomes != nil {
		outcomes, err := json.Marshal(n.ownOutcomes(ctx, q.BackendOutcomes))
		return &cluster.Response{Probed: outcomes}, err
	}
	if q.Task != nil {
		status, err := n.w.outsideTasks.serve(ctx, q.Task)
		return &cluster.Response{Probed: status}, err
	}
	var r check.ProbeRequest
	if err := json.Unmarshal(q.ProbePeer, &r); err != nil {
		return nil, err
	}
	steps, err := json.Marshal(checker.Probe(ctx, r))
	return &cluster.Response{Probed: steps}, err
}

// checkedMembers adapts this cluster's members to check.Members.
type checkedMembers struct{ n *Node }

// Names implements check.Members.
func (c checkedMembers) Names() []string { return c.n.nodeNames() }

// Probe implements check.Members.
func (c checkedMembers) Probe(ctx context.Context, member string, r check.ProbeRequest) (steps []check.Step, err error) {
	raw, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	m, _ := c.n.cluster.members.Load().Member(member)
	answer, err := c.n.cluster.transport.Call(ctx, m.ClusterAddr, member, cluster.Request{ProbePeer: raw})
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(answer.Probed, &steps)
	return steps, err
}
