package pairing

import (
	"cmp"
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/listener"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
)

// Default and maximum lifetime of an invitation.
const (
	DefaultTTL = 24 * time.Hour
	maxTTL     = 30 * 24 * time.Hour
)

// Options configure a Service. Store, Commands, Cluster and Addresses are required.
type Options struct {
	Store    storage.Store
	Commands *registry.PeeringCommands
	// Peerings is the cache by which this node admits its peers' calls; it may be nil.
	Peerings *registry.PeeringCache
	// Cluster returns this cluster's record. Its ID is empty as long as this node doesn't have the record.
	Cluster func() registry.Cluster
	// Addresses returns the HOST:PORT of this cluster's federation listeners.
	Addresses func() []string
	// Denials records refusals in the audit log; nil disables that.
	Denials interface{ Refused(audit.Record) }
	// Carrier opens the connection to an inviter's listener; nil dials directly.
	Carrier *carrier.Dialer
	// Detachment says why the two sides of a peering don't accept each other's cluster; it may be nil.
	Detachment func(peeringID string) registry.Detachment
	// SeenClusters returns the other cluster ids that a peer has recently shown; it may be nil.
	SeenClusters func(peeringID string) []string
	// BeforeRevoke may be nil. It must return within a few seconds.
	BeforeRevoke func(ctx context.Context, peeringID string)
	// Now is the clock; nil means time.Now.
	Now    func() time.Time
	Logger *zap.Logger
}

// Service pairs this cluster with others. It is safe for concurrent use.
type Service struct {
	*listener.RateLimit // of calls to JoinPath

	o   Options
	log *zap.Logger
}

// New returns a Service.
func New(o Options) *Service {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Carrier == nil {
		o.Carrier = carrier.New(carrier.Options{})
	}
	return &Service{o: o, log: o.Logger, RateLimit: listener.NewRateLimit()}
}

// Invitation is a new invitation, whose text is shown only once.
type Invitation struct {
	Peering *registry.Peering
	// Token is the invitation's text; "" in a replay.
	Token     string
	ExpiresAt time.Time
}

// InvitationRequest contains the parameters of an invitation. The zero value means the defaults.
type InvitationRequest struct {
	// PeeringID may be chosen by the operator; "" generates one.
	PeeringID string
	TTL       time.Duration
	// URL is that of this cluster's web listeners at their ingress; "" means that the nodes are dialled directly.
	URL string
	// AllowFormerName allows an organisation that has a former peer's name, but another CA.
	AllowFormerName bool
}

// Invite creates an invitation. A replay of a request with an idempotency key returns the peering without the invitation's text.
func (s *Service) Invite(ctx context.Context, by tenancy.Actor, w InvitationRequest) (out *Invitation, replayed bool, index uint64, err error) {
	ttl := w.TTL
	ttl = cmp.Or(ttl, DefaultTTL)
	if ttl < time.Second || ttl > maxTTL {
		return nil, false, 0, fault.Invalid("ttl_seconds", "ttl_seconds must be between 1 second and 30 days.")
	}
	self, err := s.Self()
	if err != nil {
		return nil, false, 0, err
	}
	if w.URL == "" && !slices.ContainsFunc(self.Addresses, dialable) {
		return nil, false, 0, fault.Invalid("url",
			"Cannot create an invitation: this cluster accepts no inbound connections (--federation-advertise none). Pass an "+
				"ingress URL with --url, or ask the other organisation to invite you.")
	}
	request := []any{"invite", w.PeeringID, ttl}
	if w.URL != "" {
		request = append(request, w.URL)
	}
	if w.AllowFormerName {
		request = append(request, "allow_former_name")
	}
	peeringID := w.PeeringID
	if peeringID == "" {
		peeringID = id.New(id.Peering)
	}
	expires := trust.Expiry(s.o.Now(), ttl)
	inv, err := trust.NewInvitation(trust.Invitation{PeeringID: peeringID, Party: self, URL: w.URL, ExpiresAt: expires})
	if err != nil {
		return nil, false, 0, err
	}
	changeID := id.New(id.Command)
	done, index, err := s.o.Commands.Invite.Do(ctx, s.o.Store, id.New(id.Command), registry.NewInvitation{
		ID: changeID, PeeringID: peeringID, Key: inv.Key(), ExpiresAt: inv.ExpiresAt, By: by.ForPlatform(), Request: registry.NewRequest(by, request...),
		AllowFormerName: w.AllowFormerName,
	})
	if err != nil {
		return nil, false, 0, err
	}
	out = &Invitation{Peering: withoutBundle(done.Peering), ExpiresAt: inv.ExpiresAt}
	if replayed = done.ID != changeID; replayed {
		if at := done.Peering.InvitationExpiresAt; at != nil {
			out.ExpiresAt = *at
		}
		return out, true, index, nil
	}
	out.Token = inv.Encode()
	s.log.Info("peering invitation created", zap.String("peering_id", peeringID), zap.Time("expires_at", inv.ExpiresAt))
	return out, false, index, nil
}

