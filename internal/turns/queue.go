// Package turns lets long computations use only some of a node's processors, and serves the waiting
// tenants in turn. Counting tokens, ranking, redaction, large bodies and large reads share one Queue.
package turns

import (
	"runtime"
	"slices"
	"sync"
)

// Queue limits how many long computations run at once. It is safe for concurrent use.
type Queue struct {
	mu      sync.Mutex
	free    int
	order   []string // the tenants that wait, the next one first
	waiting map[string][]chan struct{}
}

// Options configures a Queue.
type Options struct {
	// Slots is the number of computations at once. The default is half of the processors, which leaves
	// the others for everything else.
	Slots int
}

// New returns an empty Queue.
func New(o Options) *Queue {
	if o.Slots == 0 {
		o.Slots = max(runtime.GOMAXPROCS(0)/2, 1)
	}
	return &Queue{free: o.Slots, waiting: map[string][]chan struct{}{}}
}

// Acquire waits for a slot, and returns false if done is closed first. The caller must release the slot
// within milliseconds, and wait for nothing meanwhile. Other callers use a Turn.
func (q *Queue) Acquire(tenantID string, done <-chan struct{}) bool {
	select {
	case <-done:
		return false
	default:
	}
	return q.await(tenantID, q.join(tenantID, false), done)
}

// join returns a channel that is closed when the caller has a slot. With first, the caller goes before
// the other waiters of its tenant.
func (q *Queue) join(tenantID string, first bool) chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()

	granted := make(chan struct{})
	if q.free > 0 {
		q.free--
		close(granted)
		return granted
	}

	line := q.waiting[tenantID]
	if len(line) == 0 {
		q.order = append(q.order, tenantID)
	}
	at := len(line)
	if first {
		at = 0
	}
	q.waiting[tenantID] = slices.Insert(line, at, granted)
	return granted
}

// await reports whether the waiter gets its slot before done is closed.
func (q *Queue) await(tenantID string, granted chan struct{}, done <-chan struct{}) bool {
	select {
	case <-granted:
		return true
	case <-done:
		return !q.leave(tenantID, granted)
	}
}

// leave removes a waiter from its tenant's line. It returns false if the waiter has got a slot meanwhile.
func (q *Queue) leave(tenantID string, granted chan struct{}) bool {
	q.mu.Lock()
	defer q.mu.Unlock()

	line := q.waiting[tenantID]
	at := slices.Index(line, granted)
	if at < 0 {
		return false
	}

	if len(line) > 1 {
		q.waiting[tenantID] = slices.Delete(line, at, at+1)
		return true
	}
	delete(q.waiting, tenantID)
	q.order = slices.DeleteFunc(q.order, func(waiting string) bool { return waiting == tenantID })
	return true
}

// Release passes a slot on to the next tenant.
func (q *Queue) Release() {
	q.mu.Lock()
	defer q.mu.Unlock()

	if len(q.order) == 0 {
		q.free++
		return
	}

	tenantID := q.order[0]
	q.order = q.order[1:]
	line := q.waiting[tenantID]
	close(line[0])

	if len(line) == 1 {
		delete(q.waiting, tenantID)
		return
	}
	q.waiting[tenantID] = line[1:]
	q.order = append(q.order, tenantID)
}
