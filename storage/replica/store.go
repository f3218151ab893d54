package replica

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/storage"
)

// Store is one replica. It is safe for concurrent use after Start.
//
// Lock order: snapshotMu is acquired before all others, and watches.mu before queue.mu, waiters.mu and leaderChanged.mu; none of these
// is acquired while swap, installMu or the log's mu is held.
type Store struct {
	o     Options
	log   *zap.Logger
	disk  *disk
	dir   directory
	cache *pebble.Cache
	spans busySpans

	deleted  deletedRanges
	scrubber scrubber

	logDB *pebble.DB
	tail  *tail
	logs  *logStore
	raft  *raft.Raft
	lines *raftLines // raft's log output
	trans raft.Transport
	fsm   *fsm

	followers      followers
	refusalWatcher atomic.Pointer[RefusalWatcher]
	formerLeader   formerLeader
	leaderLost     chan struct{} // capacity 1

	swap     sync.RWMutex
	cur      *state // nil once closed
	position atomic.Pointer[meta]

	flushed    atomic.Pointer[flushed]
	installMu  sync.Mutex
	received   *installed
	backupMu   sync.Mutex   // held while a backup is streamed
	snapshotMu sync.Mutex   // held while the state is replaced and while raft records a local snapshot; see localSnapshot.Persist
	applying   atomic.Int64 // start of the commit to the state in progress, in Unix nanoseconds; 0 if there is none
	serial     atomic.Uint64

	queue         queue
	inFlight      atomic.Pointer[group]
	returned      atomic.Uint64 // highest index returned to a local caller
	leader        leaderClient
	waiters       waiters
	watches       watches
	leaderChanged broadcaster   // signals a change of leadership
	leading       atomic.Uint64 // term in which this node is the writer; 0 if it isn't

	urgent        leaderClient  // commands that Options.Urgent selects
	queries       leaderClient  // index queries, which must not wait behind commands
	pacedQueries  leaderClient  // those for callers without a known credential
	barrierIndex  atomic.Uint64 // commit index at the start of this node's latest leadership
	leaderChanges atomic.Uint64 // counts the start, and each loss or change of the leader
	caughtUpAfter atomic.Uint64 // leaderChanges at the start of the latest successful AwaitCurrent

	duties       []func(context.Context)
	transferring time.Time // start of a pending leadership transfer; owned by monitorLeadership

	beforePropose func() // for tests: called between evaluating and proposing

	started        atomic.Bool
	armed          atomic.Bool   // failures terminate the process
	failed         atomic.Bool   // no more acknowledgements
	diverged       chan struct{} // closed once the state is known to differ from the cluster's
	divergeOnce    sync.Once
	failure        atomic.Pointer[error] // the first one
	halted         chan struct{}         // closed if halt is called before Start
	stop           chan struct{}
	stopOnce       sync.Once
	closed         chan struct{}
	leadershipDone chan struct{} // closed when monitorLeadership and the duties have ended
	background     sync.WaitGroup
}

var _ storage.Store = (*Store)(nil)

