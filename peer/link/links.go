package link

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/connlimit"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
)

// DefaultMaxResponse is the default limit for the body of an answer that isn't a stream, in bytes.
const DefaultMaxResponse = 4 << 20

// Target is a peer's federation listener.
type Target struct {
	PeeringID string
	// Address is a HOST:PORT, the URL of a web listener, or trust.TunnelAddress.
	Address string
	// StackID, unless "", is the node that must answer there. If another node of the same organisation does, which is common
	// behind a load balancer, nothing is sent, and the error is ErrOtherNode.
	StackID string
}

// ErrOtherNode is the cause of an error of Do if the connection led to another node than the one that was asked for.
var ErrOtherNode = errors.New("link: the peer's address reached a different node than expected")

// Request is one call to a peer. It is sent at most once, and never retried automatically.
type Request struct {
	Method string
	// Path begins with a slash and may have a query.
	Path   string
	Header http.Header
	// Body is the JSON to send; nil for none.
	Body []byte
	// For says on whose behalf the call is made: Subject, TenantID (the peer's), CallerTenantID, Scopes, PolicyContext, Actors and Hops. The link
	// sets the other fields, including ID if it is "". If For is nil, the call is made for this node itself, which needs no
	// token. A call with an Audience is sent to that cluster only.
	For *trust.ForwardClaims
	// Close closes the connection after the answer, so that the next call opens another one.
	Close bool
	// NewConnection closes the idle connections first, because they may be dead.
	NewConnection bool
	// MaxResponse limits the answer's body in bytes; 0 means DefaultMaxResponse, and a negative value means no limit, as for a
	// stream.
	MaxResponse int64
}

// Peerings provides the peerings. *registry.PeeringCache implements it.
type Peerings interface {
	ByID(peeringID string) (registry.Peering, bool)
	Subscribe(notify func())
}

var _ Peerings = (*registry.PeeringCache)(nil)

// Options configure Links.
type Options struct {
	Credentials *trust.Credentials
	Peerings    Peerings
	// ClusterID is the id of this cluster.
	ClusterID string
	// InstanceID identifies this process; see package instance. Optional.
	InstanceID string
	// Carrier opens connections; nil dials directly.
	Carrier *carrier.Dialer
	// Tunnel opens a stream to a peer that only dials out; nil means that such peers are unreachable.
	Tunnel func(ctx context.Context, peeringID string) (net.Conn, error)
	// Local makes the calls of local peerings, whose errors must come from NotSent if nothing was sent. Optional.
	Local func(ctx context.Context, peeringID string, r Request) (*http.Response, error)
	// Connections bounds the calls and connections, together with those of other clients; nil means no limit.
	Connections *connlimit.Outbound
	Logger      *zap.Logger
}

// Links holds persistent connections to the listeners of other organisations. Regular polling keeps one connection per listener
// open. A call reuses it, and another connection is opened only while that one is in use. Links is safe for concurrent use.
type Links struct {
	o   Options
	log *zap.Logger

	mu      sync.Mutex
	pools   map[Target]*pool // by peering and address; StackID is ""
	swept   time.Time        // when unused pools were last looked for
	retired []*pool          // retired pools, some of whose connections may still be in use
	closed  bool
}

// New returns Links without any connections.
func New(o Options) *Links {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	if o.Carrier == nil {
		o.Carrier = carrier.New(carrier.Options{})
	}
	l := &Links{o: o, log: o.Logger, pools: make(map[Target]*pool)}
	o.Peerings.Subscribe(l.cut)
	return l
}

// Close closes all connections, and thereby aborts all calls.
func (l *Links) Close() {
	l.mu.Lock()
	all := slices.AppendSeq(l.retired, maps.Values(l.pools))
	l.pools, l.retired, l.closed = nil, nil, true
	l.mu.Unlock()
	for _, p := range all {
		p.close()
	}
}

// cut closes the pools whose peering is no longer active or has changed.
func (l *Links) cut() {
	l.mu.Lock()
	var over []*pool
	ends := func(p *pool) bool {
		now, ok := l.o.Peerings.ByID(p.target.PeeringID)
		if ok && now.State == registry.PeeringActive && p.serves(&now) {
			return false
		}
		over = append(over, p)
		return true
	}
	maps.DeleteFunc(l.pools, func(_ Target, p *pool) bool { return ends(p) })
	l.retired = slices.DeleteFunc(l.retired, ends)
	l.mu.Unlock()
	for _, p := range over {
		l.log.Info("closed connections to peer: peering is not active",
			zap.String("peering_id", p.target.PeeringID), zap.String("address", p.target.Address))
		p.close()
	}
}

