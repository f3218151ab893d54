package cluster

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/x509"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/zaplog"
	"github.com/nexixai/agentos/peer/clock"
	"github.com/nexixai/agentos/peer/gossip"
	"github.com/nexixai/agentos/peer/listener"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/drill"
)

// Purposes for which a cluster's secrets are encrypted; see trust.Keyring.
const (
	SealedCA     = "the CA's key"
	SealedGossip = "a gossip key"
)

// MembershipOptions configure a Membership. All fields except Seal and Logger are required.
type MembershipOptions struct {
	// Drill is nil unless the cluster is one.
	Drill *drill.State

	Store     storage.Store
	Commands  *registry.Commands
	Members   *registry.MemberCache
	Transport *Transport
	Log       Log
	// Clock gets the times of the other members. Optional.
	Clock *clock.Guard
	// Seal decrypts the cluster's secrets; nil means that this node can't sign certificates.
	Seal *trust.Keyring
	// ShareSeal reports whether a joining node gets the seal key, given a state of the store that
	// includes its admission. Nil means never.
	ShareSeal func(storage.Reader) bool
	// Gossip returns the gossip pool.
	Gossip func() *gossip.Pool
	// Self returns this node's own row as it should be in the member list.
	Self func() registry.Member
	// Life is the lifetime of the certificates that this node signs; 0 means trust.CertificateLife.
	Life time.Duration
	// Backup streams a copy of the store.
	Backup func(context.Context, backup.Request) (*replica.Backup, error)
	// Status returns this node's current state.
	Status func() Status
	// RunStorage returns how much disk runs take on this node, or nil if that is unknown. Optional.
	RunStorage func(ctx context.Context) *RunStorage
	// Warnings returns what else an operator should know of this node. Optional.
	Warnings func() []string
	// DescribeCopy adds the PostgreSQL copy to a description, given the members that respond. Optional.
	DescribeCopy func(ctx context.Context, d *Description, members map[string]*Status)
	// ReleaseNameAfter is how long a member has to be silent before another machine may join in its name with a join secret.
	ReleaseNameAfter time.Duration
	// FinalizeAfter is that of ReconcilerOptions.
	FinalizeAfter time.Duration
	// Peerings lists the relations to other organisations, which follow when this one replaces its CA; nil means that there are none.
	Peerings func() []registry.Peering
	// Initialized answers a repeated request to create the cluster, which has proved to know a join secret; nil refuses it.
	Initialized func(received bool) (*InitResponse, error)
	Logger      *zap.Logger
}

// Membership manages the cluster's members from the point of view of one node: it admits new nodes, reports the state of the
// members, and accepts the operator's requests. It is safe for concurrent use.
type Membership struct {
	*listener.RateLimit // of requests to join

	o        MembershipOptions
	log      *zap.Logger
	refusals *zaplog.Limiter // limits log entries about refused joins

	since    time.Time // when this node began to listen to the others
	mu       sync.Mutex
	lastSeen map[string]time.Time // stack id → time of the last answer
	probed   map[string]Health    // stack id → what its last answer said

	pending setups

	sawFullDisk atomic.Pointer[time.Time] // when an answer last reported a full disk
}

// NewMembership returns a Membership.
func NewMembership(o MembershipOptions) *Membership {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	return &Membership{
		o: o, log: o.Logger, RateLimit: listener.NewRateLimit(), refusals: zaplog.NewLimiter(logInterval), since: time.Now(), lastSeen: make(map[string]time.Time),
		probed: make(map[string]Health),
	}
}

// admitByToken decides about a node that presents a token.
func (m *Membership) admitByToken(ctx context.Context, correlationID string, tok trust.JoinToken, pub *ecdsa.PublicKey, r *JoinRequest) (*JoinResponse, error) {
	by := tenancy.By{Principal: "join-token/" + tok.ID, CorrelationID: correlationID}
	return m.admit(ctx, pub, r, by, func(j registry.Join) (registry.Cluster, uint64, error) {
		j.TokenID, j.TokenHash = tok.ID, tok.Hash()
		return m.o.Commands.Join.Do(ctx, m.o.Store, "", j)
	})
}

