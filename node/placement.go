package node

import (
	"cmp"
	"context"

	"github.com/nexixai/agentos/internal/metric"
	"github.com/nexixai/agentos/peer/breaker"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
)

// features returns what this node supports, by the names used in negotiation.
func features() map[string]bool {
	return map[string]bool{
		"accepted_schema":  true,
		"approve_all":      true,
		"buyer_faults":     true,
		"chat_input":       true,
		"check":            true,
		"edited_approvals": true,
		"events_ingest":    true,
		"events_stream":    true,
		"final_ack":        true,
		"forward_stream":   true,
		"input_files":      true,
		"input_messages":   true,
		"introductions":    true,
		"offers":           true,
		"origin_run_ids":   true,
		"output_schema":    true,
		"reattach":         true,
		"receipts":         true,
		"refined_fees":     true,
		"run_deletion":     true,
		"run_limits":       true,
		"run_resume":       true,
		"run_waiting":      true,
		"runs_forward":     true,
		"settlement":       true,
		"subcontracting":   true,
		"tenant_isolation": true,
		"time_limits":      true,
		"tool_hosting":     false,
		"tunnel":           true,
		"unknown_events":   true,
	}
}

// newPlacer returns what decides where runs are executed, and the monitor from which it learns how they end.
func (n *Node) newPlacer() (*placement.Placer, *breaker.Monitor) {
	circuits := new(breaker.Set)
	monitor := breaker.NewMonitor(circuits)

	placer := placement.New(placement.Options{
		Circuits: circuits, Monitor: monitor, FreeSlots: n.freeSlots, Hurry: n.federation.peers.Hurry,
		Routes: n.w.routes, Agents: n.w.catalog, Nodes: placedNodes{n}, Peers: n.federation.peers, Peerings: n.cluster.peerings,
		Unmet:   n.federation.peers.Unmet,
		Confirm: n.federation.peers.Confirm, AwaitPeers: n.federation.peers.AwaitLoaded, Poll: n.federation.peers.Poll,
		StackID: n.dir.id.StackID, Organization: n.o.Organization, Supports: features,
		LedgerStopped: n.w.ledger.Stopped, Local: n.cluster.peerings, LocalNodes: n.federation.local.Nodes,
		OfferedSchema: offer.NewSchemaCache(n.federation.peers).Output,
	})
	return placer, monitor
}

// routeMetrics counts the targets of routes that can't take runs. The names of routes and of unknown
// peers are no labels, because tenants choose them freely.
func (n *Node) routeMetrics(set metric.Set) {
	counts := make(map[placement.BlockedTarget]int)
	for _, target := range n.w.placer.Blocked(context.Background()) {
		target.TenantID = n.w.metrics.TenantLabel(target.TenantID)
		counts[target]++
	}

	for target, count := range counts {
		set("route_targets_blocked", "Targets of a tenant's routes that can't take runs, by the code of their verdict.", float64(count),
			"tenant", target.TenantID, "organization", cmp.Or(target.Organization, "(unknown)"), "reason", string(target.Code))
	}
}

// placedNodes adapts this cluster's nodes to placement.Nodes.
type placedNodes struct{ n *Node }

var _ placement.Nodes = placedNodes{}

// isMember is a placement.MemberTest.
func (p placedNodes) isMember(target *placement.Target) bool {
	if target.Organization != "" && target.Organization != p.n.o.Organization {
		return false
	}

	for _, member := range p.Nodes() {
		if member.StackID == target.StackID {
			return true
		}
	}
	return false
}

// Nodes implements placement.Nodes. It includes this node even before the node finds itself in the member list.
func (p placedNodes) Nodes() []placement.Node {
	self := placement.Node{StackID: p.n.dir.id.StackID, Region: p.n.o.Region, Drained: p.n.drained.Load()}
	list, answers := []placement.Node{self}, p.n.heard()
	for _, m := range p.n.cluster.members.Load().Members() {
		if m.State != registry.Removed && m.StackID != self.StackID {
			list = append(list, placement.Node{StackID: m.StackID, Region: m.Region, Drained: m.State == registry.Draining, Silent: !answers[m.StackID]})
		}
	}
	return list
}
