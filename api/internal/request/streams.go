package request

import (
	"context"
	"sync"
	"time"

	"github.com/nexixai/agentos/internal/fault"
)

// FlushTimeout limits the reading of a stream's last events, and of a waiting request's run, when the
// node drains.
const FlushTimeout = time.Second

// StreamRegistry tracks all open event streams, because the HTTP server's own shutdown doesn't know
// hijacked connections.
type StreamRegistry struct {
	limit  int
	mu     sync.Mutex
	n      int
	of     map[string]int // by tenant
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// NewStreamRegistry returns a registry that admits at most limit open streams.
func NewStreamRegistry(limit int) *StreamRegistry {
	ctx, cancel := context.WithCancel(context.Background())
	return &StreamRegistry{limit: limit, of: make(map[string]int), ctx: ctx, cancel: cancel}
}

// Begin registers a stream of a tenant. The context of the returned slot ends when the node drains.
// The caller has to call the slot's End.
func (s *StreamRegistry) Begin(tenantID string) (*streamSlot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return nil, fault.New(fault.Unavailable, "This node is stopping; try another node.").
			With("service", "node").After(time.Second)
	}
	if s.n >= s.limit {
		return nil, fault.New(fault.RateLimited,
			"This node has reached its limit of %d open streams; close some or use another node.", s.limit).
			After(time.Second)
	}
	if held := s.of[tenantID]; held >= 3*(s.limit-s.n) { // three quarters of what the other tenants leave
		return nil, fault.New(fault.RateLimited,
			"The tenant has too many open streams on this node (%d); close some or use another node.",
			held).After(time.Second)
	}
	s.n++
	s.of[tenantID]++
	s.wg.Add(1)
	l := &streamSlot{s: s, tenantID: tenantID}
	l.Context, l.Cancel = context.WithCancel(s.ctx)
	return l, nil
}

// Len returns the number of open streams.
func (s *StreamRegistry) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.n
}

// Draining reports whether Drain has been called.
func (s *StreamRegistry) Draining() bool { return s.ctx.Err() != nil }

// Drain refuses new streams and cancels the open streams. It returns when they have ended, or when
// ctx ends.
func (s *StreamRegistry) Drain(ctx context.Context) {
	s.cancel()
	done := make(chan struct{})
	go func() { s.wg.Wait(); close(done) }()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// streamSlot is the registration of one stream.
type streamSlot struct {
	s        *StreamRegistry
	tenantID string
	Context  context.Context
	Cancel   context.CancelFunc
}

// End cancels the stream's context and frees the slot. It must be called exactly once.
func (l *streamSlot) End() {
	l.Cancel()
	l.s.mu.Lock()
	l.s.n--
	l.s.of[l.tenantID]--
	if l.s.of[l.tenantID] == 0 {
		delete(l.s.of, l.tenantID)
	}
	l.s.mu.Unlock()
	l.s.wg.Done()
}
