//go:build simulation

package lifecycle_test

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/storage/mem"
)

// leaderWait is how long a command waits for a leader before it fails.
const leaderWait = 5 * time.Second

// sharedStore stands in for the replicated store of a cluster: one state in memory, and a leader
// that the test appoints.
type sharedStore struct {
	*mem.Store
	commands *storage.Registry
	meter    costMeter
	reads    readMeter
	// appointments counts the leaderships so far.
	appointments atomic.Int32
	// acknowledged is the highest index that any member's command has been answered with.
	acknowledged atomic.Uint64

	mu      sync.Mutex
	leader  *storeMember  // nil while there is none
	changed chan struct{} // closed and replaced when the leader changes
	repeats int           // number of commands still to be evaluated twice
}

func newSharedStore() *sharedStore {
	commands := node.Commands()
	s := &sharedStore{commands: commands, changed: make(chan struct{})}
	s.Store = mem.New(mem.Options{Registry: commands, Observe: s.reads.observe})
	s.Watch("", &s.meter)
	return s
}

// Do implements storage.Store.
func (s *sharedStore) Do(ctx context.Context, cmd storage.Command) (any, uint64, error) {
	return s.meter.do(ctx, s.Store, cmd)
}

func (s *sharedStore) currentLeader() (leader *storeMember, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leader != nil && s.leader.alive.Err() != nil {
		return nil, s.changed
	}
	return s.leader, s.changed
}

// appoint begins a new term of m, or a time without a leader if m is nil.
func (s *sharedStore) appoint(m *storeMember) {
	s.appointments.Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leader = m
	close(s.changed)
	s.changed = make(chan struct{})
}

// repeat loses the answers to the next n commands, so that they are sent again.
func (s *sharedStore) repeat(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.repeats = n
}

func (s *sharedStore) takeRepeat() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.repeats = max(s.repeats-1, -1)
	return s.repeats >= 0
}

// storeMember is one process's access to a sharedStore.
type storeMember struct {
	*sharedStore
	name  string
	alive context.Context // ends when the process is killed
	// committed is called between a command's commit and its answer.
	committed func()
	// beforeView, if set, is called before each view, with the name of the leader task that asks.
	beforeView atomic.Pointer[func(task string)]
	duties     []func(context.Context)
	view       view
	returned   atomic.Uint64 // the highest index that its commands have been answered with
}

// Do implements storage.Store.
func (m *storeMember) Do(ctx context.Context, cmd storage.Command) (any, uint64, error) {
	checkCommand(ctx)

	leader, err := m.awaitLeader(ctx)
	if err != nil {
		return nil, 0, err
	}
	if leader != m { // a follower's arguments reach the leader as JSON
		raw, err := storage.Encode(cmd.Args)
		if err == nil {
			cmd.Args, err = m.commands.DecodeArgs(cmd.Kind, raw)
		}
		if err != nil {
			return nil, 0, err
		}
	}
	result, index, err := m.sharedStore.Do(ctx, cmd)
	if err == nil && leader != m && m.takeRepeat() {
		result, index, err = m.sharedStore.Do(ctx, cmd)
	}
	_ = leader.awaitIndex(m.alive, index) // a leader applies an entry before it answers
	if m.committed(); m.alive.Err() != nil {
		return nil, 0, storage.Closed()
	}

	raise(&m.returned, index)
	raise(&m.acknowledged, index)
	return result, index, err
}

func raise(v *atomic.Uint64, n uint64) {
	for old := v.Load(); n > old && !v.CompareAndSwap(old, n); old = v.Load() {
	}
}

// View implements storage.Store.
func (m *storeMember) View(ctx context.Context, r storage.Read, read func(storage.Snapshot) error) error {
	if hook := m.beforeView.Load(); hook != nil {
		(*hook)(leader.NameOf(ctx))
	}
	if m.alive.Err() != nil {
		return storage.Closed()
	}
	if r.Consistency == storage.Linearizable {
		if _, err := m.awaitLeader(ctx); err != nil {
			return err
		}
		r.MinIndex = max(r.MinIndex, m.Store.Status().Applied)
	}
	if r.Consistency == storage.Default {
		r.MinIndex = max(r.MinIndex, m.returned.Load())
	}
	return m.view.View(ctx, r, read)
}

// Watch implements storage.Store.
func (m *storeMember) Watch(prefix string, w storage.Watcher) (stop func()) {
	return m.view.Watch(prefix, w)
}

// AwaitCurrent waits for a leader, and for all that it has committed.
func (m *storeMember) AwaitCurrent(ctx context.Context, _ bool) error {
	if _, err := m.awaitLeader(ctx); err != nil {
		return err
	}
	return m.awaitIndex(ctx, m.Store.Status().Applied)
}

// CaughtUp is true, because a view goes on while there is no leader.
func (*storeMember) CaughtUp() bool { return true }

func (m *storeMember) awaitIndex(ctx context.Context, index uint64) error {
	return m.view.View(ctx, storage.Read{MinIndex: index}, func(storage.Snapshot) error { return nil })
}

func (m *storeMember) awaitLeader(ctx context.Context) (*storeMember, error) {
	for giveUp := time.Now().Add(leaderWait); m.alive.Err() == nil; {
		leader, changed := m.currentLeader()
		if leader != nil {
			return leader, nil
		}
		select {
		case <-changed:
		case <-m.alive.Done():
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(time.Until(giveUp)):
			return nil, fault.New(fault.Unavailable, "The cluster has no leader.").With("service", "quorum")
		}
	}
	return nil, storage.Closed()
}

// Lead implements storage.Store.
func (m *storeMember) Lead(duty func(context.Context)) { m.duties = append(m.duties, duty) }

// Status implements storage.Store.
func (m *storeMember) Status() storage.Status {
	status := m.view.Status()
	status.Role, status.Leader = storage.Follower, ""
	if leader, _ := m.currentLeader(); leader != nil {
		status.Leader = leader.name
		if leader == m {
			status.Role = storage.Leader
		}
	}
	return status
}

// CheckDisk reports that there is room.
func (*storeMember) CheckDisk() error { return nil }

func (*storeMember) Diverged() error { return nil }

func (m *storeMember) Acknowledged() uint64 { return m.returned.Load() }

// runDuties runs the leader tasks during each term of m, until the process is killed.
func (m *storeMember) runDuties() {
	for m.alive.Err() == nil {
		leader, changed := m.currentLeader()
		term, end := context.WithCancel(m.alive)
		var running sync.WaitGroup
		if leader == m {
			_ = m.awaitIndex(term, m.Store.Status().Applied) // the barrier of a new leadership
			for _, duty := range m.duties {
				running.Go(func() { duty(term) })
			}
		}
		select {
		case <-changed:
		case <-m.alive.Done():
		}
		end()
		running.Wait()
	}
}
