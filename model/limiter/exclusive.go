package limiter

import (
	"math/rand/v2"
	"time"
)

const (
	// claimWindow is the longest random delay before a node takes its turn. It is much longer than a
	// notice takes, so that two nodes rarely begin together.
	claimWindow = time.Second
	// renewEvery is how often a node repeats that its call goes on.
	renewEvery = 5 * time.Second
	// turnLease is how long others wait for a node that has stopped saying so.
	turnLease = 3 * renewEvery
)

// exclusion makes calls take turns, on all nodes, at a server where one call too many also ends the
// calls in progress. A probe there would keep every long call from finishing.
type exclusion struct {
	soloCalls int         // how many more calls must be served one at a time
	turnAt    time.Time   // no call begins earlier
	contended bool        // other nodes call the server too
	renewal   *time.Timer // set while this node has the turn
}

// due returns when the next call may begin, unless another ends before.
func (l *limiter) due() time.Time {
	if l.soloCalls > 0 && l.active > 0 {
		return time.Now().Add(memory)
	}
	return later(l.estimate.due(), l.turnAt)
}

// takeTurn tells the other nodes that a call has been admitted, until endTurn.
func (s *Set) takeTurn(l *limiter) {
	if l.soloCalls == 0 || l.renewal != nil || s.o.Notify == nil {
		return
	}

	s.notify(Notice{Key: l.key, Kind: occupied})

	var renewal *time.Timer
	renewal = time.AfterFunc(renewEvery, func() {
		s.mu.Lock()
		defer s.mu.Unlock()

		if l.renewal == renewal {
			s.notify(Notice{Key: l.key, Kind: occupied})
			renewal.Reset(renewEvery)
		}
	})
	l.renewal = renewal
}

// endTurn applies the result of a call that could queue.
func (s *Set) endTurn(l *limiter, now time.Time, r Result) {
	collided := r.Outcome == Refused && r.Limit.Shared
	if collided {
		l.soloCalls = probeEvery
	} else if r.Outcome == Served {
		l.soloCalls = max(l.soloCalls-1, 0)
	}

	hadTurn := l.renewal != nil
	if hadTurn {
		l.renewal.Stop()
		l.renewal = nil
		s.notify(Notice{Key: l.key, Kind: released})
	}

	othersMayWait := hadTurn && l.contended
	if collided || othersMayWait {
		l.turnAt = later(l.turnAt, l.nextClaim(now))
	}
}

// nextClaim returns a random time for taking the turn. It follows the backoff, which is the same at all
// nodes whose calls have failed together.
func (l *limiter) nextClaim(now time.Time) time.Time {
	return later(now, l.backoffTo).Add(rand.N(claimWindow))
}

// followTurns applies what another node's notice says about the turns.
func (l *limiter) followTurns(now time.Time, kind string) {
	switch kind {
	case starved:
		l.contended = true
	case occupied:
		l.contended = true
		l.turnAt = now.Add(turnLease + rand.N(claimWindow))
	case released:
		l.turnAt = l.nextClaim(now)
	}
}