// admit makes a node a member. The join is committed, by commit, before the node's certificate is signed.
func (m *Membership) admit(ctx context.Context, pub *ecdsa.PublicKey, r *JoinRequest, by tenancy.By, commit func(registry.Join) (registry.Cluster, uint64, error)) (*JoinResponse, error) {
	if err := m.checkJoinerClock(ctx); err != nil {
		return nil, err
	}

	key, err := KeyHash(pub)
	if err != nil {
		return nil, err
	}
	authority, err := m.authority()
	if err != nil {
		return nil, err
	}
	replaces, err := m.replaceable(ctx, r.Member, key)
	if err != nil {
		return nil, err
	}
	c, index, err := commit(registry.Join{PublicKey: key, Replaces: replaces, Member: r.Member, By: by})
	if err != nil {
		return nil, err
	}
	cert, err := m.sign(authority, r.Member.StackID, pub, r.Hosts)
	if err != nil {
		return nil, err
	}
	a := &JoinResponse{Certificate: string(cert), CABundle: string(c.Bundle()), ClusterID: c.ID, Organization: c.Organization, TrustDomain: c.TrustDomain, GossipKeys: m.o.Gossip().Keys(), Servers: []string{}, GossipSeeds: []string{}}
	err = m.o.Store.View(ctx, storage.Read{MinIndex: index}, func(s storage.Snapshot) (err error) {
		if m.o.Seal != nil && m.o.ShareSeal != nil && m.o.ShareSeal(s) {
			key, _ := m.o.Seal.Active()
			a.SealKey = key[:]
		}

		if a.Drill, err = drill.Get(s); err != nil {
			return err
		}
		all, err := registry.Members(s)
		for _, other := range all {
			if other.State != registry.Removed && other.StackID != r.Member.StackID {
				a.Servers = append(a.Servers, other.ClusterAddr)
				a.GossipSeeds = append(a.GossipSeeds, other.GossipAddr)
			}
		}
		return err
	})
	if err != nil {
		return nil, err
	}

	m.log.Info("node admitted to cluster",
		zap.String("member", r.Member.StackID), zap.String("server_id", r.Member.ServerID), zap.String("replaces", replaces), zap.String("by", by.Principal))
	return a, nil
}

// replaceable returns the server id that a joining node with this key replaces under its stack id, provided that the old server no
// longer answers.
func (m *Membership) replaceable(ctx context.Context, joiner registry.Member, key string) (string, error) {
	var old registry.Member
	err := storage.Find(ctx, m.o.Store, storage.Read{}, func(s storage.Snapshot) (err error) {
		old, err = registry.GetMember(s, joiner.StackID)
		return err
	})
	switch {
	case fault.Is(err, fault.NotFound):
		return "", nil
	case err != nil:
		return "", err
	case old.State == registry.Removed || old.ServerID == joiner.ServerID && old.PublicKey == key:
		return old.ServerID, nil
	}
	if st, err := m.Probe(ctx, old); err == nil && st.ServerID == old.ServerID {
		return "", fault.New(fault.Conflict,
			"Cannot join the cluster: a member named %s is already running at %s. Stop that member, or use a different --stack-id.",
			old.StackID, old.ClusterAddr)
	}
	return old.ServerID, nil
}

// record returns the cluster's record.
func (m *Membership) record() (registry.Cluster, error) {
	c := m.o.Members.Cluster()
	if c.ID == "" {
		return c, fault.New(fault.Unavailable, "This node has not received the cluster's configuration yet; retry shortly.").With("service", "cluster").After(time.Second)
	}
	return c, nil
}

// authority returns the CA, with its key decrypted.
func (m *Membership) authority() (*trust.Authority, error) {
	if m.o.Seal == nil {
		return nil, fault.New(fault.Unavailable,
			"Cannot sign the certificate: this node has no seal key. Use another node, or restart this node with --seal-key-file.").With("service", "ca")
	}
	if _, wrong := m.o.Clock.Time(); wrong {
		return nil, fault.New(fault.Unavailable, "Cannot sign the certificate: this node's clock may be wrong. Use another node.").
			With("service", "ca")
	}
	c, err := m.record()
	if err != nil {
		return nil, err
	}
	key, err := m.o.Seal.Open(SealedCA, c.CAKey)
	if err != nil {
		return nil, err
	}
	return trust.OpenAuthority(c.CA, key)
}

// maxHosts limits the number of host names in one certificate.
const maxHosts = 16

// sign returns a certificate for a node in PEM, with the endorsements of the CA.
func (m *Membership) sign(a *trust.Authority, stackID string, pub *ecdsa.PublicKey, hosts []string) ([]byte, error) {
	if len(hosts) > maxHosts {
		return nil, fault.Invalid("hosts", "hosts must contain at most %d host names, got %d.", maxHosts, len(hosts))
	}
	if err := m.refuseExposedKey(stackID, pub); err != nil {
		return nil, err
	}

	who := trust.ID{TrustDomain: a.TrustDomain(), Role: trust.Node, Name: stackID}
	cert, err := a.Sign(trust.Request{ID: who, Public: pub, Hosts: hosts, Life: m.o.Life}, time.Now())
	if err != nil {
		return nil, err
	}
	c := m.o.Members.Cluster()
	return append(cert, c.Endorsements()...), nil
}

