package replica

import (
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// maxRound is the longest replication round of a follower that keeps up. A round ends when the
	// follower has acknowledged all entries that the leader had when the round began; see section
	// 4.2.1 of Ongaro's dissertation. Without new entries, heartbeats end the rounds.
	maxRound = time.Second
	// stallTimeout is how long a copy of the state may stand still before it is abandoned, and how
	// long the log is retained for a follower that has stopped catching up.
	stallTimeout = time.Minute
)

// Follower describes how the leader's log reaches another member.
type Follower struct {
	// Lag is how long the member has been missing entries; a fraction of a second if it keeps up.
	Lag time.Duration
	// KeptUp is for how long the member has acknowledged every entry within a second. It is 0 if the
	// member doesn't keep up.
	KeptUp time.Duration
	// Copy is nil unless the member needs a copy of the state.
	Copy *CopyProgress
}

// followers records the results of the leader's messages. It is safe for concurrent use.
type followers struct {
	mu  sync.Mutex
	all map[raft.ServerID]*follower
}

type follower struct {
	term   uint64
	match  uint64    // last entry that it is known to have, or will have after its copy
	stored uint64    // last entry that it has acknowledged; 0 from the start of a copy
	target uint64    // entry that ends the current round
	began  time.Time // start of the current round
	steady time.Time // start of the present series of short rounds; zero before the first round's end

	contacted time.Time     // when the latest message was sent that it has accepted in this term
	roundTrip time.Duration // of the latest heartbeat; 0 if that has failed
	reach     reachability

	// A follower is catching up from its first response in a term, and from the start of a copy, until
	// it completes a short round. Meanwhile the log is retained for it.
	catchingUp bool
	located    bool      // it has responded to more than heartbeats
	failing    time.Time // start of the present series of failed messages, or zero
	copy       *stateCopy
}

// get returns the record of a follower in term, or nil if a later term has begun. The caller holds
// mu. A copy outlasts its term, because raft doesn't interrupt it.
func (fs *followers) get(id raft.ServerID, term, lastIndex uint64) *follower {
	old := fs.all[id]
	switch {
	case old != nil && old.term == term:
		return old
	case old != nil && old.term > term:
		return nil
	case fs.all == nil:
		fs.all = make(map[raft.ServerID]*follower)
	}
	f := &follower{term: term, target: lastIndex, began: time.Now()}
	if old != nil && old.copy.active() {
		f.copy = old.copy
	}
	fs.all[id] = f
	return f
}

// contactedSince reports whether a follower has accepted a message of term that was sent after since.
func (fs *followers) contactedSince(id raft.ServerID, term uint64, since time.Time) bool {
	fs.mu.Lock()
	defer fs.mu.Unlock()

	f := fs.all[id]
	return f != nil && f.term == term && f.contacted.After(since)
}

// slowestAnswer returns the longest time that a follower took for its latest heartbeat of term.
func (fs *followers) slowestAnswer(term uint64) (slowest time.Duration) {
	fs.mu.Lock()
	defer fs.mu.Unlock()

	for _, f := range fs.all {
		if f.term == term {
			slowest = max(slowest, f.roundTrip)
		}
	}
	return slowest
}

// responded records a response to anything but a heartbeat.
func (f *follower) responded() {
	f.catchingUp, f.located = f.catchingUp || !f.located, true
}

func (f *follower) failed() {
	if f.failing.IsZero() {
		f.failing = time.Now()
	}
}

// acknowledged records that the follower has all entries up to index, while the log ends at lastIndex.
func (f *follower) acknowledged(index, lastIndex uint64) {
	f.stored = max(f.stored, index)
	if index > f.match || index >= f.target {
		f.match, f.failing = max(f.match, index), time.Time{}
		if !f.copy.active() {
			f.copy = nil
		}
	}
	if index < f.target {
		return
	}
	now := time.Now()
	if f.steady.IsZero() || now.Sub(f.began) > maxRound {
		f.steady = now
	} else {
		f.catchingUp = false
	}
	f.target, f.began = lastIndex, now
}

// needsLog reports whether the log must be retained from f.match on.
func (f *follower) needsLog() bool {
	return f.copy.active() || f.catchingUp && (f.failing.IsZero() || time.Since(f.failing) < stallTimeout)
}

// networkTransport is what raft's network transport implements.
type networkTransport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

// trackedTransport keeps Store.followers up to date, because raft doesn't expose that information.
type trackedTransport struct {
	networkTransport
	s *Store
}

// errCopying fails an append that would only wait at a member until it has received the state.
var errCopying = errors.New("storage: the Raft follower is busy receiving a snapshot")

// update calls change with the record of a follower, unless term is over.
func (t trackedTransport) update(id raft.ServerID, term uint64, change func(f *follower, lastIndex uint64)) {
	lastIndex, _ := t.s.logs.LastIndex()
	fs := &t.s.followers
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if f := fs.get(id, term, lastIndex); f != nil {
		change(f, lastIndex)
	}
}

