package link

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/internal/connlimit"
	"github.com/nexixai/agentos/internal/dial"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/instance"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
)

const (
	dialTimeout = 5 * time.Second
	// idleFor is how long an idle connection is kept. The server keeps it longer, so that no call meets a closing connection.
	idleFor   = 90 * time.Second
	keptIdle  = 128
	headWait  = 30 * time.Second
	maxHeader = 64 << 10
)

// pool holds the connections to one listener, all with the same client certificate.
type pool struct {
	target    Target
	peering   registry.Peering
	signer    *trust.ForwardSigner
	o         *Options
	host      string // of the requests
	tls       *tls.Config
	transport connlimit.Transport
	used      time.Time // guarded by Links.mu

	mu      sync.Mutex
	conns   map[*conn]struct{}
	retired bool

	tokenMu sync.Mutex
	tokens  map[string]token // for calls that change nothing
}

type token struct {
	text    string
	expires time.Time
}

func newPool(o *Options, to Target, peering *registry.Peering) (*pool, error) {
	bundle := func(domain string) ([]byte, error) {
		now, ok := o.Peerings.ByID(to.PeeringID)
		if !ok || now.State != registry.PeeringActive {
			return nil, fault.New(fault.Forbidden, "The peering %s is not active.", to.PeeringID)
		}
		if now.TrustDomain != domain {
			return nil, fault.New(fault.Forbidden, "The remote node's trust domain %s does not match peering %s.", domain, to.PeeringID)
		}
		return now.Bundle, nil
	}
	var conf *tls.Config
	var signer *trust.ForwardSigner
	var err error
	for { // until both use the same certificate, which may be renewed in between
		conf = o.Credentials.FederationClient(bundle, peering.TrustDomain, "")
		if signer, err = o.Credentials.ForwardSigner(); err != nil {
			return nil, err
		}
		if bytes.Equal(conf.Certificates[0].Certificate[0], signer.Leaf().Raw) {
			break
		}
	}
	p := &pool{
		target: to, o: o, host: carrier.Host(to.Address), tls: conf, peering: *peering, signer: signer, used: time.Now(),
		conns: make(map[*conn]struct{}), tokens: make(map[string]token),
	}
	p.transport = o.Connections.Limit(dial.DiscardIdle(&http.Transport{
		DialTLSContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return p.dial(ctx) },
		TLSNextProto:   map[string]func(string, *tls.Conn) http.RoundTripper{}, // HTTP/1.1 only
		MaxIdleConns:   keptIdle, MaxIdleConnsPerHost: keptIdle, IdleConnTimeout: idleFor, ResponseHeaderTimeout: headWait,
		MaxResponseHeaderBytes: maxHeader, DisableCompression: true,
	}))
	return p, nil
}

// current reports whether new calls may use the pool: it was made for the peering's current cluster and CAs.
func (p *pool) current(now *registry.Peering) bool {
	return now.TrustDomain == p.peering.TrustDomain && now.ClusterID == p.peering.ClusterID && bytes.Equal(now.Bundle, p.peering.Bundle)
}

// serves reports whether calls in progress may go on: all connections lead to nodes that are accepted now. If the other organisation
// replaces its CA, they do until it gives up the former one.
func (p *pool) serves(now *registry.Peering) bool {
	if p.current(now) {
		return true
	}
	if now.TrustDomain != p.peering.TrustDomain || now.ClusterID != p.peering.ClusterID {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		if _, err := trust.VerifyPeer(c.shown, func(string) ([]byte, error) { return now.Bundle, nil }, time.Now()); err != nil {
			return false
		}
	}
	return true
}

// retire closes idle connections now, and the others when they become idle.
func (p *pool) retire() {
	p.mu.Lock()
	p.retired = true
	p.mu.Unlock()
	p.transport.CloseIdleConnections()
}

// unused reports whether a retired pool has no connections left. If so, it doesn't open any from then on.
func (p *pool) unused() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.conns) == 0 {
		p.conns = nil
	}
	return p.conns == nil
}

// close closes all connections.
func (p *pool) close() {
	p.mu.Lock()
	p.retired = true
	conns := p.conns
	p.conns = nil
	p.mu.Unlock()
	for c := range conns {
		_ = c.Close()
	}
	p.transport.CloseIdleConnections()
}

