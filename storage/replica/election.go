package replica

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/storage"
)

// electionTimer starts an election as soon as the leader has been silent for the timeout. Raft itself
// looks at the last contact only after one to two timeouts, and refuses its vote until then. But raft
// looks at once when its timeout is shortened, so the timer keeps raft's timeout longer until it is due.
type electionTimer struct {
	s        *Store
	upgraded bool // Options.Upgraded has returned true
}

// run returns when the store stops.
func (e *electionTimer) run() {
	for {
		if !e.sleep(e.check()) {
			return
		}
	}
}

// check starts an election if one is due, and returns the time until the next check.
func (e *electionTimer) check() time.Duration {
	s := e.s
	timeout := e.timeout()
	relaxed := s.o.timeouts().relaxed()

	if s.raft.State() == raft.Leader {
		// Raft pauses for one to two tenths of its timeout after the answer to each heartbeat. If answers
		// are slow, shorter pauses keep the lease, and the followers' timers, from running out.
		slow := s.followers.slowestAnswer(s.raft.CurrentTerm()) > timeout/10
		s.setRaftTimeouts(pick(slow, timeout, relaxed), relaxed)
		return timeout
	}

	contact := s.raft.LastContact()
	if contact.IsZero() { // a leader may take a while to find a member that has just started
		return timeout
	}

	left := timeout - time.Since(contact)
	if left > 0 {
		s.setRaftTimeouts(relaxed, relaxed)
		return left
	}

	// The random part keeps two followers from splitting the vote. A process that was suspended gets
	// more time, in which it reads the heartbeats that have arrived meanwhile.
	late := min(-left, timeout/10)
	if !e.sleep(late+rand.N(timeout/10)) || !s.raft.LastContact().Equal(contact) {
		return 0
	}

	s.setRaftTimeouts(relaxed, relaxed) // for a candidate's further rounds, which slow disks need
	if s.raft.State() == raft.Follower {
		s.setRaftTimeouts(timeout, timeout)
	}
	return timeout - timeout/5 // the next check must not be late for a contact that comes at once
}

// timeout returns how long this member waits for a silent leader.
func (e *electionTimer) timeout() time.Duration {
	o := &e.s.o
	if !e.upgraded && o.Upgraded != nil {
		_ = e.s.View(context.Background(), storage.Read{Consistency: storage.Stale}, func(snap storage.Snapshot) error {
			e.upgraded = o.Upgraded(snap)
			return nil
		}) // after an error, the longer timeout is the safe one
	}
	return pick(e.upgraded, o.timeouts().silence, o.timeouts().heartbeat)
}

// sleep returns false if the store stops first.
func (e *electionTimer) sleep(d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()

	select {
	case <-timer.C:
		return !e.s.stopped()
	case <-e.s.stop:
		return false
	}
}

// setRaftTimeouts changes raft's timeouts. A shorter heartbeat timeout makes a follower check its last
// contact at once.
func (s *Store) setRaftTimeouts(heartbeat, election time.Duration) {
	config := s.raft.ReloadableConfig()
	config.HeartbeatTimeout = heartbeat
	config.ElectionTimeout = election

	if err := s.raft.ReloadConfig(config); err != nil {
		s.log.Error("failed to change Raft's timeouts", zap.Error(err))
	}
}
