package turns

import (
	"context"
	"sync"
	"time"
)

const (
	// slice is how long a computation keeps its slot while other tenants wait.
	slice = 2 * time.Millisecond
	// lapse is the time after which a computation that hasn't continued loses its slot. It probably
	// waits for something else, such as the network.
	lapse = 100 * time.Millisecond
	// freeBytes is how much a computation reads from the store before it counts as long.
	freeBytes = 64 << 10
)

// Turn is the place in a Queue of one computation, which may turn out to be long. A tenant's long
// computations end one after another, so that few of them hold memory at once. Those of different tenants
// alternate. A Turn is safe for concurrent use, and the methods of a nil Turn do nothing.
type Turn struct {
	queue    *Queue
	tenantID string
	done     <-chan struct{}

	mu                sync.Mutex
	read              int
	long, held, ended bool
	untilCommit       bool
	since             time.Time   // of the slice
	timer             *time.Timer // of the lapse
}

type turnKey struct{}

// Begin returns the Turn of a new computation, and a context that carries the Turn. The caller must end
// the Turn. Once ctx has ended, the Turn waits for nothing. A Turn that ctx already carries is reset, so
// that a computation doesn't wait for its own slot.
func (q *Queue) Begin(ctx context.Context, tenantID string) (context.Context, *Turn) {
	FromContext(ctx).Reset()

	t := &Turn{queue: q, tenantID: tenantID, done: ctx.Done()}
	return context.WithValue(ctx, turnKey{}, t), t
}

// FromContext returns the Turn that ctx carries, or nil.
func FromContext(ctx context.Context) *Turn {
	t, _ := ctx.Value(turnKey{}).(*Turn)
	return t
}

// Take marks the computation as long, and waits for a slot.
func (t *Turn) Take() { t.step(freeBytes + 1) }

// TakeUntilCommit is Take for a request that makes a change. Committed ends the Turn.
func (t *Turn) TakeUntilCommit() {
	if t == nil {
		return
	}

	t.mu.Lock()
	t.untilCommit = true
	t.mu.Unlock()

	t.Take()
}

// Committed says that a command of the computation has been committed. Only TakeUntilCommit makes
// that the end: a search may commit a reservation, and then go on.
func (t *Turn) Committed() {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.untilCommit {
		t.ended = true
		t.release()
	}
}

// Read counts bytes that the computation has read from the store, and then continues like Continue.
// It returns false if a long computation has no slot because its context has ended.
func (t *Turn) Read(bytes int) bool { return t.step(bytes) }

// Continue is called between the steps of a computation. A long one lets other tenants go first.
func (t *Turn) Continue() { t.step(0) }

func (t *Turn) step(bytes int) bool {
	if t == nil {
		return true
	}
	t.mu.Lock()
	defer t.mu.Unlock()

	t.read += bytes
	withinSlice := t.held && time.Since(t.since) < slice
	if t.ended || t.read <= freeBytes || withinSlice {
		return true
	}

	granted := t.queue.join(t.tenantID, t.long)
	t.release()
	t.long = true
	t.held = t.queue.await(t.tenantID, granted, t.done)
	if t.held {
		t.since = time.Now()
		t.timer = time.AfterFunc(lapse, t.pause)
	}
	return t.held
}

// Finish is like Continue, before a last step that waits for nothing. The slot doesn't lapse in that step.
func (t *Turn) Finish() {
	if t == nil {
		return
	}
	t.Continue()

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.held {
		t.timer.Stop()
	}
}

// pause releases the slot until the computation continues.
func (t *Turn) pause() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.release()
}

// Reset releases the slot after a long part of the computation, which then counts as short again.
func (t *Turn) Reset() {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()

	t.read = 0
	t.long = false
	t.release()
}

// End releases the slot for good. It may be called several times.
func (t *Turn) End() {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ended = true
	t.release()
}

func (t *Turn) release() {
	if t.held {
		t.held = false
		t.timer.Stop()
		t.queue.Release()
	}
}
