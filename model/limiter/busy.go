package limiter

import (
	"context"
	"time"
)

const (
	// takenAfter is how much longer than a refused call another must last to count as being served.
	takenAfter = 200 * time.Millisecond
	// slowFailure is longer than a limit takes to refuse a call.
	slowFailure = 2 * time.Second
	// busyMemory is how long a server counts as busy after it was last seen to serve a call.
	busyMemory = 5 * time.Second
	// busyPoll is how often a failed call looks at the others while it waits for their results.
	busyPoll = 20 * time.Millisecond
)

// traffic is what shows whether a server that says "overloaded" or "no credit" is serving other calls.
type traffic struct {
	servedAt    time.Time // when the latest served call ended
	busyAt      time.Time // when such a server was last seen to serve a call, by any node
	failingAt   time.Time // when it was last found to serve none
	announcedAt time.Time
}

// Busy reports whether the server that has failed t's call is serving other calls, so that the failure
// is a limit and not an outage. If the other calls have only just been sent, it waits until they have
// failed as well, or have lasted clearly longer than t's. It must be called before Done.
func (t *Ticket) Busy(ctx context.Context) bool {
	failedAt := time.Now()

	for {
		busy, decided := t.judge(failedAt)
		if decided {
			return busy
		}

		select {
		case <-ctx.Done():
			return false
		case <-time.After(busyPoll):
		}
	}
}

func (t *Ticket) judge(failedAt time.Time) (busy, decided bool) {
	s := t.set
	s.mu.Lock()
	defer s.mu.Unlock()

	l := t.limiter
	now := time.Now()
	delete(l.inFlight, t)
	t.judging = now.Sub(failedAt)

	took := failedAt.Sub(t.sentAt)
	if took > slowFailure {
		return false, true
	}

	patience := takenAfter + 2*took
	oldest := now.Add(-memory) // an older call may hang
	if l.servedAt.After(t.sentAt) || l.sentBetween(oldest, now.Add(-patience)) {
		s.confirmBusy(l, now)
	}
	if now.Sub(l.busyAt) < busyMemory {
		return true, true
	}

	// Other nodes may have all the slots. A run waits for their notice, but only once in an outage.
	awaitsNotice := s.o.Notify != nil && !t.direct && now.Sub(l.failingAt) > memory && t.judging < 2*patience
	if awaitsNotice || l.sentBetween(oldest, failedAt) {
		return false, false
	}

	l.failingAt = now

	return false, true
}

// sentBetween reports whether a call is in flight that was sent after from, and no later than to.
func (l *limiter) sentBetween(from, to time.Time) bool {
	for t := range l.inFlight {
		if t.sentAt.After(from) && !t.sentAt.After(to) {
			return true
		}
	}

	return false
}

// confirmBusy records that the server is serving a call of this node, and tells the other nodes.
func (s *Set) confirmBusy(l *limiter, now time.Time) {
	l.busyAt = now

	if now.Sub(l.announcedAt) >= time.Second {
		l.announcedAt = now
		s.notify(Notice{Key: l.key, Kind: serving})
	}
}

// stillBusy renews confirmBusy for as long as the server also refuses calls.
func (s *Set) stillBusy(l *limiter, now time.Time) {
	if l.mode != unlimited && now.Sub(l.busyAt) < memory {
		s.confirmBusy(l, now)
	}
}
