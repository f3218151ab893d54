// Package listener accepts TLS connections at a port that anybody can reach. It limits how many handshakes are pending and
// how long each may take, checks who has called, and hands the connections over by their protocol. RateLimit limits the
// calls of those that have no certificate.
package listener

import (
	"cmp"
	"container/list"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/connlimit"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/zaplog"
)

const (
	handshakeTimeout = 5 * time.Second
	// maxPending limits the number of pending handshakes. A new caller is always accepted: if there are too many, the connection
	// that has waited longest is closed. A genuine caller needs only a moment, so that one is most likely idle on purpose.
	maxPending = 256
	// logInterval is the interval at which repeated refusals are logged.
	logInterval = time.Minute
	// acceptRetry is the delay after a failed accept, for example when file descriptors run out.
	acceptRetry = 50 * time.Millisecond
	// alertTimeout and maxUnread limit for how long, and how many bytes, a refused caller's data is read so that the caller gets to
	// see the reason.
	alertTimeout = 500 * time.Millisecond
	maxUnread    = 16 << 10
)

// Caller is the other side of a connection whose handshake is complete.
type Caller struct {
	// Protocol was negotiated by ALPN (RFC 7301); "" means none.
	Protocol string
	// Certificate is nil if the caller has shown none. Certificates are all that it has shown, Certificate first.
	Certificate  *x509.Certificate
	Certificates []*x509.Certificate
	// CA belongs to Options.Check, which may note here what it has verified the certificate against.
	CA []byte
}

// Options configure a Listener. Listener, Name and TLS are required.
type Options struct {
	// Listener is the port, already bound.
	Listener net.Listener
	// Name is the listener's name in the log, for example "cluster listener".
	Name string
	TLS  *tls.Config
	// Protocols are those whose connections Protocol yields. Accept yields all others.
	Protocols []string
	// Reserved and Pinned are protocols whose connections are never evicted (see connlimit.Inbound) if the
	// caller has a certificate. Those of Pinned are refused when the caller's organisation has too many.
	Reserved, Pinned []string
	// Check returns an error if a caller may not be connected; nil admits all. The handshake has verified the certificate, but a
	// peer may be removed right after that. So Check is called when Recheck can find the connection, and then by Recheck. There is
	// one call at a time, which should answer from memory.
	Check func(*Caller) error
	// Refused, if set, is called for every refused caller, with the caller's address without the port.
	Refused func(host string, why error)
	Logger  *zap.Logger
}

// Listener accepts callers until Close. It is a net.Listener, whose connections are *tls.Conn. It is safe for concurrent use.
type Listener struct {
	o         Options
	ctx       context.Context
	cancel    context.CancelFunc
	refusals  *zaplog.Limiter
	refused   atomic.Int64
	work      sync.WaitGroup
	others    *queue            // callers of no protocol in queues
	queues    map[string]*queue // by protocol
	checking  sync.Mutex        // held while Check runs
	admitting sync.Mutex        // held to begin a handshake, and to cancel ctx

	mu      sync.Mutex
	pending *list.List // of net.Conn, the oldest in front
	open    map[*conn]struct{}
}

var _ net.Listener = (*Listener)(nil)

// conn is a caller's connection below TLS. Closing it removes it from the listener's list.
type conn struct {
	net.Conn
	l      *Listener
	caller Caller
}

// NetConn returns the underlying connection.
func (c *conn) NetConn() net.Conn { return c.Conn }

func (c *conn) Close() error {
	c.l.mu.Lock()
	delete(c.l.open, c)
	c.l.mu.Unlock()
	return c.Conn.Close()
}

// New returns a Listener that is already accepting callers.
func New(o Options) *Listener {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	if o.Check == nil {
		o.Check = func(*Caller) error { return nil }
	}
	l := &Listener{
		o: o, refusals: zaplog.NewLimiter(logInterval), others: newQueue(o.Listener.Addr()), queues: make(map[string]*queue),
		pending: list.New(), open: make(map[*conn]struct{}),
	}
	for _, p := range o.Protocols {
		l.queues[p] = newQueue(o.Listener.Addr())
	}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.work.Go(l.accept)
	return l
}

// Protocol returns a listener for the connections of one of Options.Protocols. Closing it leaves the port open.
func (l *Listener) Protocol(name string) net.Listener { return l.queues[name] }

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) { return l.others.Accept() }

// Addr implements net.Listener.
func (l *Listener) Addr() net.Addr { return l.o.Listener.Addr() }

// Refused returns how many callers have been refused so far.
func (l *Listener) Refused() int64 { return l.refused.Load() }

// Close closes the port, aborts pending handshakes, and closes the connections that nobody has accepted. Accepted connections
// stay open; see CloseConnections.
func (l *Listener) Close() error {
	l.admitting.Lock()
	l.cancel()
	l.admitting.Unlock()
	err := l.o.Listener.Close()
	l.work.Wait()
	_ = l.others.Close()
	for _, q := range l.queues {
		_ = q.Close()
	}
	return err
}

// CloseConnections closes all accepted connections.
func (l *Listener) CloseConnections() {
	for _, c := range l.connections() {
		_ = c.Close()
	}
}

