package replica

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// A read barrier of one of these kinds is an index query: the leader answers it from memory with
// its commit index. A leader may also treat it as an ordinary barrier, and append an entry.
const (
	indexKind      = "index"
	pacedIndexKind = "index.paced"
)

// queryPace is the least time between two paced index queries of a member.
const queryPace = 10 * time.Millisecond

func (p *proposal) isIndexQuery() bool {
	marked := p.cmd.Kind == indexKind || p.cmd.Kind == pacedIndexKind
	return p.readBarrier && marked
}

// AwaitCurrent blocks until the state and its watchers have every change that was acknowledged
// before the call. A leader asks nobody. Concurrent calls at a follower share the next index query,
// and paced ones cause at most one per queryPace. This is weaker than a linearizable read, because it
// relies on the leader's lease.
//
// The error is fault.Unavailable with details.service "quorum" if the wait takes too long, and with
// "disk" if this member has no room for the entries that it lacks.
func (s *Store) AwaitCurrent(ctx context.Context, paced bool) error {
	changes := s.leaderChanges.Load()

	index, leads := s.committedIndex()
	if !leads {
		o, err := s.propose(ctx, storage.Command{Kind: pick(paced, pacedIndexKind, indexKind)}, true)
		if err != nil {
			return notCurrent(err)
		}
		if o.err != nil {
			return o.err
		}
		index = o.index
	}

	if s.lacksRoomFor(index) {
		return errStalled()
	}

	err := s.waitApplied(ctx, index)
	switch {
	case err != nil && s.lacksRoomFor(index):
		return errStalled()
	case err != nil:
		return notCurrent(err)
	}

	raise(&s.caughtUpAfter, changes)
	return nil
}

// lacksRoomFor reports whether a full disk keeps this member from reaching index.
func (s *Store) lacksRoomFor(index uint64) bool {
	return s.disk.low.Load() && s.position.Load().index < index && !s.queue.isOpen() && s.logs.full()
}

func errStalled() error {
	return fault.New(fault.Unavailable,
		"This node's disk is full, so it lacks the cluster's latest changes; use another node, or free some space.").
		With("service", "disk").After(5 * time.Second)
}

// notCurrent rewords a timeout, after which it is certain that nothing was executed.
func notCurrent(err error) error {
	if fault.Of(err).Details["service"] != "quorum" {
		return err
	}
	return fault.New(fault.Unavailable,
		"Timed out waiting for the cluster leader; the request was not applied. Retry, or use another node.").
		With("service", "quorum").After(time.Second)
}

// committedIndex returns an index that covers all that any member has applied. leads is false
// unless this member is the writer and holds its lease.
func (s *Store) committedIndex() (index uint64, leads bool) {
	if !s.queue.isOpen() {
		return 0, false
	}

	index = s.raft.CommitIndex() // before the checks, so that it can't be a later barrier's
	if !s.holdsLease() {
		return 0, false
	}

	if index <= s.barrierIndex.Load() { // the state never reaches the index of a barrier
		index = s.position.Load().index
	}
	return index, true
}

// holdsLease reports whether this member is the writer, and a majority of the voters has heard from
// it too recently to elect another. Raft checks its own lease on a timer, so a process that was
// suspended would serve requests first.
func (s *Store) holdsLease() bool {
	term := s.leading.Load()
	if s.raft.State() != raft.Leader || s.raft.CurrentTerm() != term {
		return false
	}

	since := time.Now().Add(-s.o.timeouts().silence)
	balance := 0
	for _, server := range s.servers() {
		if server.Suffrage == raft.Voter {
			follows := string(server.ID) == s.o.ServerID || s.followers.contactedSince(server.ID, term, since)
			balance += pick(follows, 1, -1)
		}
	}
	return balance > 0
}

// CaughtUp reports whether this member has been current at least once since it started, lost its
// leader or got another one. It answers from memory.
func (s *Store) CaughtUp() bool {
	return s.queue.isOpen() || s.caughtUpAfter.Load() == s.leaderChanges.Load()
}

// catchUpLoop makes CaughtUp true as soon as possible after each change of the leader.
func (s *Store) catchUpLoop() {
	for {
		changed := s.leaderChanged.listen()

		var again <-chan time.Time
		if !s.CaughtUp() && s.Status().Leader != "" {
			_ = s.AwaitCurrent(context.Background(), false) // CaughtUp has the result
			again = time.After(s.o.timeouts().heartbeat / 4)
		}

		select {
		case <-changed:
		case <-again:
		case <-s.stop:
			return
		}
	}
}
