package registry

import (
	"slices"
	"time"

	"github.com/nexixai/agentos/negotiation"
)

// Endpoints are the URLs at which a node can be reached.
type Endpoints struct {
	StackA     string `json:"stack_a_base_url"`
	StackB     string `json:"stack_b_base_url"`
	Federation string `json:"federation_base_url"`
}

// BuildInfo identifies a node's binary.
type BuildInfo struct {
	Version   string `json:"version"`
	GitSHA    string `json:"git_sha"`
	Timestamp string `json:"timestamp"`
}

// Info is what a node reports about itself (GET /v1/peer/info).
type Info struct {
	StackID      string    `json:"stack_id"`
	Environment  string    `json:"environment"`
	Region       string    `json:"region"`
	APIVersions  []string  `json:"api_versions"`
	Endpoints    Endpoints `json:"endpoints"`
	Build        BuildInfo `json:"build"`
	Organization string    `json:"organization"`
	TrustDomain  string    `json:"trust_domain"`
	ClusterID    string    `json:"cluster_id"`
	StoreEpoch   string    `json:"store_epoch"`
}

// Capabilities are what a node can do for the caller (GET /v1/peer/capabilities).
type Capabilities struct {
	Supports map[string]bool  `json:"supports"`
	Limits   map[string]int64 `json:"limits"`
	Models   ModelsOffered    `json:"models"`
	// Agents lists all agents of those tenants whose grant lets the caller see them; nil means that the node doesn't say.
	Agents   []AgentOffered    `json:"agents,omitzero"`
	Tools    []ToolOffered     `json:"tools,omitzero"`
	Contract negotiation.Range `json:"contract"`
	// AgentsOmittedFor are the caller's tenants whose agents are too many for Agents, which says nothing about them.
	AgentsOmittedFor []string `json:"agents_omitted_for,omitempty"`
	// RoutedAgents are further agents whose runs routes pass on, or AnyAgent. They are sent to peers only.
	RoutedAgents []string `json:"routed_agents,omitempty"`
	// MissingAgents are those that a grant names, but whose runs would all be refused. They are sent to peers only.
	MissingAgents []MissingAgent `json:"missing_agents,omitzero"`
	// UnacceptedOffers are the caller's offers whose present terms this cluster hasn't accepted. They are sent to peers only.
	UnacceptedOffers []UnacceptedOffer `json:"unaccepted_offers,omitzero"`
	// Grants are what the caller's organisation may do here. They are sent to peers only, and are part of the digest.
	Grants []Grant `json:"grants,omitzero"`
	// Offers are the offers to the caller's organisation. They are sent to peers only.
	Offers []OfferSummary `json:"offers,omitempty"`
	// ExhaustedBudgets are the grants whose budget has no room for another run. They are sent to peers only.
	ExhaustedBudgets []ExhaustedBudget `json:"exhausted_budgets,omitempty"`
	// Members are the federation listeners (HOST:PORT) of the cluster's nodes. They are sent to peers only.
	Members []string `json:"members,omitzero"`
	// Nodes are the stack ids of the cluster's nodes; nil means that the node doesn't say. They are sent to peers only.
	Nodes []string `json:"nodes,omitzero"`
	// CAs are those of the node's organisation. They are sent to peers only, and nil while not all members of the cluster could follow a
	// peer that replaces its own.
	CAs *PeerCAs `json:"cas,omitempty"`
	// Cards identify the cards that the caller's organisation can fetch. They are sent to peers only.
	Cards *CardDigests `json:"cards,omitempty"`
	// Digest covers all other fields: equal digests mean equal capabilities.
	Digest string `json:"digest,omitempty"`
}

// MaxListed is the number of a tenant's agents, and of tools, that capabilities list.
const MaxListed = 500

// OmitsAgents reports whether the list of agents was omitted for one of the caller's tenants.
func (c *Capabilities) OmitsAgents(tenantID string) bool {
	return slices.Contains(c.AgentsOmittedFor, tenantID)
}

// ListsAgents reports whether Agents has all agents that a tenant's grant discloses.
func (c *Capabilities) ListsAgents(tenantID string) bool {
	return c.Agents != nil && !c.OmitsAgents(tenantID)
}

// TenantAgent is an agent as one tenant of the buyer may run it.
type TenantAgent struct {
	TenantID string `json:"tenant_id"`
	AgentID  string `json:"agent_id"`
}

