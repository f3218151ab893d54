package replica

import (
	"errors"
	"runtime"

	"github.com/hashicorp/raft"

	"github.com/nexixai/agentos/storage"
)

// groupBytes is the size of the changes at which a group takes no further command.
const groupBytes = 256 << 10

// leadership is one continuous period in which this node is the cluster's writer. Only its goroutine evaluates commands. One raft
// term may contain several.
type leadership struct {
	s         *Store
	id        uint64  // random: see version
	last      version // of the last entry applied to the state
	proposals []*proposal
	buffer    []*proposal // backing array of proposals
	cache     scanCache
	commits   *commitNotifier

	term       uint64
	clockSteps uint64 // at the beginning; see Options.CheckClock
}

var (
	// errLeadershipChanged ends a leadership after a change, even if this node has become the leader again.
	errLeadershipChanged = errors.New("storage: Raft leadership lost")
	// errClockStepped ends a leadership whose duties have computed their times with another clock.
	errClockStepped = errors.New("storage: the leader's clock has stepped")
	// errSkipped means that every replica skipped the entry, because it had been evaluated on an outdated state.
	errSkipped = errors.New("storage: the write was not applied: the store changed after the Raft entry was prepared")
)

// run evaluates and proposes groups until this node loses leadership, the store stops, or an entry fails.
func (l *leadership) run(leads <-chan bool) error {
	for {
		if len(l.proposals) == 0 {
			// The callers that have just got their results are about to send their next commands. Letting them run first, which
			// costs nothing if none is ready, combines what would be a small and a large group into one.
			runtime.Gosched()
			runtime.Gosched()
			l.buffer = l.s.queue.next(l.buffer[:0])
			l.proposals = l.buffer
		}
		l.proposals = l.s.queue.urgentFirst(l.proposals)
		if len(l.proposals) == 0 {
			l.announceCommit()
			select {
			case <-l.s.queue.wake:
			case <-leads:
				return errLeadershipChanged
			case <-l.s.stop:
				return storage.ErrClosed
			}
			continue
		}
		select {
		case <-leads:
			return errLeadershipChanged
		case <-l.s.stop:
			return storage.ErrClosed
		default:
		}
		if err := l.evaluateGroup(); err != nil {
			return err
		}
	}
}

// announceCommit tells the followers of a commit that may be of a barrier, or of a change of the members.
func (l *leadership) announceCommit() {
	index := l.s.raft.CommitIndex()
	if l.s.raft.CurrentTerm() == l.term { // otherwise the index may be that of the next leader's entry
		l.commits.notify(index)
	}
}

// evaluateGroup evaluates one group of waiting proposals and replicates it.
func (l *leadership) evaluateGroup() error {
	s := l.s
	now := s.o.Now().UTC()
	if err := l.checkClock(); err != nil {
		return err
	}

	st := s.acquire()
	if st == nil {
		return storage.ErrClosed
	}
	s.disk.check() // other processes may fill the disk between two ticks; the check is cheap compared with a sync
	l.cache.setSource(st)
	changes := storage.NewGroup(&l.cache, now)
	g := &group{base: l.last, own: version{l.id, l.last.n + 1}}
	if l.last.leadership != l.id {
		g.own.n = 1
	}
	n := 0
	for n < len(l.proposals) && changes.Bytes() < groupBytes {
		p := l.proposals[n]
		n++
		if p.ctx.Err() != nil { // the caller is gone, or will be
			p.complete(outcome{retry: true})
			continue
		}
		if err := s.checkRoom(p); err != nil {
			p.complete(outcome{err: err})
			continue
		}
		if !p.readBarrier {
			p.outcome.result, p.outcome.err = s.o.Registry.Evaluate(changes, p.cmd)
		}
		g.proposals = append(g.proposals, p)
	}
	st.release()
	clear(l.proposals[:n])
	l.proposals = l.proposals[n:]
	if len(g.proposals) == 0 {
		return nil
	}
	if changes.Empty() && s.soleVoter() {
		// No other node can be the leader, so this state is the cluster's current state, and no log entry is needed.
		g.complete(s.position.Load().index, !s.failed.Load())
		return nil
	}
	data, err := encodeEntry(g.base, g.own, now, changes)
	if err == nil {
		err = l.propose(g, data)
	}
	if err != nil {
		g.complete(0, false)
		return err
	}
	l.cache.apply(changes)
	return nil
}

// checkClock returns an error if commands must not get a time that was read before the call.
func (l *leadership) checkClock() error {
	steps, err := l.s.o.CheckClock(l.term)
	if err == nil && steps != l.clockSteps {
		return errClockStepped
	}
	return err
}

// propose replicates one entry through the log. The proposals are completed when the entry is applied here.
func (l *leadership) propose(g *group, data []byte) error {
	s := l.s
	if s.beforePropose != nil {
		s.beforePropose()
	}
	s.inFlight.Store(g)
	future := s.raft.ApplyLog(raft.Log{Data: data, Extensions: s.position.Load().stateStamp()}, 0)
	err := future.Error()
	s.inFlight.CompareAndSwap(g, nil)
	if err != nil {
		return err
	}
	if !g.completed.Load() {
		return errSkipped
	}
	l.last = g.own
	if s.queue.empty() {
		l.commits.notify(future.Index())
	}
	return nil
}

// close returns what this node can no longer evaluate to the callers, who try again with the next leader.
func (l *leadership) close() {
	l.s.queue.setOpen(false)
	l.proposals = l.s.queue.urgentFirst(l.proposals)
	for rest := append(l.proposals, l.s.queue.next(nil)...); len(rest) > 0; rest = l.s.queue.next(nil) {
		for _, p := range rest {
			p.complete(outcome{retry: true})
		}
	}
}
