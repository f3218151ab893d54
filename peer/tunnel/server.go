package tunnel

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/yamux"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/zaplog"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
)

// maxTunnels limits the tunnels of one peering at one node.
const maxTunnels = 64

// errNoTunnel is the error of Open if no member holds a tunnel of the peering.
var errNoTunnel = errors.New("can't reach the peer: it connects only through a tunnel, and no tunnel is open")

// Peerings provides the peerings. *registry.PeeringCache implements it.
type Peerings interface {
	All() []registry.Peering
	Active(trustDomain string) (registry.Peering, bool)
	Subscribe(changed func())
}

var _ Peerings = (*registry.PeeringCache)(nil)

// ServerOptions configure a Server. All but AdmitInstance and Logger are required.
type ServerOptions struct {
	Peerings Peerings
	// ClusterID is the id of this cluster.
	ClusterID string
	// Members returns the stack ids of the other members that are alive.
	Members func() []string
	// DialMember opens a connection that the member's Server gets from ServeMembers.
	DialMember func(ctx context.Context, stackID string) (net.Conn, error)
	// Opened is called when a peering has a new tunnel to this member or another. It must not block.
	Opened func(peeringID string)
	// AdmitInstance returns an error if another process holds the identity of a peer's node.
	AdmitInstance func(ctx context.Context, peeringID, stackID, instanceID string, issuer []byte) error
	Logger        *zap.Logger
}

// Server holds the tunnels that other organisations have opened to this node. It is safe for
// concurrent use.
type Server struct {
	o        ServerOptions
	refusals *zaplog.Limiter
	ctx      context.Context // ends with Close
	cancel   context.CancelFunc
	work     sync.WaitGroup

	mu      sync.Mutex
	tunnels map[string][]*inbound // by peering id, never by address: all have the same one
}

// inbound is a tunnel at the reachable side.
type inbound struct {
	peeringID, trustDomain, clusterID string
	stackID, instanceID               string
	conn                              *tls.Conn
	// session and control are nil until the tunnel is ready; they are guarded by Server.mu. Nothing is
	// sent on control: closing it asks the other end to replace the tunnel.
	session *muxSession
	control *yamux.Stream
}

// NewServer returns a Server without tunnels.
func NewServer(o ServerOptions) *Server {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	s := &Server{o: o, refusals: zaplog.NewLimiter(time.Minute), tunnels: make(map[string][]*inbound)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	o.Peerings.Subscribe(s.recheck)
	return s
}

// ServeTunnels begins to accept tunnels from ln, which yields the federation listener's *tls.Conn
// of Protocol. Close closes ln.
func (s *Server) ServeTunnels(ln net.Listener) {
	s.serve(ln, func(conn net.Conn) { s.hold(conn.(*tls.Conn)) })
}

// serve calls handle for each connection, and closes it when handle returns or the Server is closed.
func (s *Server) serve(ln net.Listener, handle func(net.Conn)) {
	context.AfterFunc(s.ctx, func() { _ = ln.Close() })
	s.work.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			s.work.Go(func() {
				defer conn.Close()
				defer context.AfterFunc(s.ctx, func() { _ = conn.Close() })()
				handle(conn)
			})
		}
	})
}

// Close asks the peers to move their tunnels to other members, waits a moment for that, and closes
// all tunnels.
func (s *Server) Close() {
	var moved sync.WaitGroup
	for _, t := range s.all() {
		if t.control != nil {
			moved.Go(func() {
				defer time.AfterFunc(stopGrace, func() { _ = t.session.Close() }).Stop()
				_ = t.control.Close()
				_, _ = t.control.Read(make([]byte, 1)) // returns when the other end has a replacement
			})
		}
	}
	moved.Wait()
	s.cancel()
	for _, t := range s.all() {
		_ = t.conn.NetConn().Close()
	}
	s.work.Wait()
}

// all returns copies of all tunnels.
func (s *Server) all() (list []inbound) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, tunnels := range s.tunnels {
		for _, t := range tunnels {
			list = append(list, *t)
		}
	}
	return list
}

// recheck closes the tunnels whose peering is no longer active, or is with another cluster now.
func (s *Server) recheck() {
	for _, t := range s.all() {
		if !s.active(&t) {
			_ = t.conn.NetConn().Close()
		}
	}
}

func (s *Server) active(t *inbound) bool {
	peering, ok := s.o.Peerings.Active(t.trustDomain)
	return ok && peering.ID == t.peeringID && peering.ClusterID == t.clusterID
}

