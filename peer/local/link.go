package local

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/inprocess"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
)

// address stands where a peer has the address of its listener.
const address = "local"

// Options configure a Link. All are required.
type Options struct {
	Peerings link.Peerings
	StackID  string
	// Offer returns what this node supports.
	Offer func() negotiation.Offer
}

// Link carries the calls of local peerings to this node's federation handler. It is safe for concurrent use.
type Link struct {
	o         Options
	transport atomic.Pointer[inprocess.Transport]
	// agreed returns what this node negotiates with itself.
	agreed func() *negotiation.Agreement
}

// New returns a Link, whose calls fail until Serve is called.
func New(o Options) *Link {
	negotiate := func() *negotiation.Agreement {
		offer := o.Offer()
		return new(negotiation.Negotiate(offer, offer, negotiation.Need{}))
	}
	return &Link{o: o, agreed: sync.OnceValue(negotiate)}
}

// Serve begins to pass calls to the federation handler, which is created after the services that call it.
func (l *Link) Serve(h http.Handler) {
	l.transport.Store(&inprocess.Transport{Handler: h, RemoteAddr: address})
}

// Nodes returns this node as the only one of a local peering, or nil if the peering isn't active.
// The seller's run is then queued like any other, and any member may execute it.
func (l *Link) Nodes(peeringID string) []registry.Peer {
	p, err := l.active(peeringID)
	if err != nil {
		return nil
	}
	return []registry.Peer{{
		Info:   registry.Info{StackID: l.o.StackID, Organization: p.Organization, ClusterID: p.ClusterID},
		Source: registry.FromPeering, State: registry.PeerAdmitted, PeeringID: p.ID, Address: address,
		Reachable: true, Ready: true, FreeSlots: 1, Agreement: l.agreed(),
	}}
}

func (l *Link) active(peeringID string) (registry.Peering, error) {
	p, _ := l.o.Peerings.ByID(peeringID)
	if !p.IsLocal() || p.State != registry.PeeringActive {
		return p, fault.New(fault.Forbidden, "The local peering %s is not active.", peeringID)
	}
	return p, nil
}

// Do is link.Links.Do for a local peering.
func (l *Link) Do(ctx context.Context, peeringID string, r link.Request) (*http.Response, error) {
	p, err := l.active(peeringID)
	transport := l.transport.Load()
	if transport == nil {
		err = fault.New(fault.Unavailable, "This node is starting.").With("service", "node")
	}
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return nil, link.NotSent(err)
	}
	by := &Caller{ID: trust.ID{TrustDomain: p.TrustDomain, Role: trust.Node, Name: l.o.StackID}, link: l, peeringID: p.ID}
	if r.For != nil {
		claims := *r.For
		claims.ID, claims.ExpiresAt = cmp.Or(claims.ID, id.New(id.Request)), time.Now()
		claims.Actors = append(slices.Clip(claims.Actors), trust.ForwardActor{Node: by.ID.String(), ClusterID: p.ID})
		by.Claims = &claims
	}
	ctx = context.WithValue(ctx, callerKey{}, by)
	req, err := http.NewRequestWithContext(ctx, r.Method, "http://"+address+r.Path, bytes.NewReader(r.Body))
	if err != nil {
		return nil, link.NotSent(err)
	}
	maps.Copy(req.Header, r.Header)
	if r.Body != nil {
		req.Header.Set("Content-Type", cmp.Or(r.Header.Get("Content-Type"), "application/json"))
	}
	return transport.RoundTrip(req)
}

// Caller is what a peer's certificate and token would prove.
type Caller struct {
	ID trust.ID
	// Claims are nil for a call that acts for no tenant.
	Claims *trust.ForwardClaims

	link      *Link
	peeringID string
}

type callerKey struct{}

// CallerOf returns the caller of a request that a Link has made, or nil.
func CallerOf(ctx context.Context) *Caller {
	by, _ := ctx.Value(callerKey{}).(*Caller)
	return by
}

// Peering returns the caller's peering as it is now, or an error if it isn't active.
func (c *Caller) Peering() (registry.Peering, error) { return c.link.active(c.peeringID) }
