package trigger

import (
	"container/list"
	"sync"
)

// MaxUploads is how many unverified deliveries a node reads at a time.
const MaxUploads = 512

// Uploads bounds the number of deliveries that are not verified yet. The limit on connections is no
// such bound: it can be very high, and one HTTP/2 connection carries many deliveries. A new delivery
// interrupts the oldest, so that stalled uploads can't lock out the real sender.
//
// The zero value is ready for concurrent use.
type Uploads struct {
	mu      sync.Mutex
	pending list.List // of func(), the oldest first
}

// Begin counts a delivery until end is called, which may happen more than once. interrupt must make
// the delivery's reads fail, and must not block. It is never called after end has returned.
func (u *Uploads) Begin(interrupt func()) (end func()) {
	u.mu.Lock()
	defer u.mu.Unlock()

	if u.pending.Len() == MaxUploads {
		interruptOldest := u.pending.Remove(u.pending.Front()).(func())
		interruptOldest()
	}

	entry := u.pending.PushBack(interrupt)
	return func() {
		u.mu.Lock()
		defer u.mu.Unlock()

		u.pending.Remove(entry)
	}
}
