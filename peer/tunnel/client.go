package tunnel

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/yamux"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/zaplog"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
)

const (
	// The pause between two attempts to open a tunnel grows from minPause to maxPause. A peer that has
	// just started holds its runs for five seconds while it waits for the tunnel.
	minPause = 100 * time.Millisecond
	maxPause = 3 * time.Second
	// checkInterval is how often a tunnel is checked for a reason to replace it.
	checkInterval = 250 * time.Millisecond
	// drainTimeout is how long the streams of an outdated tunnel may continue.
	drainTimeout = 30 * time.Second
)

// ClientOptions configure a Client. All but InstanceID and Logger are required.
type ClientOptions struct {
	Peerings    Peerings
	Credentials *trust.Credentials
	// ClusterID is the id of this cluster.
	ClusterID string
	// InstanceID identifies this process; see package instance.
	InstanceID string
	Carrier    *carrier.Dialer
	// Admit hands a stream to this node's federation listener. It must not block.
	Admit  func(net.Conn)
	Logger *zap.Logger
}

// Client keeps a tunnel open to every active peering that can be dialled, until Close.
type Client struct {
	o        ClientOptions
	warnings *zaplog.Limiter
	work     sync.WaitGroup

	mu       sync.Mutex
	keepers  map[string]*keeper // by peering id; nil once the Client is stopping
	sessions map[*muxSession]struct{}
}

// keeper maintains the tunnel of one peering.
type keeper struct {
	trustDomain string
	clusterID   string
	addresses   []string      // guarded by Client.mu
	moved       chan struct{} // capacity 1: the addresses have changed
	stop        context.CancelFunc
}

// outbound is a tunnel at the side that dials out.
type outbound struct {
	session *muxSession
	control *yamux.Stream
	evicted chan struct{} // closed when the other end asks for a replacement, or the tunnel ends
	// leaf and bundle are the certificates with which the tunnel was opened.
	leaf   *x509.Certificate
	bundle []byte
}

// NewClient returns a Client that begins to open tunnels.
func NewClient(o ClientOptions) *Client {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	c := &Client{
		o: o, warnings: zaplog.NewLimiter(time.Minute),
		keepers: make(map[string]*keeper), sessions: make(map[*muxSession]struct{}),
	}
	o.Peerings.Subscribe(c.update)
	return c
}

// Drain asks the peers to open no more streams to this node. Open streams continue.
func (c *Client) Drain() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for session := range c.sessions {
		c.work.Go(func() { _ = session.GoAway() })
	}
}

// Close waits a moment for the last responses to arrive, and closes all tunnels.
func (c *Client) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), stopGrace)
	defer cancel()
	_ = retry.Poll(ctx, stopGrace/100, c.idle)
	c.mu.Lock()
	for _, k := range c.keepers {
		k.stop()
	}
	c.keepers = nil
	c.mu.Unlock()
	c.work.Wait()
}

func (c *Client) idle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for session := range c.sessions {
		if !session.IsClosed() && session.NumStreams() > 1 { // one is the control stream
			return false
		}
	}
	return true
}

// update ensures that there is one keeper for each active peering with an address to dial.
func (c *Client) update() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.keepers == nil {
		return
	}
	former := c.keepers
	c.keepers = make(map[string]*keeper, len(former))
	for _, p := range c.o.Peerings.All() {
		addresses := slices.DeleteFunc(slices.Clone(p.Addresses), func(a string) bool { return a == trust.TunnelAddress })
		if p.State != registry.PeeringActive || len(addresses) == 0 {
			continue
		}
		k := former[p.ID]
		if k != nil && k.clusterID != p.ClusterID { // it stays in former, so its tunnel is closed
			k = nil
		} else {
			delete(former, p.ID)
		}
		if k == nil {
			ctx, stop := context.WithCancel(context.Background())
			k = &keeper{
				trustDomain: p.TrustDomain, clusterID: p.ClusterID, addresses: addresses, moved: make(chan struct{}, 1), stop: stop,
			}
			c.work.Go(func() { c.keep(ctx, k) })
		} else if !slices.Equal(k.addresses, addresses) {
			k.addresses = addresses
			retry.Signal(k.moved)
		}
		c.keepers[p.ID] = k
	}
	for _, k := range former {
		k.stop()
	}
}

// keep opens a tunnel, and another whenever that one ends or has to be replaced, until ctx ends.
// The new one is opened before the old one is drained.
func (c *Client) keep(ctx context.Context, k *keeper) {
	var current *outbound
	for pause := minPause; ; pause = min(2*pause, maxPause) {
		if next := c.openAny(ctx, k); next != nil {
			if old := current; old != nil {
				c.work.Go(func() { c.retire(k, old) })
			}
			current = next
			opened := time.Now()
			c.awaitReplacement(k, current)
			if time.Since(opened) > time.Second { // otherwise a peer that hangs up at once would be flooded
				pause = minPause
			}
		}
		if !retry.Wait(ctx, k.moved, retry.Jitter(pause)) {
			return
		}
	}
}

// awaitReplacement returns when a tunnel has ended, is outdated, or is about to be full.
func (c *Client) awaitReplacement(k *keeper, t *outbound) {
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	for !c.outdated(k, t) && t.session.NumStreams() < maxStreams*3/4 {
		select {
		case <-t.evicted:
			return
		case <-tick.C:
		}
	}
}

