package node

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/internal/connlimit"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/check"
	"github.com/nexixai/agentos/peer/directory"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/peer/gossip"
	"github.com/nexixai/agentos/peer/introduction"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/listener"
	"github.com/nexixai/agentos/peer/local"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/pairing"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/tunnel"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/drill"
)

// maxLeaderless is how long a node without a known leader still trusts its view of the peerings.
const maxLeaderless = time.Minute

// federation holds what connects the node with other organisations.
type federation struct {
	listener *listener.Listener
	carrier  *carrier.Dialer
	tunnels  *tunnel.Server
	links    *link.Links
	local    *local.Link
	peers    *directory.Directory
	// checker is nil while the node starts; members may ask for it before.
	checker atomic.Pointer[check.Checker]
	// ledAt is the last time this node knew a leader, in Unix nanoseconds.
	ledAt atomic.Int64
}

// activePeering returns the active peering with a trust domain. Before it refuses, it asks the cluster, because another
// node may have just created the peering.
func (n *Node) activePeering(ctx context.Context, domain string) (registry.Peering, error) {
	p, ok := n.cluster.peerings.Active(domain)
	if ok {
		return p, nil
	}
	p, ok, err := n.cluster.peerings.Latest(ctx, domain)
	switch {
	case err != nil:
		return p, err
	case !ok:
		return p, fault.New(fault.Forbidden, "There is no peering with %s.", domain)
	case p.State != registry.PeeringActive:
		return p, fault.New(fault.Forbidden, "The peering %s with organisation %s is not active (state: %s).", p.ID, domain, p.State)
	}
	return p, nil
}

// peerBundle returns the CA of an organisation with an active peering.
func (n *Node) peerBundle(domain string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	p, err := n.activePeering(ctx, domain)
	return p.Bundle, err
}

// knownBundle is like peerBundle, but consults only this node's replica.
func (n *Node) knownBundle(domain string) ([]byte, error) {
	p, ok := n.cluster.peerings.Active(domain)
	if !ok {
		return nil, fault.New(fault.Forbidden, "There is no active peering with %s.", domain)
	}
	return p.Bundle, nil
}

// openPeers creates the links to other organisations, the directory of their nodes, and the routes that lead there.
func (n *Node) openPeers(context.Context) error {
	f, w := &n.federation, &n.w
	f.ledAt.Store(time.Now().UnixNano())
	w.routes = placement.NewRoutes(placement.RoutesOptions{
		Store: w.store, Commands: w.commands.routes, Logger: n.log.Named("routes"),
		Cluster:      placement.Cluster{Organization: n.o.Organization, IsMember: placedNodes{n}.isMember},
		StoreVersion: func() int { return n.cluster.members.Load().StoreVersion() },
	})
	n.down.close("routes", w.routes.Close)
	f.tunnels = n.newTunnelServer()
	n.down.close("tunnels of peers", f.tunnels.Close)
	f.local = local.New(local.Options{
		Peerings: n.cluster.peerings, StackID: n.dir.id.StackID, Offer: n.offer,
	})
	f.links = link.New(link.Options{
		Credentials: n.cluster.credentials.tls, Peerings: n.cluster.peerings, ClusterID: n.dir.id.ClusterID, Logger: n.log.Named("link"),
		Carrier: f.carrier, Tunnel: f.tunnels.Open, Connections: w.descriptors.outbound, InstanceID: n.instance.id,
		Local: f.local.Do,
	})
	n.down.close("links", f.links.Close)
	f.peers = directory.New(directory.Options{
		Store: n.w.store, Commands: n.w.commands.reports, Peerings: n.cluster.peerings, Links: f.links, Offer: n.offer, Members: n.ownNodes,
		Addresses: n.federationAddresses, Routed: w.routes.HasTarget, Resumed: w.running.Resumed, Logger: n.log.Named("peers"),
		Self:       registry.Info{Organization: n.o.Organization, ClusterID: n.dir.id.ClusterID},
		Duplicates: n.instance.duplicates, Refused: n.refusedByPartner(n.dir.id), Local: f.local.Nodes,
		RestoredAt: func() time.Time { return n.cluster.members.Load().Cluster().RestoredAt },
	})
	n.down.close("peers", f.peers.Close)
	w.routes.Subscribe(f.peers.RoutesChanged)
	return nil
}

