// Package limiter queues the calls to servers that refuse too many of them, and learns each server's
// limit from its refusals. Nothing is stored. DESIGN.md has the algorithm.
package limiter

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nexixai/agentos/model/ratelimit"
)

// MaxQueue bounds the waiting calls of a Set.
const MaxQueue = 4096

// Key names what has one limit: a backend and a model, or a peering and a tenant.
type Key struct {
	Server   string `json:"server"`
	Resource string `json:"resource"`
}

// Caller determines a call's place in the queue.
type Caller struct {
	Priority int // lower values go first
	TenantID string
	Party    string    // the parties of a tenant take turns
	Since    time.Time // within a party, the oldest goes first

	// ID is the same for all attempts of a call. A call without one never holds back others.
	ID string
	// Size decides which pauses apply to the call.
	Size ratelimit.Size
	// Sizes replaces Size for the keys that it has. It may be nil.
	Sizes map[Key]ratelimit.Size
	// Refusals is how many attempts of the call have failed.
	Refusals int
}

// at returns c with the size that it has at key.
func (c Caller) at(key Key) Caller {
	if size, ok := c.Sizes[key]; ok {
		c.Size = size
	}

	return c
}

// Options configures a Set.
type Options struct {
	// Workers returns how many callers can exist at a time. Waiting calls take at most half of the
	// workers that admitted calls leave. If it is nil, only MaxQueue applies.
	Workers func() int
	// Notify sends a notice to the other nodes. It must not block, and may be nil.
	Notify func(Notice)
}

// Set has a limiter for each key. It is safe for concurrent use.
type Set struct {
	o Options

	mu       sync.Mutex
	limiters map[Key]*limiter
	queue    []*Ticket
	active   int
	swept    time.Time
	heldTo   time.Time // no hold lasts longer
}

type limiter struct {
	estimate
	account
	exclusion
	key        Key
	generation int                  // how often the account has been forgotten
	tickets    int                  // that are admitted, direct ones included
	inFlight   map[*Ticket]struct{} // those of them that have been sent, and have not failed
	usedAt     time.Time

	waiting  int
	denied   bool  // the latest Try
	turns    ranks // the number of the latest admission from the queue
	turn     uint64
	spare    int       // how many slots may be announced as vacated
	asked    bool      // another node wants a slot
	raisedAt time.Time // when a notice last raised the rate
	shedAt   time.Time
	timer    *time.Timer
}

// New returns an empty Set.
func New(o Options) *Set { return &Set{o: o, limiters: map[Key]*limiter{}} }

// Try is TryFor for a call that has no size.
func (s *Set) Try(keys ...Key) *Ticket { return s.TryFor(Caller{}, keys...) }

// TryFor admits a call for the first of the keys that has room which no queued call can use, or returns nil.
func (s *Set) TryFor(c Caller, keys ...Key) *Ticket {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Now()
	s.sweep(now)

	for _, key := range keys {
		l := s.limiter(key)
		s.dispatch(l, now)

		wanted := l.denied // a call that went to its fallback is demand, like one that waits
		l.denied = l.due().After(now) || l.dueFor(now, &c).After(now)
		if !l.denied {
			t := &Ticket{set: s, caller: c}
			s.admit(l, now, t, wanted)

			return t
		}
	}

	return nil
}

// dueFor returns when the pauses and the hold let a call begin that can queue.
func (l *limiter) dueFor(now time.Time, c *Caller) time.Time {
	here := c.at(l.key)

	return later(l.pauses.due(&here), l.hold.due(now, &here))
}

// admit gives a call that is due its permission.
func (s *Set) admit(l *limiter, now time.Time, t *Ticket, waited bool) {
	t.caller = t.caller.at(l.key)
	t.open(l, now)
	s.passHold(l, now, &t.caller)

	if !t.direct {
		s.active++
		t.call = l.admit(now, waited)
		l.pauses.admit(now, &t.caller)
		s.takeTurn(l)
	}
}

// Enqueue queues a call for whichever of the keys has room first. If the queue is full, it sheds the
// call that would be admitted last, which may be this one.
func (s *Set) Enqueue(c Caller, keys ...Key) *Ticket {
	s.mu.Lock()
	defer s.mu.Unlock()
	t, now := &Ticket{set: s, caller: c, ready: make(chan struct{})}, time.Now()
	for _, key := range keys {
		l := s.limiter(key)
		l.waiting++
		t.wants = append(t.wants, l)
	}
	s.queue = append(s.queue, t)
	for _, l := range t.wants {
		s.dispatch(l, now)
	}
	for len(s.queue) > s.bound() {
		s.shed(now)
	}
	return t
}

// Status describes a limiter. At most one of its limits is set; 0 means none.
type Status struct {
	Key
	Concurrency, Waiting int
	Rate                 float64 // calls per second
}

