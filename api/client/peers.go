package client

import (
	"context"
	"net/http"
	"strings"
	"time"
)

// KnownPeer is a node of another organisation, or of the node's own cluster, as seen by the node that answers.
type KnownPeer struct {
	Peer
	Source         string        `json:"source"` // member, peering or gossip
	State          string        `json:"state"`  // admitted, seen, suspended or revoked
	Reachable      bool          `json:"reachable"`
	Ready          bool          `json:"ready"`
	FreeSlots      int           `json:"free_slots"`
	LastExchangeAt *time.Time    `json:"last_exchange_at"`
	NextTryAt      *time.Time    `json:"next_try_at"`
	Capabilities   *Capabilities `json:"capabilities"`
	Agreement      *Agreement    `json:"agreement"`
	PeeringID      string        `json:"peering_id"`
	Address        string        `json:"address"` // HOST:PORT of its federation listener
	Reason         string        `json:"reason"`  // why it isn't reachable or not usable
	// Verdict says whether any of the caller's runs would get through to the node.
	Verdict *TargetVerdict `json:"verdict,omitempty"`
	// Card is set for an organisation that is only introduced: its source is gossip, and its state seen.
	Card *Card `json:"card,omitempty"`
	// Idle says that the peering is idle: the peer was last asked up to a minute ago.
	Idle bool `json:"idle,omitempty"`
	// Namesakes are set by GetPeer if the name is that of a member of the cluster, and also applies to
	// these peers (ORG/NODE).
	Namesakes []string `json:"namesakes,omitempty"`
}

// FullName returns ORG/NODE, which names the peer whatever other organisations call their nodes.
func (p *KnownPeer) FullName() string { return p.Organization + "/" + p.StackID }

// Agreement is what two nodes can do together.
type Agreement struct {
	Usable     bool             `json:"usable"`
	APIVersion string           `json:"api_version"`
	Contract   string           `json:"contract"`
	Features   []string         `json:"features"`
	Limits     map[string]int64 `json:"limits"`
	Missing    []Missing        `json:"missing"`
}

// Missing is something that a peer doesn't offer, and why.
type Missing struct {
	Name   string `json:"name"`
	Reason string `json:"reason"`
}

// AwayPeer is an address of another organisation that doesn't respond.
type AwayPeer struct {
	StackID      string     `json:"stack_id"` // "" if it isn't known which node is there
	Organization string     `json:"organization"`
	PeeringID    string     `json:"peering_id"`
	Address      string     `json:"address"`
	Reason       string     `json:"reason"`
	NextTryAt    *time.Time `json:"next_try_at"`
}

// Peers lists the known peers. Page.Beside returns the addresses that don't respond as "unreachable", a []AwayPeer.
func (c *Client) Peers() *List[KnownPeer] {
	return &List[KnownPeer]{c: c, path: "/v1/federation/peers", plural: "peers"}
}

// GetPeer returns what is known about one peer. name is ORG/NODE, NODE, or ORG for that organisation's
// most available node. A name that applies to several other organisations' nodes is a conflict.
func (c *Client) GetPeer(ctx context.Context, name string) (*KnownPeer, error) {
	template, parts := peerPath(name)
	return get[KnownPeer](ctx, c, "peer", template, parts...)
}

// peerPath returns the path template for a peer's name, and the values of its parameters.
func peerPath(name string) (template string, parts []string) {
	if parts = strings.SplitN(name, "/", 2); len(parts) == 2 {
		return "/v1/federation/peers/{organization}/{stack_id}", parts
	}
	return "/v1/federation/peers/{stack_id}", parts
}

// Pong is the result of PingPeer.
type Pong struct {
	StackID      string  `json:"stack_id"`
	Organization string  `json:"organization"`
	Address      string  `json:"address"`
	TookMS       float64 `json:"took_ms"`
	Ready        bool    `json:"ready"`
	FreeSlots    int     `json:"free_slots"`
}

// PingPeer makes the node contact a peer immediately, and returns the peer's answer. See GetPeer for name.
func (c *Client) PingPeer(ctx context.Context, name string) (*Pong, error) {
	template, parts := peerPath(name)
	return change[Pong](ctx, c, http.MethodPost, "ping", template+":ping", nil, parts...)
}

// MissingAgent is a peer's agent, with the tenant here whose runs of it the peer would refuse.
type MissingAgent struct {
	TenantID string `json:"tenant_id"`
	AgentID  string `json:"agent_id"`
	// Defined says that the agent exists, but is turned off or can't be executed under its offer.
	Defined bool `json:"defined,omitempty"`
	// NeedsSubcontracts says that only the runs of a route that hasn't accepted subcontracts are refused.
	NeedsSubcontracts bool `json:"needs_subcontracts,omitempty"`
}