// Open opens the replica in o.Dir, or creates it. It does not take part in the cluster before Start.
func Open(o Options) (*Store, error) {
	s, err := prepare(o)
	if err != nil {
		return nil, err
	}
	err = s.unlessHalted(func() error {
		err := s.withCause(s.open())
		if err != nil {
			s.discard()
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("storage: failed to open %s: %w", s.o.Dir, err)
	}
	s.disk.check()
	return s, nil
}

// prepare returns a Store that has not opened any files yet.
func prepare(o Options) (*Store, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	s := &Store{
		o: o, log: o.Logger.Named("storage"), stop: make(chan struct{}), closed: make(chan struct{}),
		leadershipDone: make(chan struct{}),
		diverged:       make(chan struct{}),
		halted:         make(chan struct{}),
		leaderLost:     make(chan struct{}, 1),
		cache:          newCache(&o),
	}
	s.queue.wake = make(chan struct{}, 1)
	s.scrubber.hurry = make(chan struct{}, 1)
	s.pacedQueries.pause = queryPace
	s.leaderChanges.Store(1)
	s.disk = newDisk(o, s.halt)
	s.dir = directory{fs: s.disk, root: o.Dir}
	s.fsm = &fsm{s: s}
	return s, nil
}

// note publishes m as the position of the state.
func (s *Store) setPosition(m meta) { s.position.Store(&m) }

// publish announces entries that were just applied and are already visible to reads. Watchers are notified first, so that
// whoever waits for an index finds copies maintained by watchers as recent as the state.
func (s *Store) publish(m meta, entries []applied) {
	s.notifyWatchers(entries)
	s.setPosition(m)
	s.waiters.reached(m.index)
	g := s.inFlight.Load()
	if g == nil || s.failed.Load() {
		return
	}
	for _, f := range entries {
		if f.entry.own == g.own && !f.skip {
			g.complete(f.index, true)
			// Let the callers that wait for the responses run at once. Otherwise they would wait until another processor wakes
			// up, or until this goroutine and all that it wakes have nothing left to do.
			runtime.Gosched()
		}
	}
}

// Start joins the cluster. A server without other members becomes leader within milliseconds.
func (s *Store) Start(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	s.armed.Store(true)
	if cause := s.failure.Load(); cause != nil {
		s.armed.Store(false)
		return *cause
	}
	if err := s.startRaft(); err != nil {
		return fmt.Errorf("storage: failed to start Raft: %w", err)
	}
	s.started.Store(true)
	s.background.Go(s.monitorLeadership)
	s.background.Go(s.observe)
	s.background.Go((&electionTimer{s: s}).run)
	s.background.Go(s.catchUpLoop)
	s.background.Go(s.snapshotLoop)
	s.background.Go(s.reclaimLoop)
	s.background.Go(s.purgeLoop)
	s.startScrubbing()
	s.background.Go(s.leaveIfDiverged)
	s.background.Go(func() { s.disk.watch(s.stop) })
	s.background.Go(s.watchDisk)
	return nil
}

// Ready blocks until this replica can serve requests: a leader is known, and the local state contains everything acknowledged
// before the call.
func (s *Store) Ready(ctx context.Context) error {
	err := s.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(storage.Snapshot) error { return nil })
	if err != nil || s.CaughtUp() {
		return err
	}
	return s.AwaitCurrent(ctx, false)
}

// Close stops the duties, completes pending requests, and closes the files. It waits for active readers.
func (s *Store) Close() error {
	first := false
	s.stopOnce.Do(func() { first = true; close(s.stop) })
	if !first {
		<-s.closed
		return nil
	}
	defer close(s.closed)
	if s.failed.Load() {
		return s.withCause(storage.ErrClosed) // the engines are in an unknown state
	}
	s.leaderChanged.broadcast()
	var err error
	if s.started.Load() {
		s.leader.close()
		s.urgent.close()
		s.queries.close()
		s.pacedQueries.close()
		select { // pending commands may still succeed if the quorum responds
		case <-s.leadershipDone:
		case <-time.After(s.o.timeouts().election):
		}
		err = s.stopRaft()
		s.background.Wait()
	}
	return errors.Join(err, s.unlessHalted(s.closeFiles))
}

// closeFiles flushes the state, so that the next start has nothing to replay, and closes both engines.
func (s *Store) closeFiles() error {
	s.swap.Lock()
	st := s.cur
	s.cur = nil
	s.swap.Unlock()
	err := st.db.Flush()
	st.release()
	<-st.done
	err = errors.Join(err, st.err, s.logDB.Close(), s.tail.close())
	s.cache.Unref()
	return s.withCause(err)
}

// discard closes whatever a failed Open has opened.
func (s *Store) discard() {
	if s.cur != nil {
		s.cur.release()
		<-s.cur.done
	}
	if s.logDB != nil {
		_ = s.logDB.Close()
	}
	if s.tail != nil {
		_ = s.tail.close()
	}
	s.cache.Unref()
}

func (s *Store) stopped() bool {
	select {
	case <-s.stop:
		return true
	default:
		return false
	}
}

// Lead implements storage.Store.
func (s *Store) Lead(duty func(context.Context)) { s.duties = append(s.duties, duty) }

// CheckDisk returns nil while there is disk space for new commands, and otherwise the error with which they are rejected.
func (s *Store) CheckDisk() error {
	if s.disk.low.Load() {
		return errDisk()
	}
	return nil
}

// DiskFree returns the free disk space at the last check, in bytes; 0 before the first one.
func (s *Store) DiskFree() uint64 { return s.disk.free.Load() }

// Status implements storage.Store.
func (s *Store) Status() storage.Status {
	m := s.position.Load()
	out := storage.Status{Role: storage.Follower, Applied: m.index, Hash: m.hash}
	if !s.started.Load() {
		return out
	}
	_, leader := s.raft.LeaderWithID()
	out.Leader, out.Term = string(leader), s.raft.CurrentTerm()
	if s.raft.State() == raft.Leader {
		out.Role = storage.Leader
	}
	return out
}

func randomWord() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint64(b[:])
}

// state is one copy of the key space, in its own directory. It is reference-counted: readers hold a reference while they read,
// and the engine is closed when the store and all readers have released theirs.
type state struct {
	db    *pebble.DB
	cache *readCache
	dir   string // full path
	refs  atomic.Int64
	done  chan struct{} // closed after db
	err   error         // error of closing db, valid after done
}

func newState(db *pebble.DB, dir string) *state {
	s := &state{db: db, cache: newReadCache(), dir: dir, done: make(chan struct{})}
	s.refs.Store(1)
	return s
}

func (s *state) release() {
	if s.refs.Add(-1) == 0 {
		s.cache.reset()
		s.err = s.db.Close()
		close(s.done)
	}
}

// checkIdentity rejects the state of another cluster or with another format.
func checkIdentity(db *pebble.DB, clusterID string) error {
	got, err := get(db, identityKey)
	if err != nil {
		return err
	}
	if want := identity(clusterID); string(got) != want {
		return fmt.Errorf("storage: the state database belongs to another cluster or version: got %q, expected %q", got, want)
	}
	return nil
}

func identity(clusterID string) string { return stateFormat + " " + clusterID }

// acquire returns the current state with a reference held for the caller, or nil if the store is closed.
func (s *Store) acquire() *state {
	s.swap.RLock()
	defer s.swap.RUnlock()
	if s.cur == nil {
		return nil
	}
	s.cur.refs.Add(1)
	return s.cur
}

// LastWritten returns the leader's time at the last entry of this member's log. It is zero if the log is
// empty, and after Restore or Recover.
func (s *Store) LastWritten() time.Time {
	var last raft.Log
	index, _ := s.logs.LastIndex()
	if s.logs.GetLog(index, &last) != nil {
		return time.Time{}
	}
	return last.AppendedAt
}
