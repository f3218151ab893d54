package limiter

import "time"

const (
	minBatch    = 8                      // queued calls
	vacantAfter = 100 * time.Millisecond // enough for a run to ask for its next call
)

// Notice is a hint to the other nodes that use a key. If it is lost, they find out later by probing.
type Notice struct {
	Key
	Kind string `json:"kind"`
	// Claim is set if the kind is "claimed".
	Claim *Claim `json:"claim,omitempty"`
}

// The kinds of notices.
const (
	starved = "starved" // the sender has no slot
	yielded = "yielded" // it leaves a slot free for a starved node
	vacated = "vacated" // its batch has ended
	claimed = "claimed" // one of its calls needs the tokens that are being refilled
	serving = "serving" // the server takes its calls, although it says that it is overloaded or out of credit

	occupied = "occupied" // it has a call at a server where calls take turns
	released = "released" // that call has ended
)

func (s *Set) notify(n Notice) {
	if s.o.Notify != nil {
		s.o.Notify(n)
	}
}

// share tells the other nodes what the end of a call means for them.
func (s *Set) share(l *limiter, now time.Time, outcome Outcome) {
	switch {
	case s.o.Notify == nil:
	case outcome == Refused && l.mode == byConcurrency && l.active == 0:
		s.o.Notify(Notice{Key: l.key, Kind: starved})
	case outcome != Served:
	case l.asked && l.active > 0:
		l.asked, l.window, l.probeAt = false, l.active, now.Add(l.settling())
		s.o.Notify(Notice{Key: l.key, Kind: yielded})
	case l.waiting == 0 && l.spare > 0:
		calls := l.calls
		time.AfterFunc(vacantAfter, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			if l.calls == calls && l.waiting == 0 && l.spare > 0 {
				l.spare--
				s.o.Notify(Notice{Key: l.key, Kind: vacated})
			}
		})
	}
}

// Receive applies another node's notice.
func (s *Set) Receive(n Notice) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l, now := s.limiters[n.Key], time.Now()
	if l == nil {
		return
	}

	l.followTurns(now, n.Kind)

	switch {
	case n.Kind == claimed && n.Claim != nil:
		s.claim(l, now, *n.Claim, true)
	case n.Kind == serving:
		l.busyAt = now
	case n.Kind == starved && l.sentBetween(now.Add(-memory), now.Add(-2*slowFailure)):
		s.stillBusy(l, now)
	}

	if l.waiting == 0 {
		return
	}

	switch n.Kind {
	case occupied: // the sender leaves a gap between its calls only if it knows that others wait
		s.notify(Notice{Key: l.key, Kind: starved})
	case starved:
		l.asked = l.mode == byConcurrency && l.active > 1
	case yielded:
		l.asked, l.backoffTo, l.spare = false, now, max(l.spare, 1)
	case vacated:
		if l.probeAt, l.backoffTo, l.doubt = now, now, 0; now.Sub(l.raisedAt) > time.Second {
			l.rate, l.raisedAt = 1.4*l.rate, now
		}
	}
	s.dispatch(l, now)
}
