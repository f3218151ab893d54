package limiter

import (
	"slices"
	"time"

	"github.com/nexixai/agentos/model/ratelimit"
)

// Paused returns how long the server has asked calls like c to wait, and the limit that is the reason.
// The result is at most maxPause; the limit's Wait has all that remains. Without a wait, the limit is
// that of the latest refusal.
func (s *Set) Paused(c Caller, key Key) (time.Duration, ratelimit.Limit) {
	s.mu.Lock()
	defer s.mu.Unlock()

	l := s.limiters[key]
	if l == nil {
		return 0, ratelimit.Limit{}
	}

	c = c.at(key)

	return l.paused(time.Now(), &c)
}

func (l *limiter) paused(now time.Time, c *Caller) (time.Duration, ratelimit.Limit) {
	until, limit := l.pauses.asked(c)
	if !until.After(now) {
		return 0, l.limit
	}

	wait := until.Sub(now)
	limit.Wait = wait + max(limit.Wait-maxPause, 0)

	return wait, limit
}

// Direct admits a call that can't queue, or returns how long it has to wait. Only a hold, or a wait that
// the server has asked for, stops such a call. A learned limit doesn't, because it is a guess.
func (s *Set) Direct(c Caller, key Key) (*Ticket, time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Now()
	s.sweep(now)
	l := s.limiter(key)
	c = c.at(key)

	until, _ := l.pauses.asked(&c)
	if due := later(until, l.hold.due(now, &c)); due.After(now) {
		return nil, due.Sub(now)
	}

	t := &Ticket{set: s, caller: c, direct: true}
	s.admit(l, now, t, false)

	return t, 0
}

// Repeat admits t's refused call with another size, in spite of the pause that its refusal has begun.
// It returns nil if another pause or a hold applies.
func (t *Ticket) Repeat(size ratelimit.Size) *Ticket {
	s := t.set
	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Now()
	l := s.limiter(t.limiter.key)
	others := slices.DeleteFunc(slices.Clone(l.pauses), func(p *pause) bool {
		return sameClass(p.tokens, p.limit.Count(t.caller.Size))
	})

	c := t.caller
	c.Size = size
	c.Sizes = nil

	until, _ := others.asked(&c)
	if later(until, l.hold.due(now, &c)).After(now) {
		return nil
	}

	again := &Ticket{set: s, caller: c, direct: true, requeues: t.requeues || !t.direct}
	s.admit(l, now, again, false)

	return again
}
