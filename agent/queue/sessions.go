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
	TTL time.Duration
	// LeaderLost, if set, has the session renewed at once, so that the leader doesn't take this node for crashed.
	LeaderLost <-chan struct{}
	Logger     *zap.Logger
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
	change  chan struct{} // workers has changed, or a worker waits for a renewal
	cancel  context.CancelFunc
	wg      sync.WaitGroup
	unwatch func() // used by keep only

	unstarted  chan []Lease
	leaderLost <-chan struct{}

	mu            sync.Mutex
	id            string
	open          bool // the store has acknowledged id
	diskFull      bool // the latest renewal was refused for lack of space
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
	// nextRenewal is closed and replaced when a renewal is acknowledged.
	nextRenewal chan struct{}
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
		nextRenewal: make(chan struct{}), leaderLost: o.LeaderLost,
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
	s.id = ""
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
	if !s.confirmed() || s.workers == 0 {
		return ""
	}
	return s.id
}

// Free returns how many more runs this node could start now. It is only a hint: the store does its own counting.
func (s *Sessions) Free() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.confirmed() {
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
	case !s.confirmed():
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

// Valid returns nil if the caller may start a side effect under l now. It returns fault.Conflict if
// this node doesn't hold the lease at this epoch.
//
// While the renewal of the session is overdue, another node may have the run, and Valid blocks until
// the store has decided that. If ctx ends first, Valid returns its error. The lease may then still be
// held, so the caller must be about to close the session.
func (s *Sessions) Valid(ctx context.Context, l Lease) error {
	for {
		s.mu.Lock()
		held := s.held[l.run()]
		confirmed := s.confirmed()
		renewed := s.nextRenewal
		s.mu.Unlock()

		if held == nil || held.Lease != l {
			return fault.New(fault.Conflict, "The run was reassigned to another worker.").With("reason", "fenced")
		}
		if confirmed {
			return nil
		}

		retry.Signal(s.change) // the timer of the renewals stands still in a suspended machine
		select {
		case <-renewed:
		case <-held.lost:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Renews reports whether this process keeps the session alive, however late its renewals are. That
// isn't so on a full disk, where the runs have to return to the queue, so that they can be canceled.
func (s *Sessions) Renews(sessionID string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return sessionID == s.id && !s.diskFull
}

// confirmed reports whether the session is open, and was renewed so recently that the store can't have
// ended it. The caller holds s.mu.
func (s *Sessions) confirmed() bool {
	return s.open && s.moment().since(s.renewed) < s.validity()
}

// validity returns how long after a renewal the node may act on its leases. The rest of the TTL is a margin for clock differences.
func (s *Sessions) validity() time.Duration { return s.ttl * 2 / 3 }
