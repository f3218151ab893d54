package connlimit

import (
	"container/list"
	"context"
	"net"
	"net/http"
	"time"
)

// Conn is a connection that an Inbound counts. Pin and Unpin accept a nil Conn, which stands for a
// connection that has no descriptor of its own.
type Conn struct {
	net.Conn
	listener *listener

	// Guarded by Inbound.mu.
	entry         *list.Element // in listener.evictable; nil while it is pinned
	since         time.Time     // when it became evictable
	pins          int
	owner         string
	authenticated bool // Pin has been called
	released      bool
}

// Unlimited is the owner whose pins are never refused: members of the cluster, and operators.
const Unlimited = ""

// Pin protects the connection from eviction until Unpin or Close, and charges it to owner. It returns
// false if owner has used up its share, or the connection is closed. Pins nest; only the first one is
// charged.
func (c *Conn) Pin(owner string) bool {
	if c == nil {
		return true
	}
	in := c.listener.in
	in.mu.Lock()
	defer in.mu.Unlock()
	if !c.authenticated {
		c.authenticated, c.listener.progress = true, time.Now()
	}
	if c.released || c.pins == 0 && owner != Unlimited && !in.pins.allows(owner) {
		return false
	}
	if c.pins++; c.pins == 1 {
		in.pins.add(owner, 1)
		c.listener.evictable.Remove(c.entry)
		c.entry, c.owner = nil, owner
	}
	return true
}

// Unpin undoes one successful Pin.
func (c *Conn) Unpin() {
	if c == nil {
		return
	}
	in := c.listener.in
	in.mu.Lock()
	defer in.mu.Unlock()
	if c.pins--; c.pins == 0 && !c.released {
		in.pins.add(c.owner, -1)
		c.markEvictable()
	}
}

// Close implements net.Conn.
func (c *Conn) Close() error {
	err := c.Conn.Close()
	c.listener.in.mu.Lock()
	defer c.listener.in.mu.Unlock()
	c.release()
	return err
}

func (c *Conn) markEvictable() { c.entry, c.since = c.listener.evictable.PushBack(c), time.Now() }

// release frees the connection's slot.
func (c *Conn) release() {
	if c.released {
		return
	}
	c.released = true
	c.listener.in.open--
	if c.pins > 0 {
		c.listener.in.pins.add(c.owner, -1)
	} else {
		c.listener.evictable.Remove(c.entry)
	}
}

// tcpConn keeps what net/http and net.Buffers use of a TCP connection: half-close and vectored writes.
type tcpConn struct {
	*net.TCPConn
	counted *Conn
}

// Close implements net.Conn.
func (c tcpConn) Close() error { return c.counted.Close() }

// Of returns the counted connection below conn, or nil. It unwraps connections that have a method
// NetConn, as tls.Conn does.
func Of(conn net.Conn) *Conn {
	switch c := conn.(type) {
	case *Conn:
		return c
	case tcpConn:
		return c.counted
	case interface{ NetConn() net.Conn }:
		return Of(c.NetConn())
	}
	return nil
}

type connKey struct{}

// ConnContext is an http.Server.ConnContext that makes FromContext work for the server's requests.
func ConnContext(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, Of(conn))
}

// FromContext returns the connection on which a request has arrived, or nil.
func FromContext(ctx context.Context) *Conn {
	c, _ := ctx.Value(connKey{}).(*Conn)
	return c
}

// Handler returns h, but ends keep-alive with the response while new connections wait for a slot.
// Connections that are never idle for long would otherwise keep all slots. The server needs ConnContext.
func Handler(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c := FromContext(r.Context()); c != nil && c.crowded() {
			w.Header().Set("Connection", "close")
		}
		h.ServeHTTP(w, r)
	})
}

func (c *Conn) crowded() bool {
	c.listener.in.mu.Lock()
	defer c.listener.in.mu.Unlock()
	return time.Since(c.listener.crowded) < floodGrace
}