// Do makes one call and returns the answer, whatever its status. The caller must close the body; reading it fails if it exceeds
// the limit. An error means that there is no answer; see Unsent.
func (l *Links) Do(ctx context.Context, to Target, r Request) (*http.Response, error) {
	if l.o.Local != nil && id.IsLocalPeering(to.PeeringID) {
		return l.o.Local(ctx, to.PeeringID, r)
	}
	p, err := l.activePool(to)
	if err != nil {
		return nil, &callError{unsent: true, err: err}
	}
	return p.do(ctx, &r, to.StackID)
}

// Probe opens a new connection to any node at the target's address, and closes it. It returns the
// steps of the path, also after a failure, and the certificates that the node has shown.
func (l *Links) Probe(ctx context.Context, to Target) ([]carrier.Step, []*x509.Certificate, error) {
	p, err := l.activePool(to)
	if err != nil {
		return nil, nil, err
	}
	conn, steps, err := p.handshake(ctx)
	if failed, ok := errors.AsType[*carrier.Error](err); ok {
		steps = failed.Steps
	}
	if err != nil {
		return steps, nil, err
	}
	defer conn.Close()
	return steps, conn.ConnectionState().PeerCertificates, nil
}

// activePool returns the pool of a target whose peering is active.
func (l *Links) activePool(to Target) (*pool, error) {
	peering, ok := l.o.Peerings.ByID(to.PeeringID)
	if !ok || peering.State != registry.PeeringActive {
		state := registry.PeeringState("unknown")
		if ok {
			state = peering.State
		}
		err := fault.New(fault.Unavailable, "The request can't be sent because peering %s is %s.", to.PeeringID, state)
		return nil, err.With("service", "federation").With("peer", peering.Organization)
	}
	return l.pool(to, &peering)
}

// pool returns the connections to a listener that use the current certificates of both sides, whichever nodes they lead to.
func (l *Links) pool(to Target, peering *registry.Peering) (*pool, error) {
	to.StackID = ""
	leaf := l.o.Credentials.Leaf()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil, fault.New(fault.Unavailable, "This node is shutting down.").With("service", "node")
	}
	p := l.pools[to]
	if p != nil && p.current(peering) && p.signer.Leaf().Equal(leaf) {
		p.used = time.Now()
		return p, nil
	}
	fresh, err := newPool(&l.o, to, peering)
	if err != nil {
		return nil, err
	}
	if p != nil {
		l.retire(p)
	}
	l.pools[to] = fresh
	if now := time.Now(); now.Sub(l.swept) > unusedAfter/10 {
		l.swept = now
		for target, old := range l.pools { // listeners that are no longer called
			if now.Sub(old.used) > unusedAfter {
				delete(l.pools, target)
				l.retire(old)
			}
		}
	}
	return fresh, nil
}

// retire takes p out of use. Calls in progress may finish, unless their peering ends first. The caller must hold l.mu.
func (l *Links) retire(p *pool) {
	l.retired = append(slices.DeleteFunc(l.retired, (*pool).unused), p)
	p.retire()
}

// unusedAfter is how long the pool of an unused listener is kept.
const unusedAfter = 10 * time.Minute

// callError is the error of a call without an answer.
type callError struct {
	unsent bool
	err    error
}

func (f *callError) Error() string { return f.err.Error() }
func (f *callError) Unwrap() error { return f.err }

// NotSent marks err so that Unsent reports true for it.
func NotSent(err error) error { return &callError{unsent: true, err: err} }

// Unsent reports whether err, returned by Do, occurred before any byte of the request was written. The other side then definitely
// doesn't know of the request. After any other error, it may or may not have been processed.
func Unsent(err error) bool {
	f, ok := errors.AsType[*callError](err)
	return ok && f.unsent
}

// limitedBody returns an error when a body exceeds its limit.
type limitedBody struct {
	io.ReadCloser
	left int64
}

func (b *limitedBody) Read(p []byte) (int, error) {
	if b.left < 0 {
		return 0, errTooLong
	}
	if int64(len(p)) > b.left+1 {
		p = p[:b.left+1]
	}
	n, err := b.ReadCloser.Read(p)
	if b.left -= int64(n); b.left < 0 {
		return n + int(b.left), errTooLong
	}
	return n, err
}

var errTooLong = errors.New("link: the peer's response exceeds the size limit")

// newJTI returns the id for a new token.
func newJTI() string { return id.New("jti_") }