func dialable(address string) bool { return address != trust.TunnelAddress }

// Self returns this cluster's details as sent to others.
func (s *Service) Self() (trust.Party, error) {
	c := s.o.Cluster()
	if c.ID == "" {
		return trust.Party{}, fault.New(fault.Unavailable,
			"This node has not received the cluster's configuration yet; retry shortly.").With("service", "cluster").After(time.Second)
	}
	ca, err := trust.ParseCertificate(c.CA)
	if err != nil {
		return trust.Party{}, err
	}
	return trust.Party{Organization: c.Organization, TrustDomain: c.TrustDomain, ClusterID: c.ID, CA: trust.Fingerprint(ca), Addresses: s.o.Addresses()}, nil
}

// withoutBundle returns a peering as operators see it: without the CA certificate, which is identified by its fingerprint.
func withoutBundle(p registry.Peering) *registry.Peering {
	p.Bundle = nil
	p.PseudonymKey = "" // a secret
	return &p
}

// Get reads one peering, by its id or by the other organisation's name.
func (s *Service) Get(ctx context.Context, r storage.Read, name string) (p *registry.Peering, index uint64, err error) {
	err = storage.Find(ctx, s.o.Store, r, func(snap storage.Snapshot) error {
		one, err := registry.FindPeering(snap, name)
		if err == nil {
			err = one.ReadBudgets(snap, time.Now())
		}
		p, index = s.described(one), snap.Index()
		return err
	})
	return p, index, err
}

// List returns one page of the peerings, ordered by id, and the cursor of the next page, or "" at the end.
func (s *Service) List(ctx context.Context, r storage.Read, cursor string, limit int) (page []registry.Peering, next string, index uint64, err error) {
	after, err := tenancy.ParseCursor(cursor, "", "peerings", "")
	if err != nil {
		return nil, "", 0, err
	}
	err = s.o.Store.View(ctx, r, func(snap storage.Snapshot) (err error) {
		index = snap.Index()
		page, next, err = registry.PagePeerings(snap, after, limit)
		return err
	})
	for i := range page {
		page[i] = *s.described(page[i])
	}
	return page, tenancy.Cursor("", "peerings", "", next), index, err
}

// SetExports replaces what the other side may do here. A nil list means the same as an empty one: nothing.
// The grants are completed before the command, so that a leader of the previous release stores the same.
func (s *Service) SetExports(ctx context.Context, by tenancy.Actor, peeringID string, exports []registry.Grant) (*registry.Peering, uint64, error) {
	before, _, err := s.Get(ctx, storage.Read{Consistency: storage.Linearizable}, peeringID)
	if err != nil {
		return nil, 0, err
	}
	exports, err = before.CompleteExports(exports)
	if err != nil {
		return nil, 0, err
	}

	args := registry.PeeringChange{PeeringID: peeringID, Grants: exports, By: by.ForPlatform()}
	p, index, err := s.o.Commands.SetExports.Do(ctx, s.o.Store, id.New(id.Command), args)
	if err != nil {
		return nil, 0, err
	}
	s.awaitCache(ctx, index)
	return withoutBundle(p), index, nil
}