// List returns the limiters that have a limit, or have paused calls lately.
func (s *Set) List() (list []Status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sweep(time.Now())
	for key, l := range s.limiters {
		status := Status{Key: key, Waiting: l.waiting}
		switch l.mode {
		case unlimited:
			if len(l.pauses) == 0 && l.waiting == 0 {
				continue
			}
		case byConcurrency:
			status.Concurrency = l.window
		case byRate:
			status.Rate = l.rate
		}
		list = append(list, status)
	}
	return list
}

// Forget discards what is known about a server, because it is now called with another account.
func (s *Set) Forget(server string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for key, l := range s.limiters {
		if key.Server != server {
			continue
		}

		l.generation++
		l.account = account{}
		l.exclusion = exclusion{renewal: l.renewal}
		l.estimate = estimate{active: l.active, calls: l.calls}
		s.dispatch(l, time.Now())
	}
}

func (s *Set) limiter(key Key) *limiter {
	if s.limiters[key] == nil {
		s.limiters[key] = &limiter{key: key, turns: ranks{}, inFlight: map[*Ticket]struct{}{}}
	}
	return s.limiters[key]
}

// sweep lifts the limits of servers that have stopped refusing, and deletes unused limiters.
func (s *Set) sweep(now time.Time) {
	if now.Sub(s.swept) < time.Second {
		return
	}
	s.swept = now
	maps.DeleteFunc(s.limiters, func(_ Key, l *limiter) bool {
		l.pauses.sweep(now)

		pauseEnd := l.pauses.end()
		unused := l.mode == byRate && now.Sub(later(l.due(), pauseEnd)) > horizon
		refusing := now.Sub(l.slowedUntil) < memory && !unused
		if l.waiting > 0 || refusing {
			return false
		}

		if l.active == 0 { // a long call in progress would fail with the next one
			l.soloCalls = 0
		}
		l.mode = unlimited
		clear(l.turns)

		return l.tickets == 0 && now.Sub(later(l.usedAt, pauseEnd)) > memory
	})
}

func (s *Set) bound() int {
	if s.o.Workers == nil {
		return MaxQueue
	}
	return min(max((s.o.Workers()-s.active)/2, 1), MaxQueue)
}

// dispatch admits the calls that l has room for, and sets a timer for the next one.
func (s *Set) dispatch(l *limiter, now time.Time) {
	for l.waiting > 0 {
		next, due := s.next(l, now)
		if next == nil {
			s.dispatchIn(l, due.Sub(now))
			return
		}

		if l.waiting >= minBatch {
			l.spare = max(l.window, 1)
		}
		l.turn++
		l.turns[next.caller.tenant()] = l.turn
		l.turns[next.caller.party()] = l.turn

		s.admit(l, now, next, true)
		s.remove(next)
	}
}

// next returns the first of the queued calls that may begin at l now, or else the time when one may.
func (s *Set) next(l *limiter, now time.Time) (first *Ticket, soonest time.Time) {
	if due := l.due(); due.After(now) {
		return nil, due
	}

	for _, t := range s.queue {
		if !slices.Contains(t.wants, l) {
			continue
		}
		if first != nil && compare(t, first, l.turns) >= 0 {
			continue
		}

		switch due := l.dueFor(now, &t.caller); {
		case !due.After(now):
			first = t
		case soonest.IsZero() || due.Before(soonest):
			soonest = due
		}
	}

	return first, soonest
}

func (s *Set) dispatchIn(l *limiter, wait time.Duration) {
	if l.timer != nil {
		l.timer.Reset(wait)
		return
	}

	l.timer = time.AfterFunc(wait, func() {
		s.mu.Lock()
		defer s.mu.Unlock()

		s.dispatch(l, time.Now())
	})
}

// shed removes a call from the longest queue: of the lowest priority, the newest of the party with
// the most calls, in the tenant with the most.
func (s *Set) shed(now time.Time) {
	calls := ranks{}
	for _, t := range s.queue {
		calls[t.caller.tenant()]++
		calls[t.caller.party()]++
	}
	last := slices.MaxFunc(s.queue, func(a, b *Ticket) int {
		return cmp.Or(cmp.Compare(a.wants[0].waiting, b.wants[0].waiting), compare(a, b, calls))
	})
	for _, l := range last.wants {
		l.shedAt = now
	}
	s.remove(last)
}

func (s *Set) remove(t *Ticket) {
	i := slices.Index(s.queue, t)
	s.queue = slices.Delete(s.queue, i, i+1)
	for _, l := range t.wants {
		if l.waiting--; l.waiting == 0 && l.timer != nil {
			l.timer.Stop()
		}
	}
	t.wants = nil
	close(t.ready)
}