// AppendEntries implements raft.Transport. It repeats a failed replication itself, because raft's
// pause between attempts grows to ten seconds, and goes on after the member has returned.
func (t trackedTransport) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	for {
		err := t.appendOnce(id, target, req, resp)
		pause := t.retryPause(req, resp, err)
		if pause == 0 {
			return err
		}

		select {
		case <-time.After(pause):
		case <-t.s.stop:
			return err
		}

		if !t.s.replicatesTo(id, target, req.Term) {
			return err
		}
		*resp = raft.AppendEntriesResponse{}
	}
}

// retryPause returns after how long an append is repeated, or 0 if raft gets its result.
func (t trackedTransport) retryPause(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, err error) time.Duration {
	isHeartbeat := req.PrevLogEntry == 0 && len(req.Entries) == 0
	notStored := !resp.Success && !resp.NoRetryBackoff && resp.Term == req.Term

	switch {
	case isHeartbeat:
		return 0
	case err != nil:
		return t.s.o.timeouts().heartbeat / 4
	case notStored: // its disk is full, and each attempt transfers the entries
		return t.s.o.timeouts().heartbeat
	}
	return 0
}

// replicatesTo reports whether this member still leads in term, and id is still a member at target.
func (s *Store) replicatesTo(id raft.ServerID, target raft.ServerAddress, term uint64) bool {
	leads := s.started.Load() && s.raft.State() == raft.Leader && s.raft.CurrentTerm() == term
	return leads && s.addressOf(id) == string(target)
}

// appendOnce sends req, and records the result.
func (t trackedTransport) appendOnce(
	id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	index := req.PrevLogEntry + uint64(len(req.Entries)) // 0 in heartbeats
	var copying bool
	t.update(id, req.Term, func(f *follower, _ uint64) { copying = f.copy.active() })
	if copying && index > 0 {
		return errCopying
	}

	sent := time.Now()
	err := t.networkTransport.AppendEntries(id, target, req, resp)
	t.update(id, req.Term, func(f *follower, lastIndex uint64) {
		if f.reach.record(err) {
			t.s.reportRefusals(id, f.reach.failingSince)
		}

		accepted := err == nil && resp.Success // only then does the follower restart its timer
		if accepted && sent.After(f.contacted) {
			f.contacted = sent
		}
		if index == 0 {
			f.roundTrip = pick(accepted, time.Since(sent), 0)
		}

		switch {
		case index == 0 && err == nil && !f.located: // it may be busy with a copy from the former leader
			f.catchingUp, f.failing = true, time.Time{}
		case index == 0 && accepted && f.stored >= f.target:
			f.acknowledged(f.stored, lastIndex)
		case index == 0:
		case err != nil:
			f.failed()
		case !resp.Success:
			f.responded()
			f.failed()
		default:
			f.responded()
			f.acknowledged(index, lastIndex)
		}
	})
	return err
}

// eachFollower calls visit for the other members if this one leads, and forgets former members.
func (s *Store) eachFollower(visit func(raft.ServerID, *follower)) {
	if !s.started.Load() || s.raft.State() != raft.Leader {
		return
	}
	term, servers := s.raft.CurrentTerm(), s.servers()
	s.followers.mu.Lock()
	defer s.followers.mu.Unlock()
	for id, f := range s.followers.all {
		if !slices.ContainsFunc(servers, func(server raft.Server) bool { return server.ID == id }) {
			f.copy.abort(errors.New("the member was removed from the cluster"))
			delete(s.followers.all, id)
		} else if f.term == term {
			visit(id, f)
		}
	}
}

// Followers describes the other members by server ID. It is empty unless this member is the leader.
func (s *Store) Followers() map[string]Follower {
	all := make(map[string]Follower)
	s.eachFollower(func(id raft.ServerID, f *follower) {
		one := Follower{Lag: time.Since(f.began), Copy: f.copy.progress()}
		if one.Lag <= maxRound && !f.steady.IsZero() {
			one.KeptUp = f.began.Sub(f.steady)
		}
		all[string(id)] = one
	})
	return all
}

// neededByFollowers returns the first entry that followers need in order to catch up, but not less
// than limit, before which the log is about to be truncated. It aborts copies that this makes useless.
func (s *Store) neededByFollowers(limit uint64) uint64 {
	needed := uint64(math.MaxUint64)
	s.eachFollower(func(_ raft.ServerID, f *follower) {
		if f.copy.active() && f.copy.index < limit {
			f.copy.abort(errors.New("snapshot transfer aborted: the leader is low on disk space"))
		} else if f.needsLog() {
			needed = min(needed, max(f.match, limit))
		}
	})
	return needed
}
