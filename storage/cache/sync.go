package cache

import (
	"context"
	"sync"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
)

// syncTimeout limits how long Sync waits for the store.
const syncTimeout = 3 * time.Second

// Sync returns once the value includes every write that was acknowledged anywhere before the call. It is for callers that are about
// to refuse something because the cache doesn't have it. There is one read at a time, however many callers there are; each waits
// for one that began after its call. The error is fault.Unavailable if the store can't be read within a few seconds.
func (c *Cache[T]) Sync(ctx context.Context) error { return c.syncs.join(ctx) }

// syncs combines calls of Sync.
type syncs struct {
	requested chan struct{} // capacity 1: next has been set
	closed    <-chan struct{}

	mu   sync.Mutex
	next *syncRead // the read that has not begun yet
}

type syncRead struct {
	done chan struct{}
	err  error
}

func (s *syncs) join(ctx context.Context) error {
	s.mu.Lock()
	if s.next == nil {
		s.next = &syncRead{done: make(chan struct{})}
		retry.Signal(s.requested)
	}
	r := s.next
	s.mu.Unlock()
	select {
	case <-r.done:
		return r.err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-s.closed:
		return storage.Closed()
	}
}

// serve does the requested reads, one after another, until ctx ends.
func (s *syncs) serve(ctx context.Context, what string, refresh func(context.Context, storage.Read) error) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.requested:
		}
		s.mu.Lock()
		r := s.next
		s.next = nil
		s.mu.Unlock()
		reading, cancel := context.WithTimeout(ctx, syncTimeout)
		r.err = refresh(reading, storage.Read{Consistency: storage.Linearizable})
		if r.err != nil && reading.Err() != nil {
			r.err = fault.New(fault.Unavailable, "Failed to look up the %s; retry shortly.",
				what).With("service", "quorum").Because(r.err)
		}
		cancel()
		close(r.done)
	}
}
