package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"go.uber.org/zap"
)

// idleConns is how many idle connections to one member are kept for further batches.
const idleConns = 4

// LeaderClient sends batches of commands to the leader over persistent connections. It is safe for concurrent use.
type LeaderClient struct {
	transport *Transport

	mu     sync.Mutex
	idle   map[route][]net.Conn
	closed bool
}

// route is a member at an address. The address alone may lead to another member later.
type route struct{ stackID, address string }

// NewLeaderClient returns a LeaderClient that dials through d.
func NewLeaderClient(d *Transport) *LeaderClient {
	return &LeaderClient{transport: d, idle: make(map[route][]net.Conn)}
}

// Forward sends batch to the node stackID at address and returns its answer. After any error the outcome is unknown, because the
// batch may have arrived.
func (c *LeaderClient) Forward(ctx context.Context, stackID, address string, batch []byte) ([]byte, error) {
	to := route{stackID, address}
	conn, err := c.conn(ctx, to)
	if err != nil {
		return nil, err
	}
	answer, err := roundTrip(ctx, conn, batch)
	if err != nil {
		_ = conn.Close()
		c.closeIdle(to)
		return nil, fmt.Errorf("cluster: failed to forward writes to node %s at TCP %s: %w", stackID, address, err)
	}
	c.release(to, conn)
	return answer, nil
}

func (c *LeaderClient) conn(ctx context.Context, to route) (net.Conn, error) {
	c.mu.Lock()
	if n := len(c.idle[to]); n > 0 {
		conn := c.idle[to][n-1]
		c.idle[to] = c.idle[to][:n-1]
		c.mu.Unlock()
		return conn, nil
	}
	c.mu.Unlock()
	return c.transport.Dial(ctx, to.address, to.stackID, Commands)
}

func (c *LeaderClient) release(to route, conn net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || len(c.idle[to]) >= idleConns {
		_ = conn.Close()
		return
	}
	c.idle[to] = append(c.idle[to], conn)
}

// closeIdle closes the idle connections to a member, which are likely to be as dead as one that has failed.
func (c *LeaderClient) closeIdle(to route) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, conn := range c.idle[to] {
		_ = conn.Close()
	}
	delete(c.idle, to)
}

// Close closes the idle connections.
func (c *LeaderClient) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	for _, conns := range c.idle {
		for _, conn := range conns {
			_ = conn.Close()
		}
	}
	clear(c.idle)
}

// ServeCommands answers batches from other members until the listener closes. It returns when all connections have ended. handle is
// called concurrently.
func (t *Transport) ServeCommands(handle func(ctx context.Context, batch []byte) []byte) {
	t.serve(Commands, func(ctx context.Context, conn *tls.Conn) {
		for {
			batch, err := readFrame(conn)
			if err == nil {
				err = writeFrame(conn, handle(ctx, batch))
			}
			if err != nil {
				if !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) {
					t.log.Info("connection from cluster member closed with an error",
						zap.Stringer("remote", conn.RemoteAddr()), zap.Error(err))
				}
				return
			}
		}
	})
}
