package placement

import (
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/breaker"
	"github.com/nexixai/agentos/peer/registry"
)

// StickyLabel is the label whose value keeps runs at the same place if they have neither a session nor a user.
const StickyLabel = "sticky_key"

// Input is everything that a decision depends on. The order of its lists doesn't matter.
type Input struct {
	// Asked describes the run. Its Auth and Request are required.
	Asked run.Placing
	// Now is the time at which prices and budgets are explained.
	Now time.Time
	// Routes are those of the tenant.
	Routes []*Route
	// Precedence orders the routes that match; nil breaks every tie by id.
	Precedence func(a, b *Route) int
	Here       Here
	Peers      []Peer
	// Unmet are paired organisations none of whose nodes has ever answered. They only serve to explain.
	Unmet []registry.Peer
	// Circuits are those for the run's tenant and agent, by peering; "" is this cluster.
	Circuits map[string]breaker.State
}

// Here describes this cluster, as seen from one of its nodes.
type Here struct {
	// StackID is the id of the node that received the request.
	StackID, Organization string
	// Agent says that the agent exists in this cluster. Tier is its model's tier, or "" if it doesn't name one.
	Agent bool
	Tier  string
	Nodes []Node
	// Full says that no member has a free worker.
	Full bool
	// Supports returns the features of this cluster; nil means none.
	Supports func() map[string]bool
	// LedgerStopped is Options.LedgerStopped, and may be nil.
	LedgerStopped func(peeringID string) bool
	// OfferedSchema may be nil, and may ask a peer.
	OfferedSchema OfferedSchema
}

// Node is one node of this cluster.
type Node struct {
	StackID, Region string
	// Drained says that the node accepts no new runs, and Silent that it doesn't answer.
	Drained, Silent bool
}

// Peer is one node of another organisation, or of another cell of ours, with the peering through which it is known.
type Peer struct {
	registry.Peer
	// Peering is nil if there is none.
	Peering *registry.Peering
}

// hasRemotePeering reports whether p has a peering, and isn't a seller in this cluster.
func (p *Peer) hasRemotePeering() bool { return p.Peering != nil && p.Peering.Local.SellerID == "" }
