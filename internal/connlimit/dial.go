package connlimit

import (
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"time"
)

// sweepInterval is how often a dial that waits for a slot closes idle connections.
const sweepInterval = 100 * time.Millisecond

// DialFunc opens a connection like net.Dialer.DialContext.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

type transportKey struct{}

// Dialer returns dial with those connections counted that it opens for a transport of Outbound.Limit.
// If all slots are in use, it closes the idle connections of all these transports.
func Dialer(dial DialFunc) DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		t, limited := ctx.Value(transportKey{}).(*transport)
		if !limited {
			return dial(ctx, network, address)
		}
		if err := t.out.acquireSocket(ctx); err != nil {
			return nil, err
		}
		t.count(1)
		release := sync.OnceFunc(func() { t.count(-1); <-t.out.sockets })
		conn, err := dial(ctx, network, address)
		if err != nil {
			release()
			return nil, err
		}
		return &dialled{conn, release}, nil
	}
}

func (o *Outbound) acquireSocket(ctx context.Context) error {
	for wait := time.Millisecond; ; wait = sweepInterval {
		select {
		case o.sockets <- struct{}{}:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(wait):
		}
		o.mu.Lock()
		holders := slices.Collect(maps.Keys(o.holders))
		o.mu.Unlock()
		for _, t := range holders {
			t.CloseIdleConnections()
		}
	}
}

func (t *transport) count(connections int) {
	t.out.mu.Lock()
	defer t.out.mu.Unlock()
	if t.out.holders[t] += connections; t.out.holders[t] == 0 {
		delete(t.out.holders, t)
	}
}

type dialled struct {
	net.Conn
	release func()
}

// Close implements net.Conn.
func (c *dialled) Close() error {
	defer c.release()
	return c.Conn.Close()
}
