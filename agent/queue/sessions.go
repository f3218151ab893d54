package queue

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
)

// Default values of Options.
const (
	DefaultTTL     = 10 * time.Second
	DefaultWorkers = 256
)

// endTimeout is how long a stopping node tries to end its session. The last member of a cluster has
// no quorum for that.
const endTimeout = 2 * time.Second

// Options configures Sessions. Store, Commands and StackID are required; the other fields have defaults.
type Options struct {
	Store    storage.Store
	Commands *Commands
	// StackID identifies the node; Region is its location.
	StackID, Region string
	// Workers is the number of runs that this node works on concurrently.
	Workers int
	// Adaptive lets the node take fewer runs than Workers for a while after it has lost its session.
	Adaptive bool
	// TTL is how long the cluster waits for a silent node before other nodes take over its runs.
	TTL    time.Duration
	Logger *zap.Logger
	// Boot returns the time since boot, including time spent suspended; nil means the machine's clock. Now is the wall clock; nil
	// means time.Now.
	Boot func() time.Duration
	Now  func() time.Time
}

// Sessions manages the leases on this node's side: it keeps one session open and hands out the leases that the store assigns to
// it. It is safe for concurrent use.
type Sessions struct {
	store    storage.Store
	commands *Commands
	stackID  string
	region   string
	ttl      time.Duration
	log      *zap.Logger
	boot     func() time.Duration
	now      func() time.Time

	out     leaseQueue    // leases that need a worker
	relays  leaseQueue    // leases of runs that are executed elsewhere
	resync  chan struct{} // the store was replaced
	change  chan struct{} // workers has changed
	cancel  context.CancelFunc
	wg      sync.WaitGroup
	unwatch func() // used by keep only

	unstarted chan []Lease

	mu            sync.Mutex
	id            string
	open          bool // the store has acknowledged id
	expired       bool // a worker was told to stop: the session is abandoned, even if its renewal succeeds
	full          int  // value of workers when not draining
	workers       int
	backlogged    bool // too many leases wait to be started
	adaptive      bool
	backoff       int    // limit on workers after the loss of a session; 0 means none
	published     int    // number of workers that was last sent to the store
	renewed       moment // time at which the last acknowledged renewal was sent
	duplicated    bool   // another process works under the same stack id
	workersNeeded int    // number of workers that the held leases need
	held          map[string]*heldLease
	endedLeases   map[string]uint64 // leases that ended while the store is being reread, with their store index; otherwise nil
	subscribers   []*subscriber
}

type subscriber struct{ signal func(tenantID, runID string) }

// New returns Sessions that do nothing until Start is called.
func New(o Options) *Sessions {
	if o.Workers <= 0 {
		o.Workers = DefaultWorkers
	}
	if o.TTL <= 0 {
		o.TTL = DefaultTTL
	}
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	if o.Boot == nil {
		o.Boot = sinceBoot
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	return &Sessions{
		store: o.Store, commands: o.Commands, stackID: o.StackID, region: o.Region, ttl: max(o.TTL, minTTL),
		log: o.Logger, boot: o.Boot, now: o.Now, workers: o.Workers, full: o.Workers,
		out: newLeaseQueue(), relays: newLeaseQueue(), resync: make(chan struct{}, 1), change: make(chan struct{}, 1),
		held: make(map[string]*heldLease), unstarted: make(chan []Lease, 8), adaptive: o.Adaptive,
	}
}

// Start opens a session in the background and keeps one open until Close.
func (s *Sessions) Start() {
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	s.wg.Go(func() { s.run(ctx) })
	s.wg.Go(func() { s.deliver(ctx, &s.out) })
	s.wg.Go(func() { s.deliver(ctx, &s.relays) })
}

// Close closes ListLeases and Relays, tells every worker to stop, and ends the session so that other nodes can take over its runs at
// once. It gives up on the latter after endTimeout, or a third of the TTL. Workers should have stopped before.
func (s *Sessions) Close() {
	if s.cancel == nil {
		return
	}
	s.cancel()
	s.wg.Wait()
	s.mu.Lock()
	session, open := s.id, s.open
	s.mu.Unlock()
	s.releaseAll()
	if !open {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), min(s.ttl/3, endTimeout))
	defer cancel()
	if err := s.commands.End(ctx, s.store, session); err != nil {
		s.log.Warn("failed to deregister this node at shutdown; its runs will be reassigned after the heartbeat timeout",
			zap.String("session_id", session), zap.Error(err))
	}
}

