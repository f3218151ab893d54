// Package cluster manages the members of a cluster and their connections. One TLS port serves the store's log, commands
// to the leader, requests between members, and the joining of new nodes. Each has its own protocol, selected by ALPN
// before any data is read. See DESIGN.md.
package cluster

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/connlimit"
	"github.com/nexixai/agentos/internal/dial"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/instance"
	"github.com/nexixai/agentos/peer/listener"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage/replica"
)

// Protocol is the protocol of a connection, negotiated by ALPN (RFC 7301).
type Protocol string

const (
	// Raft is the replication of the store's log.
	Raft Protocol = "agentos-raft/1"
	// Commands is for commands that followers send to the leader.
	Commands Protocol = "agentos-commands/1"
	// Requests is for requests between members, apart from the log.
	Requests Protocol = "agentos-talk/1"
	// Inquiry is for members that the other protocols refuse. They learn what the member list says about them. If only their certificate is of a
	// CA that was replaced, they get a new one.
	Inquiry Protocol = "agentos-inquiry/1"
	// Tunnels is for members that borrow a stream of a peer's tunnel; see package tunnel.
	Tunnels Protocol = "agentos-borrow/1"
	// Join is the only protocol for callers without a certificate: HTTP/1.1, one call.
	Join Protocol = "agentos-join/1"
)

// dialTimeout limits how long it takes to connect to another node, and to read the header of a join request.
const dialTimeout = 5 * time.Second

// TransportOptions configure a Transport. Listener and Credentials are required.
type TransportOptions struct {
	// CheckAddress, unless nil, returns an error for an address that must not be dialled.
	CheckAddress func(address string) error

	// Listener is the port, already bound.
	Listener net.Listener
	// Advertise is the address that others dial; empty means the bound one.
	Advertise   string
	Credentials *trust.Credentials
	// Admit decides about a node whose certificate has been verified, according to the member list: removed members are refused.
	// nil admits all.
	Admit trust.Admit
	// HasKey reports whether the member list has a KeyHash for a member. A node with that key is
	// authenticated by it, whatever the dates and the CA of its certificate. Optional.
	HasKey func(stackID, keyHash string) bool
	// Server returns the server id of a member according to the member list, or "" if it isn't
	// listed there. If it is nil, no member is known.
	Server func(stackID string) string
	// RetiredCAs returns the CAs of the organisation that are no longer trusted, in PEM; nil means that there are none.
	RetiredCAs func() []byte
	// Claims tells apart processes with the same identity; nil admits all of them.
	Claims *Claims
	// Dial opens connections to other nodes; nil dials over TCP.
	Dial Dial
	// Lookup finds the nodes behind a name; nil means that each name stands for one node.
	Lookup dial.LookupFunc
	Logger *zap.Logger
}

// Dial opens a connection like net.Dialer.DialContext, before TLS.
type Dial func(ctx context.Context, network, addr string) (net.Conn, error)

// Transport connects the members of a cluster: it has the cluster listener, and dials those of other members. It is safe for
// concurrent use.
type Transport struct {
	o        TransportOptions
	log      *zap.Logger
	listener *listener.Listener
	lastSeen addresses
	holders  instance.Arbiter // by stack id
	evicting sync.Map         // the stack ids for which evict is running
}

// NewTransport returns a Transport that accepts connections until Close.
func NewTransport(o TransportOptions) *Transport {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	if o.Advertise == "" {
		o.Advertise = o.Listener.Addr().String()
	}
	if o.Admit == nil {
		o.Admit = admitAll
	}
	if o.RetiredCAs == nil {
		o.RetiredCAs = func() []byte { return nil }
	}
	t := &Transport{o: o, log: o.Logger, lastSeen: addresses{at: make(map[string]string)}}
	t.listener = listener.New(listener.Options{
		Listener: o.Listener, Name: "cluster listener", TLS: t.serverConfig(), Check: t.check, Logger: o.Logger,
		Protocols: []string{string(Raft), string(Commands), string(Requests), string(Tunnels), string(Inquiry), string(Join)},
		Reserved:  []string{string(Raft), string(Commands), string(Requests)}, Pinned: []string{string(Tunnels)},
	})
	return t
}

// serverConfig requires a certificate from members, and none from joining nodes.
func (t *Transport) serverConfig() *tls.Config {
	member := t.acceptListedKeys(t.o.Credentials.ClusterServer(t.o.Admit), t.o.Admit)
	member.NextProtos = []string{string(Raft), string(Commands), string(Requests), string(Tunnels)}
	refused := t.acceptListedKeys(t.o.Credentials.InquiryServer(t.o.RetiredCAs), admitAll)
	refused.NextProtos = []string{string(Inquiry)}
	joiner := t.o.Credentials.JoinServer()
	joiner.NextProtos = []string{string(Join)}
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			if len(hello.SupportedProtos) != 1 {
				return nil, fault.New(fault.Unauthorized, "A connection to the cluster listener must specify exactly one ALPN protocol.")
			}
			switch Protocol(hello.SupportedProtos[0]) {
			case Raft, Commands, Requests, Tunnels:
				return member, nil
			case Inquiry:
				return refused, nil
			case Join:
				return joiner, nil
			}
			return nil, fault.New(fault.Unauthorized, "The cluster listener does not support the requested protocol.")
		},
	}
}

