package peerings

import (
	"context"
	"net/http"
	"slices"
	"sync"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/api/internal/capabilities"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/directory"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy"
)

// Peers knows the nodes of other organisations and of this cluster. Only Ping contacts a node.
type Peers interface {
	// ListAfter lists this cluster's nodes, and the next n other nodes in the order of
	// "STACK_ID/PEERING_ID", beginning behind the position after.
	ListAfter(after string, n int) []registry.Peer
	// Find and Ping take NODE, ORG or ORG/NODE.
	Find(name string) (found registry.Peer, namesakes []string, err error)
	Unreachable() []directory.Unreachable
	Ping(ctx context.Context, name string) (*directory.PingResult, error)
}

var _ Peers = (*directory.Directory)(nil)

// judgedPeer is a peer as responses show it.
type judgedPeer struct {
	registry.Peer
	Verdict *run.Verdict `json:"verdict,omitempty"`
}

// ListPeers responds with the known peers, and with the addresses that don't respond.
func (h Handler) ListPeers() error {
	read, cursor, limit, err := h.Page()
	if err != nil {
		return err
	}
	after, err := tenancy.ParseCursor(cursor, h.Auth.TenantID, "peers", "")
	if err != nil {
		return err
	}
	all := h.services.Peers.ListAfter(after, limit+1) // the extra peer shows that there is another page
	all = append(all, h.services.Introductions.Seen()...)
	page, next, err := request.PageOf(h.Call, "peers", limit, all, peerPosition)
	if err != nil {
		return err
	}
	shown := make([]judgedPeer, 0, len(page))
	offer := sync.OnceValues(func() (*registry.Capabilities, error) { return h.capabilities().Capabilities(read) })
	for i := range page {
		p, err := h.shownPeer(page[i], offer)
		if err != nil {
			return err
		}
		shown = append(shown, judgedPeer{p, h.peerVerdict(&page[i])})
	}

	if count := reply.PageLength(shown); count < len(shown) {
		shown = shown[:count]
		next = tenancy.Cursor(h.Auth.TenantID, "peers", "", peerPosition(page[count-1]))
	}
	return h.Reply(http.StatusOK, reply.Of("peers", shown), reply.Cursor(next),
		reply.List("unreachable", h.services.Peers.Unreachable()))
}

// peerName returns the peer that the path names: NODE, ORG or ORG/NODE.
func (h Handler) peerName() (string, error) {
	name, err := h.PathID("stack_id")
	if node := h.Params.ByName(request.QualifiedNode); node != "" && err == nil {
		return name + "/" + node, request.ValidID("stack_id", node)
	}
	return name, err
}

// GetPeer responds with everything that is known about one peer.
func (h Handler) GetPeer() error {
	name, err := h.peerName()
	if err != nil {
		return err
	}
	read, err := h.ReadOptions()
	if err != nil {
		return err
	}
	p, namesakes, err := h.findPeer(name)
	if err != nil {
		return err
	}
	shown, err := h.shownPeer(p, func() (*registry.Capabilities, error) { return h.capabilities().Capabilities(read) })
	shown.Namesakes = namesakes
	return h.Result(h.Index, err, http.StatusOK, reply.Of("peer", judgedPeer{shown, h.peerVerdict(&p)}))
}

// peerVerdict returns nil for an organisation that is only introduced.
func (h Handler) peerVerdict(p *registry.Peer) *run.Verdict {
	if p.Card != nil {
		return nil
	}
	return new(h.services.Placement.NodeVerdict(h.Context(), h.Auth, p))
}

// PingPeer makes this node contact a peer immediately, and responds with how long the contact took.
func (h Handler) PingPeer() error {
	name, err := h.peerName()
	if err != nil {
		return err
	}
	pong, err := h.services.Peers.Ping(h.Context(), name)
	return h.Result(0, err, http.StatusOK, reply.Of("ping", pong))
}

