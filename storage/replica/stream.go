package replica

import (
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// stream adapts a Stream to raft.StreamLayer. When closed, it closes all its connections: raft's transport leaves accepted and
// pooled connections open, and their reading goroutines running.
type stream struct {
	Stream
	mu    sync.Mutex
	conns map[*streamConn]bool // nil once closed
}

type streamConn struct {
	net.Conn
	s        *stream
	accepted bool

	idle    atomic.Int64 // dialled: how long a call may stand still, in nanoseconds; 0 means for ever
	partial atomic.Bool  // accepted: a request has begun to arrive, and has not been answered
}

var _ raft.StreamLayer = (*stream)(nil)

func newStream(s Stream) *stream { return &stream{Stream: s, conns: make(map[*streamConn]bool)} }

// Dial implements raft.StreamLayer.
func (s *stream) Dial(address raft.ServerAddress, timeout time.Duration) (c net.Conn, err error) {
	address = raft.ServerAddress(PlainAddress(string(address)))
	if d, ok := s.Stream.(ServerDialer); ok {
		c, err = dialServer(d, address, timeout)
	} else {
		c, err = s.Stream.Dial(string(address), timeout)
	}
	if err != nil {
		return nil, err
	}
	return s.keep(&streamConn{Conn: c, s: s})
}

// Accept implements net.Listener.
func (s *stream) Accept() (net.Conn, error) {
	c, err := s.Stream.Accept()
	if err != nil {
		return nil, err
	}
	return s.keep(&streamConn{Conn: c, s: s, accepted: true})
}

func (s *stream) keep(kept *streamConn) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conns == nil {
		_ = kept.Conn.Close()
		return nil, net.ErrClosed
	}
	s.conns[kept] = true
	return kept, nil
}

// Close implements net.Listener.
func (s *stream) Close() error {
	s.mu.Lock()
	all := s.conns
	s.conns = nil
	s.mu.Unlock()
	for c := range all {
		_ = c.Conn.Close()
	}
	return s.Stream.Close()
}

// Close implements net.Conn.
func (c *streamConn) Close() error {
	c.s.mu.Lock()
	delete(c.s.conns, c)
	c.s.mu.Unlock()
	return c.Conn.Close()
}

// SetDeadline implements net.Conn. Raft sets one deadline for a whole call. On a slow link, a large
// batch of entries would never meet it, and a stalled copy of the state would take hours to miss it.
// The time therefore counts from the last progress, and is at most stallTimeout.
func (c *streamConn) SetDeadline(t time.Time) error {
	c.idle.Store(int64(min(max(time.Until(t), 0), stallTimeout)))
	return c.Conn.SetDeadline(t)
}

// Write implements net.Conn.
func (c *streamConn) Write(p []byte) (written int, err error) {
	if c.partial.Swap(false) {
		_ = c.SetReadDeadline(time.Time{})
	}
	idle := time.Duration(c.idle.Load())
	if idle == 0 {
		return c.Conn.Write(p)
	}
	for chunk := range slices.Chunk(p, 64<<10) {
		_ = c.Conn.SetDeadline(time.Now().Add(idle))
		n, err := c.Conn.Write(chunk)
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}

// Read implements net.Conn. It abandons a request that has stopped arriving: while raft waits for the
// rest of a copy of the state, it neither votes nor accepts entries from another leader.
func (c *streamConn) Read(p []byte) (int, error) {
	if !c.accepted {
		return c.Conn.Read(p)
	}
	if c.partial.Load() {
		_ = c.SetReadDeadline(time.Now().Add(stallTimeout))
	}
	n, err := c.Conn.Read(p)
	c.partial.Store(true)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		_ = c.Close() // or raft would wait once more, to discard the rest
	}
	return n, err
}