// Handle answers the requests of other members.
func (m *Membership) Handle(ctx context.Context, caller trust.ID, leaf *x509.Certificate, q Request) (*Response, error) {
	m.recordContact(caller.Name)
	switch {
	case q.Status != nil:
		if row, listed := m.o.Members.Member(caller.Name); listed {
			m.o.Clock.Hear(row.ServerID, q.Status.Clock)
		}

		st := m.o.Status()
		st.Followers = m.followers()
		if at := q.Status.Address; at != "" && len(at) <= maxAddress {
			m.o.Transport.lastSeen.set(caller.Name, at)
			st.Addresses = m.o.Transport.lastSeen.all()
		}
		return &Response{Status: &st}, nil
	case q.Announce != nil:
		if q.Announce.StackID != caller.Name {
			return nil, fault.New(fault.Forbidden, "Node %s is not allowed to update the membership record of another node (%.128s).",
				caller.Name, q.Announce.StackID)
		}
		_, _, err := m.o.Commands.Update.Do(ctx, m.o.Store, "", *q.Announce)
		return &Response{}, err
	case q.Members != nil:
		r := new(Response)
		err := m.o.Store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(s storage.Snapshot) (err error) {
			r.Members, err = registry.Members(s)
			return err
		})
		return r, err
	case q.Renew != nil:
		pub, ok := leaf.PublicKey.(*ecdsa.PublicKey)
		if !ok {
			return nil, fault.Invalid("certificate", "The node key must be ECDSA P-256.")
		}
		authority, err := m.authority()
		if err != nil {
			return nil, err
		}
		cert, err := m.sign(authority, caller.Name, pub, q.Renew.Hosts)
		return &Response{Certificate: string(cert)}, err
	}
	return nil, fault.New(fault.UnsupportedCapability, "The AgentOS version on this node does not support the request.")
}

// Probe asks a member for its current state.
func (m *Membership) Probe(ctx context.Context, other registry.Member) (*Status, error) {
	began := time.Now()
	sent := m.o.Clock.Now()
	r, err := m.o.Transport.Call(ctx, other.ClusterAddr, other.StackID, Request{Status: &StatusRequest{Clock: began.UTC()}})
	if err != nil {
		return nil, err
	}
	if r.Status == nil {
		return nil, fault.New(fault.Unavailable, "Node %s returned an unexpected response.", other.StackID)
	}
	m.recordContact(other.StackID)
	m.recordHealth(other.StackID, r.Status, began)
	m.o.Clock.Record(r.Status.ServerID, r.Status.Clock, sent)
	return r.Status, nil
}

// states are those of the members that respond, by stack id.
type states map[string]*Status

// of returns the state of a server, or nil if it doesn't respond or has left the log because it has diverged.
func (s states) of(serverID string) *Status {
	if st := s[StackOf(serverID)]; st != nil && st.ServerID == serverID && !st.Diverged {
		return st
	}
	return nil
}