// offer describes what this node supports, for negotiation with peers.
func (n *Node) offer() negotiation.Offer {
	a := n.about()
	return negotiation.Offer{APIVersions: api.APIVersions(), Contract: api.Contract(), Supports: features(), Limits: a.Limits()}
}

// ownNodes returns this cluster's members as entries of the list of peers. Their reachability is taken from gossip.
func (n *Node) ownNodes() []registry.Peer {
	answers := n.heard()
	about, offer := n.about(), n.offer()
	free := n.freeSlots()
	var list []registry.Peer
	for _, m := range n.cluster.members.Load().Members() {
		if m.State == registry.Removed {
			continue
		}
		self := m.StackID == n.dir.id.StackID
		theirs := offer // until the member has told its own
		if known, ok := n.cluster.capabilities.of(m.StackID); ok {
			theirs = known.offer
		}
		agreed := negotiation.Negotiate(offer, theirs, negotiation.Need{})
		caps := registry.Capabilities{
			Supports: theirs.Supports, Limits: theirs.Limits, Contract: theirs.Contract,
			Models: registry.ModelsOffered{Tiers: about.Tiers, Backends: about.Backends},
		}
		p := registry.Peer{Info: about.Info(), Source: registry.FromMember, State: registry.PeerAdmitted, Capabilities: &caps, Agreement: &agreed}
		p.StackID, p.Region, p.Build = m.StackID, m.Region, registry.BuildInfo{Version: m.Version, GitSHA: m.GitSHA, Timestamp: m.BuiltAt}
		p.Endpoints = registry.Endpoints{StackA: m.APIURL, StackB: m.APIURL + api.StackBPrefix, Federation: m.FederationURL}
		if u, err := url.Parse(m.FederationURL); err == nil {
			p.Address = u.Host
		}
		if self {
			p.Build = about.Info().Build
		}
		p.FreeSlots = free[m.StackID]
		p.Reachable = self || answers[m.StackID]
		if p.Ready = p.Reachable && m.State == registry.Active; !p.Reachable {
			p.Reason = "The node is not responding to gossip."
		}
		list = append(list, p)
	}
	return list
}

// heard returns which nodes gossip, by their stack ids.
func (n *Node) heard() map[string]bool {
	alive := make(map[string]bool)
	for _, m := range n.cluster.gossiping() {
		alive[m.Name] = m.State == gossip.Alive
	}
	return alive
}

// freeSlots returns how many runs each node of the cluster could start now, according to this node's replica.
func (n *Node) freeSlots() map[string]int {
	free := make(map[string]int)
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	err := n.w.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(s storage.Snapshot) error {
		return queue.EachSession(s, func(s *queue.Session) bool {
			free[s.StackID] += s.Free()
			return true
		})
	})
	if err != nil {
		n.log.Debug("failed to count free workers", zap.Error(err))
	}
	return free
}

// serveFederation opens the listener for other organisations.
func (n *Node) serveFederation(ctx context.Context, h http.Handler) error {
	ln, err := n.listen(ctx, "federation-listen", n.o.FederationListen)
	if err != nil {
		return err
	}
	if !n.drill().Allows(drill.Partners) {
		ln = refusingListener{ln}
	}
	f := &n.federation
	f.listener = link.Listen(link.ListenerOptions{
		Listener: ln, Credentials: n.cluster.credentials.tls, Bundles: n.peerBundle, KnownBundles: n.knownBundle, Denials: n.w.denials, Logger: n.log.Named("federation"),
	})
	n.cluster.peerings.Subscribe(f.listener.Recheck)
	drain := n.serveTunnels()
	n.serveOn("federation", f.listener, h)
	n.down.close("streams of own tunnels", drain)
	return n.serveWeb(ctx)
}

// connected returns an error if the node has known no leader for too long: peerings may have been revoked in the meantime.
func (n *Node) connected() error {
	if err := n.w.store.Diverged(); err != nil {
		return err
	}
	if away := time.Since(time.Unix(0, n.federation.ledAt.Load())); away > maxLeaderless {
		return fault.New(fault.Unavailable, "This node has had no contact with its cluster for %s; retry on another node.",
			away.Round(time.Second)).With("service", "quorum")
	}
	return nil
}

