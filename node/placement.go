package node

import (
	"github.com/nexixai/agentos/internal/feature"
	"github.com/nexixai/agentos/peer/breaker"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
)

// gatedFeatures returns the negotiated features that every member of the cluster must support,
// because a peer may send its next request to any of them.
func gatedFeatures() map[string]feature.Feature {
	return map[string]feature.Feature{
		"approve_all":    feature.ApproveAllTools,
		"buyer_faults":   feature.BuyerFaults,
		"chat_input":     feature.AgentModels,
		"check":          feature.PeerChecks,
		"tunnel":         feature.Tunnels,
		"introductions":  feature.Introductions,
		"reattach":       feature.Reattachment,
		"offers":         feature.Offers,
		"input_files":    feature.RemoteFiles,
		"output_schema":  feature.RemoteSchemas,
		"receipts":       feature.Receipts,
		"refined_fees":   feature.RefinedFees,
		"run_limits":     feature.RunLimits,
		"run_resume":     feature.ResumedRuns,
		"settlement":     feature.Settlement,
		"subcontracting": feature.Subcontracting,
		"time_limits":    feature.TimeLimits,
		"unknown_events": feature.UnknownEvents,

		"edited_approvals": feature.EditedApprovals,
	}
}

// features returns what this node supports at the moment, by the names used in negotiation.
func (n *Node) features() map[string]bool {
	supports := map[string]bool{
		"events_ingest":    true,
		"events_stream":    true,
		"final_ack":        true,
		"forward_stream":   true,
		"input_messages":   true,
		"origin_run_ids":   true,
		"run_waiting":      true,
		"runs_forward":     true,
		"tenant_isolation": true,
		"tool_hosting":     false,
	}
	version := n.cluster.members.Load().StoreVersion()
	for name, gate := range gatedFeatures() {
		if gate.In(version) {
			supports[name] = true
		}
	}
	return supports
}

// newPlacer returns what decides where runs are executed, and the monitor from which it learns how they end.
func (n *Node) newPlacer() (*placement.Placer, *breaker.Monitor) {
	circuits := new(breaker.Set)
	monitor := breaker.NewMonitor(circuits)

	placer := placement.New(placement.Options{
		Circuits: circuits, Monitor: monitor, FreeSlots: n.freeSlots, Hurry: n.federation.peers.Hurry,
		Routes: n.w.routes, Agents: n.w.catalog, Nodes: placedNodes{n}, Peers: n.federation.peers, Peerings: n.cluster.peerings,
		Unmet:   n.federation.peers.Unmet,
		Confirm: n.federation.peers.Confirm, AwaitPeers: n.federation.peers.AwaitLoaded,
		StackID: n.dir.id.StackID, Organization: n.o.Organization, Supports: n.features,
		LedgerStopped: n.w.ledger.Stopped, Local: n.cluster.peerings, LocalNodes: n.federation.local.Nodes,
	})
	return placer, monitor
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
