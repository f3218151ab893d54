// Package limiter queues the calls to servers that refuse too many of them, and learns each server's
// limit from its refusals. Nothing is stored. DESIGN.md has the algorithm.
package limiter

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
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
	Since    time.Time // within a tenant, the oldest goes first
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
}

type limiter struct {
	estimate
	key      Key
	waiting  int
	denied   bool              // the latest Try
	turns    map[string]uint64 // by tenant: the number of its latest admission from the queue
	turn     uint64
	spare    int       // how many slots may be announced as vacated
	asked    bool      // another node wants a slot
	raisedAt time.Time // when a notice last raised the rate
	shedAt   time.Time
	timer    *time.Timer
}

// New returns an empty Set.
func New(o Options) *Set { return &Set{o: o, limiters: map[Key]*limiter{}} }

// Ticket is a call's place in the queue, and then its permission. It must be ended with Done.
type Ticket struct {
	set    *Set
	caller Caller
	wants  []*limiter // while it waits
	ready  chan struct{}
	holds  *limiter // from its admission until Done
	call   call
}

// Try admits a call for the first of the keys that has room and no queue, or returns nil.
func (s *Set) Try(keys ...Key) *Ticket {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.sweep(now)
	for _, key := range keys {
		l := s.limiter(key)
		wanted := l.denied // a call that went to its fallback is demand, like one that waits
		if l.denied = l.waiting > 0 || l.due().After(now); !l.denied {
			s.active++
			return &Ticket{set: s, holds: l, call: l.admit(now, wanted)}
		}
	}
	return nil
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

// Ready returns a channel that is closed when a call of Enqueue has been admitted or shed.
func (t *Ticket) Ready() <-chan struct{} { return t.ready }

// Admits reports whether the ticket, which may be nil, permits a call for one of the keys.
func (t *Ticket) Admits(keys ...Key) bool {
	if t == nil {
		return false
	}
	t.set.mu.Lock()
	defer t.set.mu.Unlock()
	return t.holds != nil && slices.Contains(keys, t.holds.key)
}

// Advice is what a limiter tells the caller of Done.
type Advice struct {
	// Limited says that calls are queued, so that a refused one needs no backoff of its own.
	Limited bool
	// Recall says that calls were shed, and that the queue has room for them again.
	Recall bool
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
	l, now := t.holds, time.Now()
	if l == nil {
		return Advice{}
	}
	t.holds = nil
	s.active--
	l.finish(now, t.call, r)
	s.share(l, now, r.Outcome)
	s.dispatch(l, now)
	recall := now.Sub(l.shedAt) < memory && (l.waiting == 0 || len(s.queue) <= s.bound()/2)
	return Advice{Limited: l.mode != unlimited, Recall: recall}
}

// Status describes a limiter. At most one of its limits is set; 0 means none.
type Status struct {
	Key
	Concurrency, Waiting int
	Rate                 float64 // calls per second
}

// List returns the limiters that have a limit.
func (s *Set) List() (list []Status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sweep(time.Now())
	for key, l := range s.limiters {
		status := Status{Key: key, Waiting: l.waiting}
		switch l.mode {
		case unlimited:
			continue
		case byConcurrency:
			status.Concurrency = l.window
		case byRate:
			status.Rate = l.rate
		}
		list = append(list, status)
	}
	return list
}

func (s *Set) limiter(key Key) *limiter {
	if s.limiters[key] == nil {
		s.limiters[key] = &limiter{key: key, turns: map[string]uint64{}}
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
		unused := l.mode == byRate && now.Sub(l.due()) > horizon
		if l.waiting > 0 || now.Sub(l.pausedUntil) < memory && !unused {
			return false
		}
		l.mode = unlimited
		clear(l.turns)
		return l.active == 0 && now.Sub(l.countedAt) > memory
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
		if due := l.due(); due.After(now) {
			if l.timer != nil {
				l.timer.Stop()
			}
			l.timer = time.AfterFunc(due.Sub(now), func() {
				s.mu.Lock()
				defer s.mu.Unlock()
				s.dispatch(l, time.Now())
			})
			return
		}
		var next *Ticket
		for _, t := range s.queue {
			if slices.Contains(t.wants, l) && (next == nil || compare(t, next, l.turns) < 0) {
				next = t
			}
		}
		if l.waiting >= minBatch {
			l.spare = max(l.window, 1)
		}
		l.turn++
		s.active++
		l.turns[next.caller.TenantID], next.holds, next.call = l.turn, l, l.admit(now, true)
		s.remove(next)
	}
}

// compare orders calls by priority, then by their tenants' ranks, then by age.
func compare(x, y *Ticket, rank map[string]uint64) int {
	a, b := &x.caller, &y.caller
	order := cmp.Compare(a.Priority, b.Priority)
	if order == 0 && a.TenantID != b.TenantID {
		order = cmp.Compare(rank[a.TenantID], rank[b.TenantID])
	}
	return cmp.Or(order, a.Since.Compare(b.Since))
}

// shed removes a call from the longest queue: of the lowest priority, the newest of the tenant with
// the most calls.
func (s *Set) shed(now time.Time) {
	calls := map[string]uint64{}
	for _, t := range s.queue {
		calls[t.caller.TenantID]++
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
