package limiter

import (
	"slices"
	"time"

	"github.com/nexixai/agentos/model/ratelimit"
)

// Ticket is a call's place in the queue, and then its permission. It must be ended with Done.
type Ticket struct {
	set      *Set
	caller   Caller
	direct   bool       // the call can't queue, and is no part of the estimate
	requeues bool       // it is direct only for this attempt
	wants    []*limiter // while it waits
	ready    chan struct{}

	limiter    *limiter // that has admitted it
	admitted   bool     // until Done
	generation int
	call       call
	sentAt     time.Time
	judging    time.Duration // how long Busy has waited
}

func (t *Ticket) open(l *limiter, now time.Time) {
	t.limiter = l
	t.admitted = true
	t.generation = l.generation
	t.sentAt = now

	l.tickets++
	l.usedAt = now
}

// Ready returns a channel that is closed when a call of Enqueue has been admitted or shed.
func (t *Ticket) Ready() <-chan struct{} { return t.ready }

// Admits reports whether the ticket, which may be nil, permits a call for one of the keys.
func (t *Ticket) Admits(keys ...Key) bool {
	if t == nil {
		return false
	}

	t.set.mu.Lock()
	defer t.set.mu.Unlock()

	return t.admitted && slices.Contains(keys, t.limiter.key)
}

// Send records that the admitted call is being sent now, and its final size.
func (t *Ticket) Send(size ratelimit.Size) {
	t.set.mu.Lock()
	defer t.set.mu.Unlock()

	t.caller.Size = size
	t.sentAt = time.Now()
	t.limiter.inFlight[t] = struct{}{}
}

// Fits reports whether the server has served a call that was at least as large as the admitted one.
func (t *Ticket) Fits() bool {
	t.set.mu.Lock()
	defer t.set.mu.Unlock()

	return t.limiter.hasServed(t.caller.Size)
}

// Advice is what a limiter tells the caller of Done.
type Advice struct {
	// Limited says that calls are queued, so that a refused one needs no backoff of its own.
	Limited bool
	// Recall says that calls were shed, and that the queue has room for them again.
	Recall bool
	// Awaited says that other calls are held back for this one, so that it must return on time.
	Awaited bool
}

// Done leaves the queue, or reports the result of an admitted call. It does nothing if t is nil or
// has ended.
func (t *Ticket) Done(r Result) Advice {
	if t == nil {
		return Advice{}
	}

	s := t.set
	s.mu.Lock()
	defer s.mu.Unlock()

	if t.wants != nil {
		s.remove(t)
	}
	if !t.admitted {
		return Advice{}
	}

	l := t.limiter
	now := time.Now()
	t.admitted = false
	l.tickets--
	delete(l.inFlight, t)

	if t.generation != l.generation { // the result is that of another account
		r = Result{Outcome: Failed}
	}

	paused := s.learn(l, now, t, r)
	if r.Outcome == Served {
		s.release(now, t.caller.ID) // it may have claimed the tokens of another model
	}
	s.dispatch(l, now)

	hasRoom := func() bool { return l.waiting == 0 || len(s.queue) <= s.bound()/2 }

	return Advice{
		Limited: l.mode != unlimited || paused || l.waiting > 0,
		Recall:  now.Sub(l.shedAt) < memory && hasRoom(),
		Awaited: t.caller.ID == l.hold.CallID && l.hold.until.After(now),
	}
}