// outdated reports whether this node's certificate or the peer's CA has changed since t was opened.
func (c *Client) outdated(k *keeper, t *outbound) bool {
	peering, _ := c.o.Peerings.Active(k.trustDomain)
	return !t.leaf.Equal(c.o.Credentials.Leaf()) || !bytes.Equal(t.bundle, peering.Bundle)
}

// retire closes a replaced tunnel after its last stream, or drainTimeout after it became outdated.
func (c *Client) retire(k *keeper, t *outbound) {
	defer t.session.Close()
	_ = t.session.GoAway()
	select {
	case <-t.evicted:
		_ = t.control.Close() // the member waits for this before it stops
	default:
	}
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	for valid := time.Now(); t.session.NumStreams() > 1 && time.Since(valid) < drainTimeout; {
		select {
		case <-t.session.CloseChan():
			return
		case <-tick.C:
		}
		if !c.outdated(k, t) {
			valid = time.Now()
		}
	}
}

// openAny tries the peering's addresses in random order, and returns a tunnel or nil.
func (c *Client) openAny(ctx context.Context, k *keeper) *outbound {
	c.mu.Lock()
	addresses := k.addresses
	c.mu.Unlock()
	for _, i := range rand.Perm(len(addresses)) {
		peering, ok := c.o.Peerings.Active(k.trustDomain)
		if !ok || ctx.Err() != nil {
			break
		}
		log := c.o.Logger.With(zap.String("peering_id", peering.ID), zap.String("address", carrier.Describe(addresses[i])))
		t, err := c.open(ctx, &peering, addresses[i], log)
		if err == nil {
			return t
		}
		if omitted, ok := c.warnings.Allow(peering.ID + " " + addresses[i]); ok && ctx.Err() == nil {
			if failed, ok := errors.AsType[*carrier.Error](err); ok {
				log = log.With(zap.String("step", string(failed.Failed().Name)), zap.String("remedy", failed.Failed().Remedy))
			}
			log.Warn("failed to open tunnel to peer", zap.String("reason", carrier.Reason(err)), zap.Int("left_out", omitted))
		}
	}
	return nil
}

// open opens a tunnel, and serves its streams until it is closed or ctx ends.
func (c *Client) open(ctx context.Context, peering *registry.Peering, address string, log *zap.Logger) (*outbound, error) {
	setup, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	t := &outbound{leaf: c.o.Credentials.Leaf(), bundle: peering.Bundle, evicted: make(chan struct{})}
	conn, err := c.handshake(setup, peering, address)
	if err != nil {
		return nil, err
	}
	if t.session, err = newSession(conn, yamux.Client); err != nil {
		return nil, err
	}
	if t.control, err = t.session.AcceptStreamWithContext(setup); err != nil {
		_ = t.session.Close()
		return nil, err
	}
	log.Info("opened tunnel to peer")
	c.work.Go(func() {
		_, _ = t.control.Read(make([]byte, 1))
		close(t.evicted)
	})
	c.work.Go(func() {
		defer context.AfterFunc(ctx, func() { _ = t.session.Close() })()
		log.Info("tunnel to peer closed", zap.String("reason", carrier.Reason(c.serve(t.session))))
	})
	return t, nil
}

// handshake connects to a peer, and returns the connection once the peer has accepted it as a tunnel.
func (c *Client) handshake(ctx context.Context, peering *registry.Peering, address string) (*tls.Conn, error) {
	raw, err := c.o.Carrier.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	conf := c.o.Credentials.FederationClient(func(string) ([]byte, error) { return peering.Bundle, nil }, peering.TrustDomain, "")
	conf.NextProtos = []string{Protocol, "http/1.1"} // a release without tunnels chooses the second
	var refused string
	conn, err := raw.Handshake(ctx, conf, func(conn *tls.Conn) (err error) {
		if conn.ConnectionState().NegotiatedProtocol != Protocol {
			refused = "the peer's release does not support tunnels, so the peer can't send runs to this cluster"
			return nil
		}
		refused, err = ask(conn, hello{From: c.o.ClusterID, To: peering.ClusterID, InstanceID: c.o.InstanceID})
		return err
	})
	if err == nil && refused != "" {
		_ = conn.Close()
		return nil, fmt.Errorf("the peer refused the tunnel: %s", carrier.Printable(refused))
	}
	return conn, err
}

// serve hands the streams of a tunnel to the federation listener, and returns why the tunnel ended.
func (c *Client) serve(session *muxSession) error {
	c.mu.Lock()
	c.sessions[session] = struct{}{}
	c.mu.Unlock()
	defer func() {
		_ = session.Close()
		c.mu.Lock()
		delete(c.sessions, session)
		c.mu.Unlock()
	}()
	for {
		accepted, err := session.AcceptStream()
		if err != nil {
			return err
		}
		if session.NumStreams() > 2*maxStreams { // the ends count closing streams differently
			return fmt.Errorf("closing the tunnel: the peer exceeded the limit of %d concurrent streams", maxStreams)
		}
		c.o.Admit(session.adopt(accepted))
	}
}