// shownPeer returns a peer as the caller may see it: without the peer's grants for other tenants
// and the agents that only those tenants may run, and without tools and backends unless a grant for
// the caller's tenant shows the peer's work. own returns this node's capabilities, whose models,
// agents and tools are also those of the other members.
func (h Handler) shownPeer(p registry.Peer, own func() (*registry.Capabilities, error)) (registry.Peer, error) {
	if p.Source == registry.FromMember {
		shared, err := own()
		if err != nil {
			return p, err
		}
		caps := *shared
		if its := p.Capabilities; its != nil {
			caps.Supports, caps.Limits, caps.Contract = its.Supports, its.Limits, its.Contract
		}
		p.Capabilities, caps.Digest = &caps, ""
		caps.Digest, err = capabilities.Digest(caps)
		return p, err
	}
	if p.Capabilities == nil || h.Auth.Has(tenancy.PlatformRead) {
		return p, nil
	}
	caps := *p.Capabilities
	caps.CAs, caps.RoutedAgents, caps.Cards = nil, nil, nil
	caps.Grants = slices.DeleteFunc(slices.Clone(caps.Grants), func(g registry.Grant) bool {
		return g.TenantID != h.Auth.TenantID
	})
	caps.Offers = slices.DeleteFunc(slices.Clone(caps.Offers), func(o registry.OfferSummary) bool {
		return o.TenantID != h.Auth.TenantID
	})
	caps.ExhaustedBudgets = slices.DeleteFunc(slices.Clone(caps.ExhaustedBudgets), func(b registry.ExhaustedBudget) bool {
		return b.TenantID != h.Auth.TenantID
	})
	caps.MissingAgents = slices.DeleteFunc(slices.Clone(caps.MissingAgents), func(a registry.MissingAgent) bool {
		return a.TenantID != h.Auth.TenantID
	})
	caps.UnacceptedOffers = nil
	caps.AgentsOmittedFor = nil
	if p.Capabilities.OmitsAgents(h.Auth.TenantID) {
		caps.AgentsOmittedFor = []string{h.Auth.TenantID}
	}
	if len(caps.Grants) == 0 || caps.AgentsOmittedFor != nil {
		caps.Agents = nil
	}
	if !slices.ContainsFunc(caps.Grants, func(g registry.Grant) bool { return g.ShowsAnyWork(caps.Offers) }) {
		caps.Tools, caps.Models = nil, registry.ModelsOffered{Tiers: caps.Models.Tiers, Backends: []string{}}
	}
	caps.Agents = slices.DeleteFunc(slices.Clone(caps.Agents), func(a registry.AgentOffered) bool {
		return !slices.ContainsFunc(caps.Grants, func(g registry.Grant) bool { return g.Allows(a.ID) })
	})
	p.Capabilities = &caps
	return p, nil
}

// peerPosition returns a peer's place in the list. Cards come last, so that a thousand cards can't
// push a partner off the first page.
func peerPosition(p registry.Peer) string {
	if p.Source == registry.FromGossip {
		return "~" + p.Organization + " " + p.StackID
	}
	return p.StackID + "/" + p.PeeringID
}

// findPeer is like Peers.Find, but finds an introduced organisation if no node has the name.
func (h Handler) findPeer(name string) (registry.Peer, []string, error) {
	p, namesakes, err := h.services.Peers.Find(name)
	if !fault.Is(err, fault.NotFound) {
		return p, namesakes, err
	}
	seen := slices.DeleteFunc(h.services.Introductions.Seen(), func(p registry.Peer) bool {
		return name != p.Organization && name != p.StackID && name != p.Organization+"/"+p.StackID
	})
	if len(seen) == 0 {
		return p, nil, err
	}
	if len(seen) == 1 {
		return seen[0], nil, nil
	}
	var names []string
	for _, p := range seen[:min(len(seen), 100)] {
		names = append(names, p.Organization+"/"+p.StackID)
	}
	return p, nil, fault.New(fault.Conflict,
		"The name %s matches several nodes; use one of %s.", name, fault.Enumerate(names)).
		With("candidates", names)
}
