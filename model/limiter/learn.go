package limiter

import (
	"time"

	"github.com/nexixai/agentos/model/ratelimit"
)

// account is what calls have revealed about a key, beside the estimate.
type account struct {
	traffic
	pauses   pauses
	hold     hold
	limit    ratelimit.Limit // of the latest refusal
	largest  ratelimit.Size  // of the served calls
	latest   ratelimit.Size  // of the served calls
	shortage shortage
}

func (a *account) hasServed(size ratelimit.Size) bool {
	return size.Input <= a.largest.Input && size.Total() <= a.largest.Total()
}

// shortage is the smallest call that has been refused lately, perhaps for its size.
type shortage struct {
	tokens int64
	until  time.Time
}

func (s shortage) below(now time.Time, tokens int64) bool {
	return s.until.After(now) && s.tokens < tokens
}

// learn applies the result of t's call, and reports whether it has begun a pause. Pauses alone follow
// a limit on tokens: the estimate counts calls, and would slow down small ones because of large ones.
func (s *Set) learn(l *limiter, now time.Time, t *Ticket, r Result) (paused bool) {
	var onTokens bool

	switch r.Outcome {
	case Served:
		s.served(l, now, t)
	case Refused:
		onTokens = l.refusedBy(now, &t.caller, r)
	}

	paused = onTokens || r.RetryAfter > leastWait
	if paused {
		s.pause(l, now, t, r, onTokens)
	}

	if t.direct {
		return paused
	}
	if onTokens {
		r.Outcome = Failed
	}

	s.active--
	t.call.at = t.call.at.Add(t.judging)
	l.finish(now, t.call, r)
	s.share(l, now, r.Outcome)
	s.endTurn(l, now, r)

	return paused
}

func (s *Set) served(l *limiter, now time.Time, t *Ticket) {
	l.servedAt = now
	l.latest = t.caller.Size
	l.pauses.served(&t.caller)
	s.stillBusy(l, now)

	if !t.direct && l.limit.Unit == "" && t.caller.Size.Total() < l.shortage.tokens/8 {
		l.hasten(now) // the estimate may be the pace of much larger calls
	}
	if t.caller.Size.Total() > l.largest.Total() {
		l.largest = t.caller.Size
	}
}

// refusedBy records the limit of a refusal, and reports whether it is one on tokens.
func (l *limiter) refusedBy(now time.Time, c *Caller, r Result) (onTokens bool) {
	l.limit = r.Limit
	if !r.Limit.MayCountTokens() {
		return false
	}

	if tokens := r.Limit.Count(c.Size); !l.shortage.below(now, tokens) {
		l.shortage = shortage{tokens, now.Add(min(r.RetryAfter, maxClaimedWait) + horizon)}
	}

	// Without a unit, the size is the likely reason if a call keeps being refused while much smaller ones are served.
	servesSmaller := now.Sub(l.servedAt) < horizon && l.latest.Total() < c.Size.Total()/4
	singledOut := c.Refusals >= suspectAfter && servesSmaller

	return r.Limit.Unit == ratelimit.Tokens || singledOut || l.hold.belongsTo(now, c.ID)
}

// pause begins the pause that follows a refusal, and claims tokens for a call that was refused before.
func (s *Set) pause(l *limiter, now time.Time, t *Ticket, r Result, onTokens bool) {
	c := &t.caller
	p := newPause(now, t, r, l.waiting)
	previous := l.pauses.add(now, p)

	// A direct call doesn't count its attempts, and is only known to return if it was told when.
	returned := previous.callID == c.ID && !t.sentAt.Before(previous.until) && r.RetryAfter > leastWait
	again := c.Refusals > 0 || returned || l.hold.belongsTo(now, c.ID)
	if onTokens && again {
		s.claimFor(l, now, c, p)
	}
}
