package nodetest

import (
	"context"
	"fmt"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/node"
)

// Network connects the nodes of one test. It is safe for concurrent use.
type Network struct {
	tb     testing.TB
	subnet string // the first three bytes of every node's address

	mu      sync.Mutex
	nodes   map[string]*Node // by address
	paths   map[path]state
	changed chan struct{} // closed and replaced when paths changes

	ctx    context.Context // ends with the network
	cancel context.CancelFunc
	wg     sync.WaitGroup // connections
}

// path is one direction of traffic between two addresses. Without from, it is all that arrives at
// the listener to, which then has a port.
type path struct{ from, to string }

// state is the condition of a path.
type state struct {
	cut   bool
	reset bool // with cut: connections fail instead of waiting
	delay time.Duration
}

// NewNetwork returns a network without nodes. It is closed at the end of the test, after its nodes.
func NewNetwork(tb testing.TB) *Network {
	tb.Helper()

	n := &Network{
		tb: tb, subnet: reserveSubnet(tb),
		nodes: make(map[string]*Node), paths: make(map[path]state), changed: make(chan struct{}),
	}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	tb.Cleanup(func() { n.cancel(); n.wg.Wait() })
	return n
}

// Heal removes all cuts and delays.
func (n *Network) Heal() { n.change(func(paths map[path]state) { clear(paths) }) }

func (n *Network) change(do func(map[path]state)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	do(n.paths)
	close(n.changed)
	n.changed = make(chan struct{})
}

// both changes both directions between a and b.
func (n *Network) both(a, b *Node, do func(*state)) {
	n.change(func(paths map[path]state) {
		for _, p := range []path{{a.addr, b.addr}, {b.addr, a.addr}} {
			s := paths[p]
			do(&s)
			paths[p] = s
		}
	})
}

func (n *Network) look(p path) (state, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.paths[p], n.changed
}

// pass blocks until p delivers what was sent at the given time, or ctx ends.
func (n *Network) pass(ctx context.Context, p path, sent time.Time) error {
	for {
		s, changed := n.look(p)
		if s.reset {
			return syscall.ECONNRESET
		}

		wait := time.Until(sent.Add(s.delay))
		if !s.cut && wait <= 0 {
			return ctx.Err()
		}
		timer := time.NewTimer(wait)
		due := timer.C
		if s.cut {
			due = nil
		}
		select {
		case <-due:
		case <-changed:
		case <-ctx.Done():
		}
		timer.Stop()
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// reach is the network as seen by the node at one address.
type reach struct {
	*Network
	from string
}

var _ node.Network = reach{}

// Datagram implements node.Network.
func (r reach) Datagram(addr string, send func()) {
	p := path{r.from, host(addr)}
	switch s, _ := r.look(p); {
	case s.cut:
	case s.delay > 0:
		time.AfterFunc(s.delay, func() {
			if s, _ := r.look(p); !s.cut && r.ctx.Err() == nil {
				send()
			}
		})
	default:
		send()
	}
}

// DialContext implements node.Network.
func (r reach) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	out := path{r.from, host(addr)}
	back := path{out.to, out.from}
	for _, p := range []path{out, back} {
		if err := r.pass(ctx, p, time.Now()); err != nil {
			return nil, fmt.Errorf("dial %s from %s: %w", addr, r.from, err)
		}
	}
	far, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	near, inner := net.Pipe()
	r.carry(inner, far, out, path{to: addr})
	r.carry(far, inner, back)
	return end{near, far.LocalAddr(), far.RemoteAddr()}, nil
}

// end is the dialling side of a connection.
type end struct {
	net.Conn
	local, remote net.Addr
}

func (e end) LocalAddr() net.Addr  { return e.local }
func (e end) RemoteAddr() net.Addr { return e.remote }

// chunk is the result of a single read.
type chunk struct {
	bytes []byte
	sent  time.Time
}

// window is the maximum number of chunks in flight on a connection.
const window = 256

// carry forwards everything that is read from one connection to the other along paths, including the end of the stream.
func (n *Network) carry(from, to net.Conn, paths ...path) {
	under := make(chan chunk, window)
	ctx, cancel := context.WithCancel(n.ctx)
	stop := context.AfterFunc(n.ctx, func() { _ = from.Close() })
	n.wg.Go(func() {
		defer stop()
		defer close(under)
		for {
			b := make([]byte, 16<<10)
			read, err := from.Read(b)
			if read > 0 {
				select {
				case under <- chunk{b[:read], time.Now()}:
				case <-ctx.Done():
					return
				}
			}
			if err != nil {
				return
			}
		}
	})
	n.wg.Go(func() {
		defer cancel()
		defer to.Close()
		for {
			u, open := <-under
			if !open {
				u.sent = time.Now() // the end of the stream is delayed like data
			}
			for _, p := range paths {
				if n.pass(ctx, p, u.sent) != nil {
					return
				}
			}
			if !open {
				return
			}
			if _, err := to.Write(u.bytes); err != nil {
				_ = from.Close()
				return
			}
		}
	})
}

func host(addr string) string {
	h, _, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	return h
}
