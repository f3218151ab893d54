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
	// appointments counts the leaderships so far.
	appointments atomic.Int32

	mu      sync.Mutex
	leader  *storeMember  // nil while there is none
	changed chan struct{} // closed and replaced when the leader changes
	repeats int           // number of commands still to be evaluated twice
}

func newSharedStore() *sharedStore {
	commands := node.Commands()
	s := &sharedStore{Store: mem.New(mem.Options{Registry: commands}), commands: commands, changed: make(chan struct{})}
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
	duties    []func(context.Context)
}

// Do implements storage.Store.
func (m *storeMember) Do(ctx context.Context, cmd storage.Command) (any, uint64, error) {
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
	if m.committed(); m.alive.Err() != nil {
		return nil, 0, storage.Closed()
	}
	return result, index, err
}

// View implements storage.Store.
func (m *storeMember) View(ctx context.Context, r storage.Read, read func(storage.Snapshot) error) error {
	if m.alive.Err() != nil {
		return storage.Closed()
	}
	if r.Consistency == storage.Linearizable {
		if _, err := m.awaitLeader(ctx); err != nil {
			return err
		}
	}
	return m.Store.View(ctx, r, read)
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
	status := m.Store.Status()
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

func (*storeMember) Acknowledged() uint64 { return 0 }

// runDuties runs the leader tasks during each term of m, until the process is killed.
func (m *storeMember) runDuties() {
	for m.alive.Err() == nil {
		leader, changed := m.currentLeader()
		term, end := context.WithCancel(m.alive)
		var running sync.WaitGroup
		if leader == m {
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
