package api

import (
	"context"
	"net/http"
	"slices"
	"sync"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/directory"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy"
)

// Peers knows the nodes of other organisations and of this cluster. Only Ping contacts one.
type Peers interface {
	// ListAfter lists this cluster's nodes, and the next n others in the order of "STACK_ID/PEERING_ID", beginning behind after.
	ListAfter(after string, n int) []registry.Peer
	// Find and Ping take NODE, ORG or ORG/NODE.
	Find(name string) (found registry.Peer, namesakes []string, err error)
	Unreachable() []directory.Unreachable
	Ping(ctx context.Context, name string) (*directory.PingResult, error)
}

var _ Peers = (*directory.Directory)(nil)

// listPeers responds with the known peers, and with the addresses that don't respond.
func (c *call) listPeers() error {
	read, cursor, limit, err := c.page()
	if err != nil {
		return err
	}
	after, err := tenancy.ParseCursor(cursor, c.auth.TenantID, "peers", "")
	if err != nil {
		return err
	}
	all := c.s.o.Peers.ListAfter(after, limit+1) // one more than the page, which shows that there are others
	page, next, err := pageOf(c, "peers", limit, append(all, c.s.o.Introductions.Seen()...), peerPosition)
	if err != nil {
		return err
	}
	shown := make([]judgedPeer, 0, len(page))
	offer := sync.OnceValues(func() (*registry.Capabilities, error) { return c.capabilities(read) })
	for i := range page {
		p, err := c.shownPeer(page[i], offer)
		if err != nil {
			return err
		}
		shown = append(shown, judgedPeer{p, c.peerVerdict(&page[i])})
	}
	return c.reply(http.StatusOK, member{"peers", shown}, cursorOf(next), listOf("unreachable", c.s.o.Peers.Unreachable()))
}

// peerName returns the peer that the path names: NODE, ORG or ORG/NODE.
func (c *call) peerName() (string, error) {
	name, err := c.ident("stack_id")
	if node := c.params.ByName(qualifiedNode); node != "" && err == nil {
		return name + "/" + node, validID("stack_id", node)
	}
	return name, err
}

// getPeer responds with everything that is known about one peer.
func (c *call) getPeer() error {
	name, err := c.peerName()
	if err != nil {
		return err
	}
	read, err := c.read()
	if err != nil {
		return err
	}
	p, namesakes, err := c.findPeer(name)
	if err != nil {
		return err
	}
	shown, err := c.shownPeer(p, func() (*registry.Capabilities, error) { return c.capabilities(read) })
	shown.Namesakes = namesakes
	return c.result(c.index, err, http.StatusOK, member{"peer", judgedPeer{shown, c.peerVerdict(&p)}})
}

// judgedPeer is a peer as responses have it.
type judgedPeer struct {
	registry.Peer
	Verdict *run.Verdict `json:"verdict,omitempty"`
}

// peerVerdict returns nil for an organisation that is only introduced.
func (c *call) peerVerdict(p *registry.Peer) *run.Verdict {
	if p.Card != nil {
		return nil
	}
	return new(c.s.o.Placement.NodeVerdict(c.ctx(), c.auth, p))
}

// pingPeer makes this node contact a peer immediately, and responds with how long that took.
func (c *call) pingPeer() error {
	name, err := c.peerName()
	if err != nil {
		return err
	}
	pong, err := c.s.o.Peers.Ping(c.ctx(), name)
	return c.result(0, err, http.StatusOK, member{"ping", pong})
}

// shownPeer returns a peer as the caller may see it: without its grants for other tenants and the agents that only those may run,
// and without tools and backends unless a grant of its own shows the peer's work.
// own returns this node's capabilities, whose models, agents and tools are also those of the other members.
func (c *call) shownPeer(p registry.Peer, own func() (*registry.Capabilities, error)) (registry.Peer, error) {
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
		caps.Digest, err = digest(caps)
		return p, err
	}
	if p.Capabilities == nil || c.auth.Has(tenancy.PlatformRead) {
		return p, nil
	}
	caps := *p.Capabilities
	caps.CAs, caps.RoutedAgents, caps.Cards = nil, nil, nil
	caps.Grants = slices.DeleteFunc(slices.Clone(caps.Grants), func(g registry.Grant) bool { return g.TenantID != c.auth.TenantID })
	caps.Offers = slices.DeleteFunc(slices.Clone(caps.Offers), func(o registry.OfferSummary) bool { return o.TenantID != c.auth.TenantID })
	caps.ExhaustedBudgets = slices.DeleteFunc(slices.Clone(caps.ExhaustedBudgets), func(b registry.ExhaustedBudget) bool {
		return b.TenantID != c.auth.TenantID
	})
	caps.AgentsOmittedFor = nil
	if p.Capabilities.OmitsAgents(c.auth.TenantID) {
		caps.AgentsOmittedFor = []string{c.auth.TenantID}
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