// awaitCache makes this node apply a change to the calls that follow its answer. Other nodes follow within moments.
func (s *Service) awaitCache(ctx context.Context, index uint64) {
	if s.o.Peerings != nil {
		_ = s.o.Peerings.Refresh(ctx, storage.Read{Consistency: storage.Stale, MinIndex: index}) // it is stored in any case
	}
}

// SetAddresses replaces the addresses (HOST:PORT) at which the other side's federation listeners are expected. As soon as a node of
// the other side answers at one of those that it reports itself, its own list takes their place.
func (s *Service) SetAddresses(ctx context.Context, by tenancy.Actor, peeringID string, addresses []string) (*registry.Peering, uint64, error) {
	args := registry.PeeringChange{PeeringID: peeringID, Addresses: addresses, By: by.ForPlatform()}
	p, index, err := s.o.Commands.SetAddresses.Do(ctx, s.o.Store, id.New(id.Command), args)
	if err != nil {
		return nil, 0, err
	}
	s.awaitCache(ctx, index)
	return withoutBundle(p), index, nil
}

// SetCA replaces the CA certificates, in PEM, by which the other side's nodes are verified. When the other side replaces
// its CA, the cluster follows by itself.
func (s *Service) SetCA(ctx context.Context, by tenancy.Actor, peeringID, bundle string) (*registry.Peering, uint64, error) {
	args := registry.PeeringCA{PeeringID: peeringID, Bundle: []byte(bundle), By: by.ForPlatform()}
	p, index, err := s.o.Commands.SetCA.Do(ctx, s.o.Store, id.New(id.Command), args)
	if err != nil {
		return nil, 0, err
	}
	s.awaitCache(ctx, index)
	return withoutBundle(p), index, nil
}

// SetState suspends, resumes or revokes a peering. If the peering is then no longer active, the holders of its open connections
// close them; see registry.PeeringCache.
func (s *Service) SetState(ctx context.Context, by tenancy.Actor, peeringID string, state registry.PeeringState) (p *registry.Peering, replayed bool, index uint64, err error) {
	if state == registry.PeeringRevoked && s.o.BeforeRevoke != nil {
		s.o.BeforeRevoke(ctx, peeringID)
		ctx = context.WithoutCancel(ctx) // its waiting runs have ended and its month is closed, so it has to end too
	}
	c := registry.PeeringStateChange{ID: id.New(id.Command), PeeringID: peeringID, State: state, By: by.ForPlatform(), Request: registry.NewRequest(by, peeringID, state)}
	done, index, err := s.o.Commands.SetState.Do(ctx, s.o.Store, id.New(id.Command), c)
	if err != nil {
		return nil, false, 0, err
	}
	s.awaitCache(ctx, index)
	return withoutBundle(done.Peering), done.ID != c.ID, index, nil
}

// Reattach makes clusterID the other side's cluster, and keeps everything else of the peering.
// Unless unseen is set, the other side must have shown that id to this node.
func (s *Service) Reattach(ctx context.Context, by tenancy.Actor, peeringID, clusterID string, unseen bool) (
	p *registry.Peering, replayed bool, index uint64, err error,
) {
	a := registry.Reattachment{
		ID: id.New(id.Command), PeeringID: peeringID, ClusterID: clusterID, By: by.ForPlatform(),
		Request: registry.NewRequest(by, peeringID, " ", clusterID, " ", unseen), Unseen: unseen,
	}
	if s.o.SeenClusters != nil && s.o.Detachment != nil {
		a.Seen, a.Detached = s.o.SeenClusters(peeringID), s.o.Detachment(peeringID).Reason != ""
	}
	done, index, err := s.o.Commands.Reattach.Do(ctx, s.o.Store, id.New(id.Command), a)
	if err != nil {
		return nil, false, 0, err
	}
	s.awaitCache(ctx, index)
	return withoutBundle(done.Peering), done.ID != a.ID, index, nil
}

// described returns a peering as operators read it, with what this node knows about its clusters.
func (s *Service) described(p registry.Peering) *registry.Peering {
	if s.o.Detachment != nil {
		p.Detached = s.o.Detachment(p.ID).String()
	}

	cluster := s.o.Cluster()
	p.OurCARetired = p.AcceptsRetiredCA(cluster.RetiredFingerprints())
	return withoutBundle(p)
}