// UnacceptedOffer is an offer that its buyer uses, but has to accept again. Code is that of the buyer's verdict.
type UnacceptedOffer struct {
	TenantAgent
	Code string `json:"code"`
}

// MissingAgent is an agent whose runs a seller would all refuse. Defined says that it exists, but is turned off
// or can't be executed under its offer.
type MissingAgent struct {
	TenantAgent
	Defined bool `json:"defined,omitempty"`
	// NeedsSubcontracts says that the offer declares subcontracts, and only runs that forbid them are refused.
	NeedsSubcontracts bool `json:"needs_subcontracts,omitempty"`
}

// Missing returns what the node has said about an agent of which it refuses a tenant's runs, or nil.
// accepted are the terms of those runs. c and accepted may be nil.
func (c *Capabilities) Missing(tenantID, agentID string, accepted *negotiation.Terms) *MissingAgent {
	forbids := accepted != nil && !accepted.Subcontracts

	for i := 0; c != nil && i < len(c.MissingAgents); i++ {
		if m := &c.MissingAgents[i]; m.TenantID == tenantID && m.AgentID == agentID && (forbids || !m.NeedsSubcontracts) {
			return m
		}
	}
	return nil
}

// AnyAgent stands in RoutedAgents for agents that aren't named.
const AnyAgent = "*"

// PassesOn reports whether the node may pass on runs of an agent that it doesn't host.
func (c *Capabilities) PassesOn(agentID string) bool {
	return slices.Contains(c.RoutedAgents, agentID) || slices.Contains(c.RoutedAgents, AnyAgent)
}

// ModelsOffered summarises the available models.
type ModelsOffered struct {
	Tiers            []string `json:"tiers"`
	Backends         []string `json:"backends"`
	MaxContextTokens int64    `json:"max_context_tokens"`
}

// AgentOffered is an agent that the caller may run.
type AgentOffered struct {
	ID      string `json:"agent_id"`
	Version string `json:"version"`
}

// ToolOffered is an available tool.
type ToolOffered struct {
	ID string `json:"tool_id"`
}

// Source says how a peer became known.
type Source string

const (
	FromMember  Source = "member"
	FromPeering Source = "peering"
	FromGossip  Source = "gossip"
)

// PeerState says how this cluster treats a peer.
type PeerState string

const (
	PeerAdmitted  PeerState = "admitted"
	PeerSeen      PeerState = "seen"
	PeerSuspended PeerState = "suspended"
	PeerRevoked   PeerState = "revoked"
)

// Peer is one node of another cluster or of this one, as seen from here: what it reports about itself, whether it responds, and
// what was agreed.
type Peer struct {
	Info
	Source         Source                 `json:"source"`
	State          PeerState              `json:"state"`
	Reachable      bool                   `json:"reachable"`
	LastExchangeAt *time.Time             `json:"last_exchange_at"`
	NextTryAt      *time.Time             `json:"next_try_at"`
	Capabilities   *Capabilities          `json:"capabilities"`
	Agreement      *negotiation.Agreement `json:"agreement"`
	// PeeringID is the peering through which the peer is known; "" for members.
	PeeringID string `json:"peering_id,omitempty"`
	// Address is the HOST:PORT of its federation listener.
	Address string `json:"address,omitempty"`
	// Ready says that the peer accepts new runs, according to its latest report.
	Ready bool `json:"ready"`
	// FreeSlots is how many runs the peer reported it could begin immediately.
	FreeSlots int `json:"free_slots"`
	// Idle says that the peer is polled only once a minute, so the fields above are that old.
	Idle bool `json:"idle,omitempty"`
	// Unpolled says that this node's first poll of the peer hasn't ended, so Reachable means nothing yet.
	Unpolled bool `json:"-"`
	// Rejects says that the peer isn't reachable because it refuses this node's certificate.
	Rejects bool `json:"-"`
	// Reason explains in one sentence why the peer isn't reachable or usable; "" if there is nothing to explain.
	Reason string `json:"reason,omitempty"`
	// Card is set for an organisation that is only introduced.
	Card *SeenCard `json:"card,omitempty"`
	// Namesakes are the other peers (ORG/NODE) to which the name applies by which this one was requested.
	Namesakes []string `json:"namesakes,omitempty"`
}
