package tunnel

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/yamux"
)

const (
	// pingInterval stays below the idle timeouts of common proxies. A tunnel is given up if a ping,
	// a write or a new stream takes longer than silenceTimeout.
	pingInterval   = 15 * time.Second
	silenceTimeout = 10 * time.Second
	// maxStreams limits the streams of one tunnel. Each may buffer 256 KiB.
	maxStreams = 1024
	// maxBatch is how many bytes may wait to be written before writers block.
	maxBatch = 64 << 10
	// setupTimeout limits the steps that precede a tunnel or a borrowed stream.
	setupTimeout = 10 * time.Second
	// stopGrace is how long a stopping node waits for the other end of a tunnel.
	stopGrace = time.Second
)

// muxSession is a yamux session that interrupts its streams when it closes.
type muxSession struct {
	*yamux.Session
	streams sync.Map // a set of *stream
}

// newSession runs yamux on conn; side is yamux.Client or yamux.Server.
func newSession(conn *tls.Conn, side func(io.ReadWriteCloser, *yamux.Config) (*yamux.Session, error)) (*muxSession, error) {
	config := yamux.DefaultConfig()
	config.AcceptBacklog = maxStreams // also bounds the unconfirmed streams, beyond which opening one blocks
	config.KeepAliveInterval = pingInterval
	config.ConnectionWriteTimeout, config.StreamOpenTimeout = silenceTimeout, silenceTimeout
	config.StreamCloseTimeout = 3 * silenceTimeout
	config.LogOutput = io.Discard
	s := new(muxSession)
	batched := newBatchConn(conn, s.interrupt)
	var err error
	if s.Session, err = side(batched, config); err != nil {
		_ = batched.Close()
		return nil, err
	}
	return s, nil
}

// adopt turns a stream of this session into a connection.
func (s *muxSession) adopt(opened *yamux.Stream) *stream {
	conn := &stream{Stream: opened, session: s}
	s.streams.Store(conn, struct{}{})
	return conn
}

// interrupt ends all blocked reads and writes. In yamux v0.1.2 they busy-loop while the session
// closes, and a thousand of them starve the goroutine that closes it.
func (s *muxSession) interrupt() {
	for conn := range s.streams.Range {
		conn.(*stream).interrupt()
	}
}

// stream makes a yamux stream behave like a TCP connection.
type stream struct {
	*yamux.Stream
	session *muxSession
	closed  atomic.Bool
}

func (s *stream) Read(p []byte) (int, error) {
	if s.closed.Load() {
		return 0, net.ErrClosed
	}
	n, err := s.Stream.Read(p)
	return n, s.translate(err, io.EOF)
}

func (s *stream) Write(p []byte) (int, error) {
	n, err := s.Stream.Write(p)
	return n, s.translate(err, yamux.ErrStreamClosed)
}

// translate maps yamux's errors to those of a connection. An operation that the end of the session
// has interrupted gets the error interrupted.
func (s *stream) translate(err, interrupted error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, yamux.ErrConnectionWriteTimeout):
		// A frame may have been dropped, for which the other end would wait forever.
		_ = s.session.Close()
	case s.closed.Load():
		return net.ErrClosed
	case errors.Is(err, yamux.ErrTimeout) && s.session.IsClosed():
		return interrupted
	case errors.Is(err, yamux.ErrTimeout):
		// TLS survives only temporary errors, and http.Server lets a deadline pass after every request.
		return os.ErrDeadlineExceeded
	}
	return err
}

// Close also ends a blocked Read or Write, which yamux leaves waiting for the other end.
func (s *stream) Close() error {
	s.closed.Store(true)
	s.interrupt()
	s.session.streams.Delete(s)
	return s.Stream.Close()
}

func (s *stream) interrupt() { _ = s.SetDeadline(time.Unix(1, 0)) } // never fails

// batchConn combines writes. yamux writes each frame's header and body separately, and every write
// would cost a TLS record, a WebSocket message and a system call.
type batchConn struct {
	*tls.Conn
	done    chan struct{} // closed when flush has returned
	onClose func()        // called first by Close

	mu      sync.Mutex
	changed *sync.Cond
	pending []byte
	err     error
}

func newBatchConn(conn *tls.Conn, onClose func()) *batchConn {
	c := &batchConn{Conn: conn, done: make(chan struct{}), onClose: onClose}
	c.changed = sync.NewCond(&c.mu)
	go c.flush()
	return c
}

func (c *batchConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.err == nil && len(c.pending) >= maxBatch {
		c.changed.Wait()
	}
	if c.err != nil {
		return 0, c.err
	}
	c.pending = append(c.pending, p...)
	c.changed.Broadcast()
	return len(p), nil
}

// flush writes the pending bytes until the connection fails or is closed.
func (c *batchConn) flush() {
	defer close(c.done)
	var batch []byte
	for {
		c.mu.Lock()
		for c.err == nil && len(c.pending) == 0 {
			c.changed.Wait()
		}
		failed := c.err != nil
		batch, c.pending = c.pending, batch[:0]
		c.changed.Broadcast()
		c.mu.Unlock()
		if failed {
			return
		}
		if _, err := c.Conn.Write(batch); err != nil {
			c.abort(err)
			return
		}
	}
}

// abort closes the connection below TLS, whose own Close would wait for a silent peer.
func (c *batchConn) abort(err error) {
	c.mu.Lock()
	c.err = err
	c.changed.Broadcast()
	c.mu.Unlock()
	_ = c.NetConn().Close()
}

// Close discards the pending bytes.
func (c *batchConn) Close() error {
	c.onClose()
	c.abort(net.ErrClosed)
	<-c.done
	return nil
}