// do makes one call, to the node stackID or, if that is "", to any.
func (p *pool) do(ctx context.Context, r *Request, stackID string) (*http.Response, error) {
	req, err := p.request(ctx, r)
	if err != nil {
		return nil, &callError{unsent: true, err: err}
	}

	if r.NewConnection {
		p.transport.CloseIdleConnections()
	}

	s := writeTracker{want: stackID}
	req = req.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: s.gotConn}))
	resp, err := p.transport.RoundTrip(req)
	if err != nil {
		unsent := s.seal()
		return nil, p.unanswered(ctx, cmp.Or(s.other, err), unsent)
	}
	p.mu.Lock()
	over := p.retired
	p.mu.Unlock()
	if over {
		p.transport.CloseIdleConnections()
	}
	if resp.StatusCode == http.StatusServiceUnavailable {
		resp.Body = &closingBody{resp.Body, &s, p.transport}
	}
	if most := r.MaxResponse; most >= 0 {
		most = cmp.Or(most, DefaultMaxResponse)
		resp.Body = &limitedBody{resp.Body, most}
	}
	return resp, nil
}

// request builds the HTTP request. It has no Idempotency-Key and no way to obtain its body again, because net/http automatically
// retries requests that have either.
func (p *pool) request(ctx context.Context, r *Request) (*http.Request, error) {
	var body io.Reader
	if r.Body != nil {
		body = struct{ io.Reader }{bytes.NewReader(r.Body)}
	}
	req, err := http.NewRequestWithContext(ctx, r.Method, "https://"+p.host+r.Path, body)
	if err != nil {
		return nil, fmt.Errorf("link: %w", err)
	}
	maps.Copy(req.Header, r.Header)
	req.Header.Set(registry.FromClusterHeader, p.o.ClusterID)
	req.Header.Set(registry.ToClusterHeader, p.peering.ClusterID)
	req.Header.Set(instance.Header, p.o.InstanceID)
	req.Close = r.Close
	req.Header.Del("Idempotency-Key")
	req.Header.Del("X-Idempotency-Key")
	if r.Body != nil {
		req.ContentLength = int64(len(r.Body))
		req.Header.Set("Content-Type", cmp.Or(r.Header.Get("Content-Type"), "application/json"))
	}
	if r.For == nil {
		return req, nil
	}
	text, err := p.token(r)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+text)
	return req, nil
}

// reuseMargin is how long before its expiry a token is no longer reused.
const reuseMargin = 15 * time.Second

// token returns a signed token for the call. A call that changes nothing may reuse an earlier one.
func (p *pool) token(r *Request) (string, error) {
	claims := *r.For
	if claims.Audience != "" && claims.Audience != p.peering.ClusterID {
		return "", fault.New(fault.Unavailable, "Cannot send the request to cluster %s: peer %s now uses a different cluster.",
			claims.Audience, p.peering.Organization)
	}
	claims.Audience = p.peering.ClusterID
	now := time.Now()
	reads := (r.Method == http.MethodGet || r.Method == http.MethodHead) && claims.ID == ""
	var name string
	if reads {
		name = fmt.Sprintf("%q %q %q %q %+v %+v %d", claims.Subject, claims.TenantID, claims.CallerTenantID, claims.Scopes, claims.PolicyContext, claims.Actors, claims.Hops)
		p.tokenMu.Lock()
		defer p.tokenMu.Unlock()
		if t, ok := p.tokens[name]; ok && now.Add(reuseMargin).Before(t.expires) {
			return t.text, nil
		}
	}
	if claims.ID == "" {
		claims.ID = newJTI()
	}
	text, _, err := p.signer.Sign(claims, p.o.ClusterID, now)
	if err != nil || !reads {
		return text, err
	}
	for old, t := range p.tokens {
		if !now.Before(t.expires) {
			delete(p.tokens, old)
		}
	}
	p.tokens[name] = token{text, now.Add(trust.ForwardTokenLife)} // with monotonic time, unaffected by clock changes
	return text, nil
}

// unanswered returns the error for a call without an answer.
func (p *pool) unanswered(ctx context.Context, err error, unsent bool) error {
	if own := context.Cause(ctx); own != nil {
		err = own
	}
	code := fault.Unavailable
	if errors.Is(err, context.DeadlineExceeded) {
		code = fault.Timeout
	}
	f := fault.New(code, "The peer %s is unreachable at %s: %v.",
		p.peering.Organization, carrier.Describe(p.target.Address), carrier.Reason(err)).Because(err)
	return &callError{unsent: unsent, err: f.With("service", "federation").With("peer", p.peering.Organization)}
}

// closingBody closes the connection together with the body. Behind a load balancer, the next call may then reach a node that is able to
// serve it; over the same connection it would always reach the same one.
type closingBody struct {
	io.ReadCloser
	s         *writeTracker
	transport connlimit.Transport
}