// hold serves one tunnel until it ends.
func (s *Server) hold(conn *tls.Conn) {
	shown := conn.ConnectionState().PeerCertificates // verified by the listener
	if len(shown) == 0 {
		return
	}
	who, err := trust.IDOf(shown[0])
	_ = conn.SetDeadline(time.Now().Add(setupTimeout))
	var h hello
	if err != nil || readMessage(conn, &h) != nil {
		return
	}
	log := s.o.Logger.With(zap.Stringer("peer", who), zap.Stringer("remote", conn.RemoteAddr()))
	t := &inbound{trustDomain: who.TrustDomain, stackID: who.Name, instanceID: h.InstanceID, conn: conn}
	defer s.remove(t)
	refused := s.add(t, h)
	if refused == "" && s.o.AdmitInstance != nil {
		if err := s.o.AdmitInstance(s.ctx, t.peeringID, t.stackID, t.instanceID, shown[0].AuthorityKeyId); err != nil {
			refused = fault.Of(err).Message
		}
	}
	if refused != "" {
		if omitted, ok := s.refusals.Allow(who.TrustDomain); ok {
			log.Warn("refused tunnel from peer", zap.String("reason", refused), zap.Int("left_out", omitted))
		}
		_ = writeMessage(conn, reply{Refused: refused})
		return
	}
	if writeMessage(conn, reply{}) != nil || conn.SetDeadline(time.Time{}) != nil {
		return
	}
	session, err := newSession(conn, yamux.Server)
	if err != nil {
		return
	}
	defer session.Close()
	control, err := session.OpenStream()
	if err != nil {
		return
	}
	first := s.ready(t, session, control)
	log.Info("accepted tunnel from peer", zap.String("peering_id", t.peeringID))
	s.o.Opened(t.peeringID)
	if first {
		s.announce(t.peeringID)
	}
	if _, err = session.AcceptStream(); err == nil {
		err = errors.New("tunnel protocol violation: the peer must not open streams")
	}
	log.Info("tunnel from peer closed", zap.String("peering_id", t.peeringID), zap.String("reason", carrier.Reason(err)))
}

// add registers a tunnel, or returns why it is refused. It looks up the peering under the lock, so
// that recheck can't miss the tunnel.
func (s *Server) add(t *inbound, h hello) (refused string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	peering, ok := s.o.Peerings.Active(t.trustDomain)
	switch {
	case !ok:
		return "the peering is not active"
	case h.From != peering.ClusterID:
		return fmt.Sprintf("the peering is with the cluster %s, not with %.64q", peering.ClusterID, h.From)
	case h.To != s.o.ClusterID:
		return fmt.Sprintf("connected to cluster %s, expected %.64q", s.o.ClusterID, h.To)
	case len(s.tunnels[peering.ID]) >= maxTunnels:
		return fmt.Sprintf("the peering has reached its limit of %d tunnels to this node", maxTunnels)
	}
	t.peeringID, t.clusterID = peering.ID, peering.ClusterID
	s.tunnels[t.peeringID] = append(s.tunnels[t.peeringID], t)
	return ""
}

// ready makes a tunnel usable, and reports whether it is the only usable one of its peering. It
// closes the tunnels of the node's other processes, so that all streams lead to the admitted one.
func (s *Server) ready(t *inbound, session *muxSession, control *yamux.Stream) (first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	first = !slices.ContainsFunc(s.tunnels[t.peeringID], func(other *inbound) bool { return other.session != nil })
	for _, other := range s.tunnels[t.peeringID] {
		if other.session != nil && other.stackID == t.stackID && other.instanceID != t.instanceID {
			_ = other.conn.NetConn().Close()
		}
	}
	t.session, t.control = session, control
	return first
}

func (s *Server) remove(t *inbound) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tunnels[t.peeringID] = slices.DeleteFunc(s.tunnels[t.peeringID], func(other *inbound) bool { return other == t })
	if len(s.tunnels[t.peeringID]) == 0 {
		delete(s.tunnels, t.peeringID)
	}
}

// Open returns a connection to the federation listener of any node of the peering that has a tunnel
// to this cluster.
func (s *Server) Open(ctx context.Context, peeringID string) (net.Conn, error) {
	if conn := s.openLocal(peeringID); conn != nil {
		return conn, nil
	}
	return s.borrow(ctx, peeringID)
}

// openLocal opens a stream in one of this node's tunnels, or returns nil. It chooses at random, so
// that polling meets all nodes of the peer.
func (s *Server) openLocal(peeringID string) net.Conn {
	sessions := s.sessions(peeringID)
	for _, i := range rand.Perm(len(sessions)) {
		if sessions[i].NumStreams() >= maxStreams {
			continue
		}
		if opened, err := sessions[i].OpenStream(); err == nil { // fails if the tunnel is being drained
			return sessions[i].adopt(opened)
		}
	}
	return nil
}

func (s *Server) sessions(peeringID string) (list []*muxSession) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range s.tunnels[peeringID] {
		if t.session != nil {
			list = append(list, t.session)
		}
	}
	return list
}