// Recheck closes the connections of callers that Check no longer admits.
func (l *Listener) Recheck() {
	for _, c := range l.connections() {
		if err := l.check(c); err != nil {
			l.o.Logger.Info(l.o.Name+" closed a connection because the client is no longer authorised", zap.Stringer("remote", c.RemoteAddr()), zap.Error(err))
			_ = c.Close()
		}
	}
}

func (l *Listener) connections() []*conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.open))
}

func (l *Listener) check(c *conn) error {
	l.checking.Lock()
	defer l.checking.Unlock()
	return l.o.Check(&c.caller)
}

// Admit takes over a connection that has arrived by another way than the port, such as a WebSocket
// or a tunnel, and treats it like any other. It doesn't wait for the handshake.
func (l *Listener) Admit(raw net.Conn) {
	l.admitting.Lock()
	defer l.admitting.Unlock()
	if l.ctx.Err() != nil {
		_ = raw.Close()
		return
	}
	done := l.wait(raw)
	l.work.Go(func() { l.handshake(raw, done) })
}

func (l *Listener) accept() {
	for {
		raw, err := l.o.Listener.Accept()
		if err == nil {
			l.Admit(raw)
			continue
		}
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if left, tell := l.refusals.Allow("accept"); tell {
			l.o.Logger.Warn(l.o.Name+" failed to accept a connection", zap.Int("left_out", left), zap.Error(err))
		}
		if !retry.Wait(l.ctx, nil, acceptRetry) {
			return
		}
	}
}

// wait adds a connection to the pending ones, and closes the oldest if there are too many. The caller must call done when the
// handshake is complete or the connection is closed.
func (l *Listener) wait(raw net.Conn) (done func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	place := l.pending.PushBack(raw)
	if l.pending.Len() > maxPending {
		_ = l.pending.Remove(l.pending.Front()).(net.Conn).Close()
	}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.pending.Remove(place) // has no effect if it was removed before
	}
}

func (l *Listener) handshake(raw net.Conn, done func()) {
	defer done()
	c := &conn{Conn: raw, l: l}
	t := tls.Server(c, l.o.TLS)
	ctx, cancel := context.WithTimeout(l.ctx, handshakeTimeout)
	defer cancel()
	if err := t.HandshakeContext(ctx); err != nil {
		if alert, ok := errors.AsType[*net.OpError](err); ok && alert.Op == "remote error" {
			err = fmt.Errorf("the remote node rejected this node's TLS certificate, which can happen just after a node joins "+
				"or is replaced: %w",
				err)
		}
		if l.ctx.Err() == nil {
			l.refuse(raw.RemoteAddr(), err)
		}
		closeAfterAlert(raw)
		return
	}
	done()
	state := t.ConnectionState()
	c.caller.Protocol = state.NegotiatedProtocol
	if len(state.PeerCertificates) > 0 {
		c.caller.Certificate, c.caller.Certificates = state.PeerCertificates[0], state.PeerCertificates
	}
	l.mu.Lock()
	l.open[c] = struct{}{}
	l.mu.Unlock()
	err := l.check(c)
	if err == nil && !l.pin(c) {
		err = errors.New("this node has reached its connection limit")
	}
	if err != nil {
		l.refuse(raw.RemoteAddr(), err)
		_ = t.Close()
		return
	}
	q, ok := l.queues[c.caller.Protocol]
	if !ok {
		q = l.others
	}
	q.put(t)
}

// pin protects a connection from eviction if its protocol asks for that. It returns false if that is refused.
func (l *Listener) pin(c *conn) bool {
	switch who := c.caller; {
	case who.Certificate == nil:
	case slices.Contains(l.o.Reserved, who.Protocol):
		return connlimit.Of(c).Pin(connlimit.Unlimited)
	case slices.Contains(l.o.Pinned, who.Protocol) && len(who.Certificate.URIs) > 0:
		return connlimit.Of(c).Pin(who.Protocol + "/" + who.Certificate.URIs[0].Host)
	}
	return true
}

// refuse logs and counts a refused caller. The first refusal per host and reason is logged, and then once a minute the number of
// others.
func (l *Listener) refuse(remote net.Addr, why error) {
	l.refused.Add(1)
	host, _, err := net.SplitHostPort(remote.String())
	if err != nil {
		host = remote.String()
	}
	line := host
	if f, ok := errors.AsType[*fault.Error](why); ok {
		line += " " + string(f.Code)
	}
	if left, tell := l.refusals.Allow(line); tell {
		l.o.Logger.Warn(l.o.Name+" refused a connection", zap.String("protocol", "TLS"), zap.Stringer("remote", remote), zap.Stringer("local", l.Addr()), zap.Int("left_out", left), zap.Error(why))
	}
	if l.o.Refused != nil {
		l.o.Refused(host, why)
	}
}

// closeAfterAlert closes a connection in a way that lets the other side read the reason: closing it with unread data would reset
// it, and the TLS alert would be lost.
func closeAfterAlert(raw net.Conn) {
	defer raw.Close()
	if raw.SetDeadline(time.Now().Add(alertTimeout)) != nil {
		return
	}
	if t, ok := raw.(interface{ CloseWrite() error }); ok && t.CloseWrite() != nil {
		return
	}
	_, _ = io.CopyN(io.Discard, raw, maxUnread)
}
