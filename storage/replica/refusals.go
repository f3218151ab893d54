package replica

import (
	"errors"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

// A member whose port refuses connections has probably crashed: the kernel of a paused or overloaded process
// still accepts them, and a lost machine refuses none. But a firewall may refuse too. A member that has just
// lost its leader can therefore still send urgent commands to that leader, as a sign of life.

const (
	// refusalTime is how long a member's port must refuse every connection before that is reported.
	refusalTime = time.Second
	// formerLeaderTime is how long urgent commands go to a lost leader. It is short, because a member that
	// gets no entries can't work.
	formerLeaderTime = time.Second
)

// RefusalWatcher is called at the leader while a member's port refuses connections. unreachable is the time
// since the member stopped responding. The function must return immediately.
type RefusalWatcher func(serverID string, unreachable time.Duration)

// WatchRefusals sets the store's RefusalWatcher.
func (s *Store) WatchRefusals(watch RefusalWatcher) { s.refusalWatcher.Store(&watch) }

// LeaderLosses returns a channel for one receiver. It gets a value when this member has lost its leader.
func (s *Store) LeaderLosses() <-chan struct{} { return s.leaderLost }

// reachability describes the present series of failed messages to a follower. It is zero after a response.
type reachability struct {
	failingSince  time.Time
	refusingSince time.Time // zero unless the latest message was refused
}

// record notes the result of a message, and reports whether the port has refused connections for refusalTime.
func (r *reachability) record(err error) (refusing bool) {
	if err == nil {
		*r = reachability{}
		return false
	}

	now := time.Now()
	if r.failingSince.IsZero() {
		r.failingSince = now
	}

	if !errors.Is(err, syscall.ECONNREFUSED) {
		r.refusingSince = time.Time{}
		return false
	}
	if r.refusingSince.IsZero() {
		r.refusingSince = now
	}
	return now.Sub(r.refusingSince) >= refusalTime
}

func (s *Store) reportRefusals(id raft.ServerID, failingSince time.Time) {
	if watch := s.refusalWatcher.Load(); watch != nil {
		(*watch)(string(id), time.Since(failingSince))
	}
}

// formerLeader remembers the leader that this member has lost last.
type formerLeader struct {
	current raft.ServerID // belongs to Store.observe
	lost    atomic.Pointer[lostLeader]
}

type lostLeader struct {
	id raft.ServerID
	at time.Time
}

// observe notes the present leader, which is "" if there is none. It reports whether a leader was lost.
func (f *formerLeader) observe(id raft.ServerID) (lost bool) {
	lost = id == "" && f.current != ""
	if lost {
		f.lost.Store(&lostLeader{id: f.current, at: time.Now()})
	}
	f.current = id
	return lost
}

// leaderFor returns the other member to which a client sends its proposals. ok is false if there is none.
func (s *Store) leaderFor(c *leaderClient) (_ Server, ok bool) {
	address, id := s.raft.LeaderWithID()

	lost := s.formerLeader.lost.Load()
	justLost := id == "" && lost != nil && time.Since(lost.at) < formerLeaderTime
	if justLost && c == &s.urgent {
		id = lost.id
		address = raft.ServerAddress(s.addressOf(id))
	}

	return Server{ID: string(id), Address: string(address), Voter: true}, address != "" && string(id) != s.o.ServerID
}