func (l *closingBody) Close() error {
	err := l.ReadCloser.Close()
	l.s.seal()
	l.transport.CloseIdleConnections() // it may be in the pool again, where the next call would find it closed
	return err
}

// writeTracker records on which connections a call was written.
type writeTracker struct {
	want string // the node that must answer; "" accepts any

	mu    sync.Mutex
	taken []position
	other error // set if a connection led to another node
}

// position is a connection, with the number of bytes that had been written to it before the call.
type position struct {
	c      *conn
	before int64
}

func (s *writeTracker) gotConn(info httptrace.GotConnInfo) {
	c, ok := info.Conn.(*conn)
	if !ok {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.taken = append(s.taken, position{c, c.written.Load()})
	s.other = nil
	if s.want != "" && c.node != s.want {
		s.other = fault.New(fault.Unauthorized, "Connected to the wrong node: got %s, expected %s.",
			c.node, s.want).Because(ErrOtherNode)
		c.seal()
	}
}

// seal prevents further writes, and reports whether nothing of the call was written.
func (s *writeTracker) seal() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !slices.ContainsFunc(s.taken, func(m position) bool { return m.c.seal() != m.before })
}

// conn counts the bytes written to a connection, to distinguish a call that failed from one that was never sent.
type conn struct {
	net.Conn
	p       *pool
	node    string              // the stack id in the certificate of the other side
	shown   []*x509.Certificate // by the other side
	written atomic.Int64

	mu     sync.Mutex
	sealed bool
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) {
	c.mu.Lock()
	if c.sealed {
		c.mu.Unlock()
		return 0, net.ErrClosed
	}
	c.written.Add(int64(len(b))) // count first: a write that has begun may have arrived
	c.mu.Unlock()
	return c.Conn.Write(b)
}

// seal prevents further writes, and returns the number of bytes written so far.
func (c *conn) seal() int64 {
	c.mu.Lock()
	c.sealed = true
	n := c.written.Load()
	c.mu.Unlock()
	_ = c.Close() // it can't be used any more
	return n
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.p.mu.Lock()
	delete(c.p.conns, c)
	c.p.mu.Unlock()
	return c.Conn.Close()
}

// handshake opens a connection and makes one request on it. In TLS 1.3, the client learns only by reading that the server has refused
// its certificate, and that must not happen to a real call.
func (p *pool) handshake(ctx context.Context) (*tls.Conn, []carrier.Step, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	var c *carrier.Conn
	var err error
	if p.target.Address == trust.TunnelAddress && p.o.Tunnel != nil {
		c, err = carrier.Through(func() (net.Conn, error) { return p.o.Tunnel(ctx, p.target.PeeringID) })
	} else {
		c, err = p.o.Carrier.Dial(ctx, p.target.Address)
	}
	if err != nil {
		return nil, nil, err
	}
	raw, err := c.Handshake(ctx, p.tls, func(raw *tls.Conn) error { return checkAccepted(raw, p.host) })
	return raw, c.Steps(), err
}

// dial opens a connection for the pool.
func (p *pool) dial(ctx context.Context) (net.Conn, error) {
	raw, _, err := p.handshake(ctx)
	if err != nil {
		return nil, err
	}
	shown := raw.ConnectionState().PeerCertificates // verified by the handshake
	who, err := trust.IDOf(shown[0])
	if err != nil {
		return nil, errors.Join(err, raw.Close())
	}
	c := &conn{Conn: raw, p: p, node: who.Name, shown: shown}
	if !p.add(c) {
		return nil, errors.Join(fault.New(fault.Forbidden, "The peering %s is not active.", p.target.PeeringID), raw.Close())
	}
	// Its CA may have been given up since the handshake, before serves could find the connection.
	if err := p.tls.VerifyConnection(raw.ConnectionState()); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// add reports whether the pool is still in use, and keeps the connection then.
func (p *pool) add(c *conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conns == nil {
		return false
	}
	p.conns[c] = struct{}{}
	return true
}

// checkAccepted requests the listener's health. Any answer will do, because it shows that the server has accepted our certificate.
func checkAccepted(raw net.Conn, addr string) error {
	if _, err := io.WriteString(raw, "GET /v1/federation/health HTTP/1.1\r\nHost: "+addr+"\r\n\r\n"); err != nil {
		return err
	}
	in := bufio.NewReader(io.LimitReader(raw, maxHeader))
	resp, err := http.ReadResponse(in, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		return err
	}
	if resp.Close || in.Buffered() > 0 {
		return errors.New("can't reuse the connection: the peer's server does not support HTTP keep-alive")
	}
	return nil
}