// probeAll asks all members for their current state at once, and waits for them for no longer than timeout.
func (m *Membership) probeAll(ctx context.Context, timeout time.Duration) states {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	own := m.o.Status()
	all := states{own.StackID: &own}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, other := range m.others() {
		wg.Go(func() {
			if st, err := m.Probe(ctx, other); err == nil {
				mu.Lock()
				all[other.StackID] = st
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return all
}

func (m *Membership) recordContact(stackID string) {
	m.mu.Lock()
	m.lastSeen[stackID] = time.Now()
	m.mu.Unlock()
}

// raiseVersion permanently raises the cluster's store version to the lowest version of its members. It first announces this node's own
// version, which may have been downgraded.
func (m *Membership) raiseVersion(ctx context.Context) error {
	if err := m.Announce(ctx); err != nil {
		return err
	}
	by := tenancy.By{Principal: "leader/" + m.o.Self().StackID, CorrelationID: id.New(id.Correlation)}
	version, _, err := m.o.Commands.RaiseVersion.Do(ctx, m.o.Store, "", by)
	if err == nil {
		m.log.Info("store format version upgraded", zap.Int("store_version", version))
	}
	return err
}

// Announce updates this node's row in the member list if it differs from the node's current data.
func (m *Membership) Announce(ctx context.Context) error {
	self := m.o.Self()
	if own, ok := m.o.Members.Member(self.StackID); ok && sayTheSame(self, own) {
		return nil
	}
	direct, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	_, _, err := m.o.Commands.Update.Do(direct, m.o.Store, "", self)
	return err
}

// sayTheSame reports whether a member's own data equals its row, ignoring the fields that the member doesn't determine itself.
func sayTheSame(self, row registry.Member) bool {
	self.State, self.JoinedAt, self.UpdatedAt, self.UpgradedAt, self.PublicKey = row.State, row.JoinedAt, row.UpdatedAt, row.UpgradedAt, row.PublicKey
	self.NextPublicKey = row.NextPublicKey
	self.NextGeneration = row.NextGeneration
	return self == row
}

// Renew returns a new certificate for this node's key. It is signed here if this node has the seal key, otherwise by another
// member.
func (m *Membership) Renew(ctx context.Context, pub *ecdsa.PublicKey, hosts []string) ([]byte, error) {
	authority, err := m.authority()
	if err == nil {
		return m.sign(authority, m.o.Self().StackID, pub, hosts)
	}
	for _, other := range m.others() {
		var r *Response
		if r, err = m.o.Transport.Call(ctx, other.ClusterAddr, other.StackID, Request{Renew: &RenewRequest{Hosts: hosts}}); err != nil {
			continue
		}
		if err = checkIssued(r.Certificate, other.StackID); err == nil {
			return []byte(r.Certificate), nil
		}
	}
	return nil, fmt.Errorf("cluster: no member could sign the certificate: %w", err)
}

// Token is a new join token, whose text is shown only once.
type Token struct {
	ID        string    `json:"token_id"`
	Token     string    `json:"token,omitempty"` // absent in a replay
	ExpiresAt time.Time `json:"expires_at"`
	Uses      int       `json:"uses"`
	// CAFingerprint is the SHA-256 of the CA certificate, which the token pins.
	CAFingerprint string `json:"ca_fingerprint"`
	// Addresses are the cluster listeners at which the token can be used.
	Addresses []string `json:"addresses"`
}

// Default and maximum lifetime of a token.
const (
	DefaultTokenTTL = time.Hour
	maxTokenTTL     = 30 * 24 * time.Hour
)

// CreateToken creates a join token. Zero values of ttl and uses mean one hour and one node. A replay of a request with an
// idempotency key returns the existing token's details without the secret text.
func (m *Membership) CreateToken(ctx context.Context, by tenancy.Actor, ttl time.Duration, uses int) (t *Token, replayed bool, index uint64, err error) {
	ttl = cmp.Or(ttl, DefaultTokenTTL)
	if ttl < time.Second || ttl > maxTokenTTL {
		return nil, false, 0, fault.Invalid("ttl_seconds", "ttl_seconds must be between 1 and 2592000 (30 days).")
	}
	uses = max(uses, 1)
	c, err := m.record()
	if err != nil {
		return nil, false, 0, err
	}
	ca, err := trust.ParseCertificate(c.CA)
	if err != nil {
		return nil, false, 0, err
	}
	tok := trust.NewJoinToken(trust.Fingerprint(ca))
	expires := trust.Expiry(time.Now(), ttl)
	kept := registry.JoinToken{ID: tok.ID, Hash: tok.Hash(), ExpiresAt: expires, UsesLeft: uses, By: by.ForPlatform()}
	args := registry.NewToken{JoinToken: kept, Request: registry.NewRequest(by, ttl, uses)}
	done, index, err := m.o.Commands.PutToken.Do(ctx, m.o.Store, id.New(id.Command), args)
	if err != nil {
		return nil, false, 0, err
	}
	out := &Token{ID: done.ID, ExpiresAt: done.ExpiresAt, Uses: uses, CAFingerprint: tok.CA}
	if replayed = done.ID != tok.ID; !replayed {
		out.Token = tok.Encode()
	}
	for _, other := range m.o.Members.Members() {
		if other.State == registry.Active {
			out.Addresses = append(out.Addresses, other.ClusterAddr)
		}
	}
	return out, replayed, index, nil
}

// Backup streams a copy of the whole store, including all tenants. The audit record is written before the first byte is sent.
func (m *Membership) Backup(ctx context.Context, by tenancy.Actor, request backup.Request) (*replica.Backup, error) {
	args := registry.AuditedAction{Action: "cluster.backup", By: by.ForPlatform()}
	if _, _, err := m.o.Commands.AuditAction.Do(ctx, m.o.Store, id.New(id.Command), args); err != nil {
		return nil, err
	}
	return m.o.Backup(ctx, request)
}
