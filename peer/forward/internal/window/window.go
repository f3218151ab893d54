// Package window limits the bytes that a node uploads to one peer at a time.
//
// Uploads share a link. If too many start together on a narrow one, all of them time out and start
// again, and none ever ends. A Window works like TCP's congestion window: it starts small, doubles
// while uploads end quickly, and shrinks when they are slow or time out.
package window

import (
	"container/list"
	"sync"
	"time"
)

const (
	// initialSize and minSize are sizes of a window, in bytes.
	initialSize = 256 << 10
	minSize     = 128 << 10
	// reserve is additional room for tenants that have no upload in progress, so that another
	// tenant's uploads don't stall them by hanging.
	reserve = 256 << 10
	// overhead is added to the size of each body, for its headers and a TLS handshake.
	overhead = 8 << 10
	// restartAfter is how long a window stays above its initial size while nobody needs that. The
	// link may have changed since.
	restartAfter = 10 * time.Second
)

// Outcome says how an upload has ended.
type Outcome int

const (
	// Unknown says nothing about the link: the upload was not made, or the connection was refused.
	Unknown Outcome = iota
	// Answered means that the peer has responded.
	Answered
	// TimedOut means that no response came in time.
	TimedOut
)

// Window admits uploads while they fit, and lets the tenants of waiting uploads take turns. An upload
// of any size fits into an empty window. It is safe for concurrent use.
type Window struct {
	timeout time.Duration

	mu       sync.Mutex
	size     int
	inFlight int
	neededAt time.Time          // when more than initialSize was last in flight
	tenants  map[string]*tenant // those that have a turn, waiting or admitted
	waiting  list.List          // of *tenant; the next to be served is in front
}

type tenant struct {
	id       string
	inFlight int
	queue    list.List     // of *Turn
	place    *list.Element // in Window.waiting; nil if the queue is empty
}

// New returns a window for uploads that have at least the given timeout. It keeps their duration
// between a quarter and a half of that.
func New(timeout time.Duration) *Window {
	return &Window{timeout: timeout, size: initialSize, tenants: make(map[string]*tenant)}
}

// Turn is one upload's place in a window. It must be ended with Done.
type Turn struct {
	window *Window
	tenant *tenant
	bytes  int
	ready  chan struct{}

	// Window.mu guards these fields.
	place      *list.Element // in the tenant's queue; nil once admitted
	admittedAt time.Time
	done       bool
}

// Enqueue returns the turn for a tenant's upload of that many bytes. It doesn't block.
func (w *Window) Enqueue(tenantID string, bytes int) *Turn {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.inFlight <= initialSize && time.Since(w.neededAt) > restartAfter {
		w.size = min(w.size, initialSize)
	}

	owner := w.tenants[tenantID]
	if owner == nil {
		owner = &tenant{id: tenantID}
		w.tenants[tenantID] = owner
	}
	if owner.place == nil {
		owner.place = w.waiting.PushBack(owner)
	}

	t := &Turn{window: w, tenant: owner, bytes: bytes + overhead, ready: make(chan struct{})}
	t.place = owner.queue.PushBack(t)
	w.admit()
	return t
}

// Ready returns a channel that is closed when the upload may start.
func (t *Turn) Ready() <-chan struct{} { return t.ready }

// Admitted reports whether the upload may start.
func (t *Turn) Admitted() bool {
	select {
	case <-t.ready:
		return true
	default:
		return false
	}
}

// Done ends the turn, whether it waits or was admitted. It does nothing for a turn that is nil or has ended.
func (t *Turn) Done(outcome Outcome) {
	if t == nil {
		return
	}

	w := t.window
	w.mu.Lock()
	defer w.mu.Unlock()

	if t.done {
		return
	}
	t.done = true

	if t.place != nil {
		w.dequeue(t)
	} else {
		w.resize(t, outcome)
		w.inFlight -= t.bytes
		t.tenant.inFlight -= t.bytes
	}

	if t.tenant.inFlight == 0 && t.tenant.place == nil {
		delete(w.tenants, t.tenant.id)
	}
	w.admit()
}

// resize learns from an upload that has ended. Only a window that holds uploads back grows.
func (w *Window) resize(t *Turn, outcome Outcome) {
	took := time.Since(t.admittedAt)

	switch {
	case outcome == TimedOut:
		w.size = minSize
	case outcome != Answered:
	case took > w.timeout/2:
		w.size = max(w.size-t.bytes/2, minSize)
	case took < w.timeout/4 && w.waiting.Len() > 0:
		w.size += t.bytes
	}
}

// admit starts the waiting uploads that fit.
func (w *Window) admit() {
	for t := w.next(); t != nil; t = w.next() {
		w.waiting.MoveToBack(t.tenant.place)
		w.dequeue(t)

		w.inFlight += t.bytes
		t.tenant.inFlight += t.bytes
		t.admittedAt = time.Now()
		if w.inFlight > initialSize {
			w.neededAt = t.admittedAt
		}
		close(t.ready)
	}
}

// next returns the upload that may start now, or nil.
func (w *Window) next() *Turn {
	for e := w.waiting.Front(); e != nil; e = e.Next() {
		owner := e.Value.(*tenant)
		t := owner.queue.Front().Value.(*Turn)

		fits := w.inFlight+t.bytes <= w.size
		usesReserve := owner.inFlight == 0 && w.inFlight < w.size+reserve
		if fits || usesReserve {
			return t
		}
	}
	return nil
}

func (w *Window) dequeue(t *Turn) {
	owner := t.tenant
	owner.queue.Remove(t.place)
	t.place = nil

	if owner.queue.Len() == 0 {
		w.waiting.Remove(owner.place)
		owner.place = nil
	}
}
