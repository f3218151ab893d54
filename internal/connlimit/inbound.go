package connlimit

import (
	"container/list"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// grace is how long a connection is safe from eviction, so that a burst of clients waits in the
	// kernel's backlog instead of displacing each other. While connections that never authenticate
	// are being evicted, floodGrace applies, so that real clients behind them don't wait long.
	grace      = time.Second
	floodGrace = 100 * time.Millisecond
	// busyFactor lengthens both while new connections of the listener do authenticate: then its
	// clients are real, and the machine is slow.
	busyFactor = 10
	// spare is the number of slots that the listener with the most evictable connections can't use.
	spare = 16
	// pollInterval is how often a listener that waits for a slot checks again.
	pollInterval = 5 * time.Millisecond
)

// Inbound bounds the accepted connections of several listeners together. A connection is evictable
// unless it is pinned (see Conn.Pin). When all slots are in use, a new connection replaces the oldest
// evictable one of the listener that has the most, so a flood at one port doesn't affect the others.
// An eighth of the slots can't be pinned, so new connections always get in.
//
// It is safe for concurrent use.
type Inbound struct {
	limit   int
	evicted atomic.Int64

	mu        sync.Mutex
	open      int
	pins      shares
	listeners []*listener
	flooded   time.Time // when a connection that had never authenticated was last evicted
}

// NewInbound returns an Inbound for limit connections. Each listener may hold one more while it waits
// for a slot.
func NewInbound(limit int) *Inbound {
	limit = max(limit, 2*spare)
	return &Inbound{limit: limit, pins: newShares(pinnable(limit))}
}

func pinnable(limit int) int { return (limit - spare) * 7 / 8 }

// Pinnable returns how many connections can be pinned at once.
func (in *Inbound) Pinnable() int { return pinnable(in.limit) }

// Evicted returns how many connections have been closed to make room for new ones.
func (in *Inbound) Evicted() int64 { return in.evicted.Load() }

// Listener returns ln with its connections counted.
func (in *Inbound) Listener(ln net.Listener) net.Listener {
	l := &listener{Listener: ln, in: in}
	in.mu.Lock()
	defer in.mu.Unlock()
	in.listeners = append(in.listeners, l)
	return l
}

type listener struct {
	net.Listener
	in     *Inbound
	closed atomic.Bool

	// Guarded by Inbound.mu.
	evictable list.List // of *Conn, the oldest in front
	progress  time.Time // when a connection last authenticated for the first time
	crowded   time.Time // when a new connection last waited for one of this listener's slots
}

// Accept implements net.Listener. It blocks until there is a slot for the connection.
func (l *listener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &Conn{Conn: raw, listener: l}
	for !l.closed.Load() {
		admitted, victim := l.in.admit(c)
		switch {
		case admitted:
			if tcp, ok := raw.(*net.TCPConn); ok {
				return tcpConn{tcp, c}, nil
			}
			return c, nil
		case victim != nil:
			l.in.evicted.Add(1)
			_ = victim.Close()
		default:
			time.Sleep(pollInterval)
		}
	}
	_ = raw.Close()
	return nil, net.ErrClosed
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.closed.Store(true)
	return l.Listener.Close()
}

// admit gives c a slot. If there is none, it may return a connection for the caller to close.
func (in *Inbound) admit(c *Conn) (admitted bool, victim *Conn) {
	in.mu.Lock()
	defer in.mu.Unlock()
	fullest := c.listener
	for _, l := range in.listeners {
		if l.evictable.Len() > fullest.evictable.Len() {
			fullest = l
		}
	}
	if in.open < in.limit-spare || in.open < in.limit && (fullest != c.listener || fullest.evictable.Len() == 0) {
		in.open++
		c.markEvictable()
		return true, nil
	}
	fullest.crowded = time.Now()
	oldest := fullest.evictable.Front()
	if oldest == nil {
		return false, nil
	}
	victim = oldest.Value.(*Conn)
	patience := grace
	if time.Since(in.flooded) < 2*grace {
		patience = floodGrace
	}
	if !victim.authenticated && time.Since(fullest.progress) < patience {
		patience *= busyFactor
	}
	if time.Since(victim.since) < patience {
		return false, nil
	}
	if !victim.authenticated {
		in.flooded = time.Now()
	}
	victim.release()
	return false, victim
}