// load reports whether this node takes new runs, and how many it could start at once.
func (n *Node) load() (ready bool, freeSlots int) {
	withdrawn := n.draining.Load() || n.drained.Load() || !n.eligibility.eligible()
	if withdrawn || n.w.sessions.Err() != nil || n.w.store.CheckDisk() != nil {
		return false, 0
	}
	return true, max(n.w.sessions.Free(), 0)
}

// pairing creates the service that pairs this cluster with others.
func (n *Node) pairing() *pairing.Service {
	return pairing.New(pairing.Options{
		Store: n.w.store, Commands: n.w.commands.peerings, Cluster: func() registry.Cluster { return n.cluster.members.Load().Cluster() },
		Addresses: n.federationAddresses, Denials: n.w.denials, Carrier: n.federation.carrier, Logger: n.log.Named("pairing"),
		Detachment: n.federation.peers.Detachment, SeenClusters: n.federation.peers.SeenClusters, Peerings: n.cluster.peerings,
		BeforeRevoke: func(ctx context.Context, peeringID string) {
			n.w.runs.Reviewer.EndWaiting(ctx, peeringID)
			n.w.ledger.LastSync(ctx, peeringID)
		},
	})
}

// nodeNames returns the stack ids of this cluster's members.
func (n *Node) nodeNames() []string {
	var out []string
	for _, m := range n.cluster.members.Load().Members() {
		if m.State != registry.Removed {
			out = append(out, m.StackID)
		}
	}
	return out
}

// peerCAs returns what peers are told about this organisation's CAs.
func (n *Node) peerCAs() *registry.PeerCAs {
	a := n.cluster.credentials.tls.Announce()
	return &registry.PeerCAs{Bundle: string(a.Bundle), Endorsements: string(a.Endorsements)}
}

// federationAddresses returns the HOST:PORT of the federation listeners of this cluster's members, which may share one. That of
// this node comes first, because it is known to be up.
func (n *Node) federationAddresses() []string {
	var out []string
	for _, m := range n.cluster.members.Load().Members() {
		u, err := url.Parse(m.FederationURL)
		if err != nil || u.Host == "" || m.State == registry.Removed {
			continue
		}
		if m.StackID == n.dir.id.StackID {
			out = slices.Insert(slices.DeleteFunc(out, func(o string) bool { return o == u.Host }), 0, u.Host)
		} else if !slices.Contains(out, u.Host) {
			out = append(out, u.Host)
		}
	}
	return out
}

// wire sends calls to other organisations over the node's persistent links.
type wire struct{ links *link.Links }

var _ forward.Wire = wire{}

// Do implements forward.Wire.
func (w wire) Do(ctx context.Context, c forward.Call) (*http.Response, error) {
	r := link.Request{Method: c.Method, Path: c.Path, Header: c.Header, Body: c.Body, For: c.Claims, MaxResponse: c.MaxResponse}
	r.NewConnection = c.NewConnection
	if c.Header.Get("Accept") == "text/event-stream" {
		r.MaxResponse = -1
		if c.Claims != nil {
			ctx = connlimit.WithStreamOwner(ctx, c.Claims.CallerTenantID)
		}
	}
	// Any node of the cluster can take the call, and behind a load balancer nobody can tell which one will.
	return w.links.Do(ctx, link.Target{PeeringID: c.PeeringID, Address: c.Address}, r)
}

// Unsent implements forward.Wire.
func (wire) Unsent(err error) bool { return link.Unsent(err) }

// startIntroductions begins to fetch the cards that partners announce.
func (n *Node) startIntroductions(pairs *pairing.Service, seller *offer.Seller) *introduction.Service {
	s := introduction.New(introduction.Options{
		Store: n.w.store, Commands: n.w.commands.peerings, Pairing: pairs, Peerings: n.cluster.peerings,
		Peers: n.federation.peers, Links: n.federation.links, Signer: n.cluster.credentials.tls,
		Titles: seller.Titles, Logger: n.log.Named("introductions"),
	})
	n.down.background("introductions", s.Run)
	return s
}