// check returns an error if a caller is a member that is no longer admitted, or an unlisted node
// with a certificate of a CA that is no longer trusted.
func (t *Transport) check(c *listener.Caller) (err error) {
	if c.Certificate == nil || c.Protocol == string(Inquiry) {
		return nil
	}
	who, listed := t.listedKey(c.Certificate)
	if !listed { // a connection outlives its certificate, which was valid when it was opened
		own := func(string) ([]byte, error) { return t.o.Credentials.BundlePEM(), nil }
		if who, err = trust.VerifyIssuer(c.Certificates, own); err != nil {
			return err
		}
	}
	if _, ok := t.evicting.Load(who.Name); ok && (c.Protocol == string(Raft) || c.Protocol == string(Commands)) {
		return fault.New(fault.Conflict, "Connection rejected: another process is now running as node %s.", who.Name)
	}
	return t.o.Admit(who, c.Certificate)
}

// Addr returns the address that others dial.
func (t *Transport) Addr() string { return t.o.Advertise }

// Listener returns a listener for the connections of one protocol, which are *tls.Conn.
func (t *Transport) Listener(p Protocol) net.Listener { return t.listener.Protocol(string(p)) }

// serve calls handle for each connection of a protocol until the listener closes. It returns when all connections have ended.
func (t *Transport) serve(p Protocol, handle func(ctx context.Context, conn *tls.Conn)) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	for {
		conn, err := t.Listener(p).Accept()
		if err != nil {
			return
		}
		wg.Go(func() {
			defer conn.Close()
			handle(ctx, conn.(*tls.Conn))
		})
	}
}

// Refused returns how many callers have been refused since the listener was opened.
func (t *Transport) Refused() int64 { return t.listener.Refused() }

// Recheck closes the accepted connections whose members Admit now refuses.
func (t *Transport) Recheck() { t.listener.Recheck() }

// Close closes the listener and every connection that it has accepted.
func (t *Transport) Close() error {
	err := t.listener.Close()
	t.listener.CloseConnections()
	return err
}

// Join opens a connection for a node that has no certificate yet. It trusts only the CA that the token pins.
func (d Dial) Join(ctx context.Context, addr, caFingerprint string) (*tls.Conn, error) {
	return d.dialJoin(ctx, addr, trust.PinnedClient(caFingerprint, nil))
}

func (d Dial) dial(ctx context.Context, addr string, conf *tls.Config) (*tls.Conn, error) {
	conn, err := d.connect(ctx, addr)
	if err != nil {
		return nil, fmt.Errorf("cluster: failed to connect to TCP %s: %w", addr, err)
	}

	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()

	conf.ServerName, _, _ = net.SplitHostPort(addr) // for load balancers that route by SNI
	t := tls.Client(conn, conf)
	if err := t.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("cluster: failed to connect to TCP %s: %w", addr, err)
	}
	return t, nil
}

// connect opens a TCP connection. A command, whose Dial is nil, has no earlier answer to use, and
// so waits for a slow name server.
func (d Dial) connect(ctx context.Context, addr string) (net.Conn, error) {
	if d == nil {
		return dial.AfterLookup(net.Dialer{Timeout: dialTimeout})(ctx, "tcp", addr)
	}

	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()

	return connlimit.Dialer(d)(ctx, "tcp", addr) // counts streams of borrowed tunnels
}

func admitAll(trust.ID, *x509.Certificate) error { return nil }

// acceptListedKeys makes conf authenticate a node by the key that the member list has for it, and
// leaves the decision to admit. The handshake proves that the node has the private key. So no clock
// and no missed replacement of the CA can separate members. All other nodes are verified as before.
func (t *Transport) acceptListedKeys(conf *tls.Config, admit trust.Admit) *tls.Config {
	verify := conf.VerifyConnection
	conf.VerifyConnection = func(cs tls.ConnectionState) error {
		if len(cs.PeerCertificates) > 0 {
			if who, ok := t.listedKey(cs.PeerCertificates[0]); ok {
				return admit(who, cs.PeerCertificates[0])
			}
		}
		return verify(cs)
	}
	return conf
}

// listedKey returns the node that a certificate names, and whether the member list has its key.
func (t *Transport) listedKey(leaf *x509.Certificate) (trust.ID, bool) {
	who, err := trust.IDOf(leaf)
	pub, ok := leaf.PublicKey.(*ecdsa.PublicKey)
	if err != nil || !ok || t.o.HasKey == nil || who.Role != trust.Node || who.TrustDomain != t.o.Credentials.ID().TrustDomain {
		return who, false
	}
	key, err := KeyHash(pub)
	return who, err == nil && t.o.HasKey(who.Name, key)
}

// Stream transports the store's log between the members of a cluster. It implements the stream layer of the store's engine, which
// thereby remains in control of pre-vote and its own timeouts.
type Stream struct {
	net.Listener
	transport *Transport
}

// Stream returns the Stream of the transport. Closing it does not close the transport.
func (t *Transport) Stream() *Stream { return &Stream{Listener: t.Listener(Raft), transport: t} }

var _ replica.ServerDialer = (*Stream)(nil)

// Addr returns the address that other members dial.
func (s *Stream) Addr() net.Addr { return address(s.transport.Addr()) }

type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }

// Dial opens a log connection to whichever member answers at address.
func (s *Stream) Dial(address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return s.transport.Dial(ctx, address, "", Raft)
}

// DialServer implements replica.ServerDialer. A member whose data directory was lost has come back as another server; it must not
// answer for the one that it was, whose votes it doesn't know.
func (s *Stream) DialServer(id, address string, timeout time.Duration) (net.Conn, error) {
	stackID := StackOf(id)
	if known := s.transport.o.Server; known != nil {
		if now := known(stackID); now != "" && now != id {
			return nil, fault.New(fault.Conflict,
				"Cannot connect to Raft server %s: the node has rejoined with the new Raft id %s.", id, now)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return s.transport.Dial(ctx, address, stackID, Raft)
}