// Leases returns the channel on which each lease that needs a worker is delivered once. Close closes it.
func (s *Sessions) Leases() <-chan Lease { return s.out.ch }

// Relays returns the channel on which each lease of a run that is executed elsewhere is delivered once. Close closes it.
func (s *Sessions) Relays() <-chan Lease { return s.relays.ch }

// Subscribe registers signal until stop is called. signal is called when this node's copy of the store shows a cancel request for
// a run leased to this node, and when such a lease is lost. It must return immediately.
func (s *Sessions) Subscribe(signal func(tenantID, runID string)) (stop func()) {
	e := &subscriber{signal: signal}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.subscribers = append(s.subscribers, e)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.subscribers = slices.DeleteFunc(slices.Clone(s.subscribers), func(x *subscriber) bool { return x == e })
	}
}

// ID returns the id of the session, or "" while there is none that can accept runs.
func (s *Sessions) ID() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.open || s.expired || s.workers == 0 {
		return ""
	}
	return s.id
}

// Free returns how many more runs this node could start now. It is only a hint: the store does its own counting.
func (s *Sessions) Free() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.open || s.expired {
		return 0
	}
	return max(s.offered()-s.workersNeeded, 0)
}

// Held returns the number of leases that this node holds.
func (s *Sessions) Held() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.held)
}

// Err returns the reason why this node can't work on runs, or nil.
func (s *Sessions) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.duplicated:
		return fault.New(fault.Unavailable, "Another process is using the node id %s; give each node a unique --stack-id.",
			s.stackID).With("service", "session")
	case !s.open, s.expired:
		return fault.New(fault.Unavailable,
			"This node cannot execute runs until it has registered with its cluster; retry later.").With("service", "session")
	}
	return nil
}

// Drain stops accepting runs; the node continues those it holds. The store is informed immediately.
func (s *Sessions) Drain() {
	s.mu.Lock()
	s.workers = 0
	s.mu.Unlock()
	retry.Signal(s.change)
}

// Resume accepts runs again after Drain.
func (s *Sessions) Resume() {
	s.mu.Lock()
	s.workers = s.full
	s.mu.Unlock()
	retry.Signal(s.change)
}

// Valid returns nil if the caller may act on l now: this node holds the lease at this epoch and has renewed its session within
// two thirds of the TTL, as measured by whichever of boot clock and wall clock shows more elapsed time. A worker must call it
// right before each side effect.
func (s *Sessions) Valid(l Lease) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.held[l.run()]
	if h == nil || h.Lease != l {
		return fault.New(fault.Conflict, "The run was reassigned to another worker.").With("reason", "fenced")
	}
	if !s.expired && s.moment().since(s.renewed) >= s.validity() {
		// A renewal may be in flight and still succeed. But the worker stops now, and nobody would continue its run as long as
		// this session lives, so the session must be abandoned.
		s.expired = true
		retry.Signal(s.change)
	}
	if !s.open || s.expired {
		return fault.New(fault.Unavailable, "This node has lost contact with its cluster and is stopping its runs.").With("service", "session")
	}
	return nil
}

// validity returns how long after a renewal the node may act on its leases. The rest of the TTL is a margin for clock differences.
func (s *Sessions) validity() time.Duration { return s.ttl * 2 / 3 }
