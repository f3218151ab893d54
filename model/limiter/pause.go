package limiter

import (
	"math/bits"
	"slices"
	"time"

	"github.com/nexixai/agentos/model/ratelimit"
)

const (
	// leastWait is the least that Retry-After can say, so a wait of that length says nothing about other calls.
	leastWait = time.Second
	// shortWait is the shortest wait of queued calls at a token limit.
	shortWait = 400 * time.Millisecond
	// maxPause keeps a wrong header from disabling a model for good.
	maxPause = 10 * time.Minute
	// maxGuessedWait bounds the wait of queued calls at a token limit whose refusals name no time.
	maxGuessedWait = 4 * time.Second

	// suspectAfter is after how many refusals a call may itself be their cause.
	suspectAfter = 2

	// A step is about twice the time in which the server refuses a call.
	minStep = 50 * time.Millisecond
	maxStep = 500 * time.Millisecond
	// rampCalls is how many calls after a pause add one call per step.
	rampCalls = 3
)

// pause holds back the calls that are at least half as large as a refused one. When it ends, queued
// calls resume one by one and ever faster, so that few are under way when the limit is hit again.
type pause struct {
	limit  ratelimit.Limit
	tokens int64     // of the refused call; 0 holds back all calls
	callID string    // of the refused call
	until  time.Time // the end of the wait that the server has asked for

	// These fields apply only to calls that can queue.
	next    time.Time
	step    time.Duration
	first   bool // the refused call resumes one step before the others
	resumed int  // calls since the pause
	guessed bool // the server has named no wait, and may return tokens when a call ends
	freed   int  // calls that have ended since, and may be replaced
}

func (p *pause) covers(c *Caller) bool { return p.limit.Count(c.Size) >= p.tokens/2 }

func (p *pause) due(c *Caller) time.Time {
	switch {
	case p.freed > 0:
		return p.until
	case p.first && p.resumed == 0 && c.ID == p.callID:
		return later(p.until, p.next.Add(-p.step))
	}

	return p.next
}

// pauses has at most one pause for each power of two of the refused size. It has no clock and no lock.
type pauses []*pause

func sameClass(a, b int64) bool { return bits.Len64(uint64(a)) == bits.Len64(uint64(b)) }

// add records a pause, and returns the previous one for about that size, which may be zero.
func (ps *pauses) add(now time.Time, p *pause) (previous pause) {
	i := slices.IndexFunc(*ps, func(old *pause) bool { return sameClass(old.tokens, p.tokens) })
	if i < 0 {
		*ps = append(*ps, p)
		return previous
	}

	previous = *(*ps)[i]
	if !previous.until.After(later(now, p.until)) { // a call that was in flight doesn't shorten a wait
		p.next = later(p.next, previous.next)
		(*ps)[i] = p
	}

	return previous
}

// asked returns the end of the longest wait that the server has asked of calls like c, and its limit.
func (ps pauses) asked(c *Caller) (until time.Time, limit ratelimit.Limit) {
	for _, p := range ps {
		if p.covers(c) && p.until.After(until) {
			until = p.until
			limit = p.limit
		}
	}

	return until, limit
}

// due returns when a call that can queue may begin.
func (ps pauses) due(c *Caller) (due time.Time) {
	for _, p := range ps {
		if p.covers(c) {
			due = later(due, p.due(c))
		}
	}

	return due
}

// admit counts a call that is due.
func (ps pauses) admit(now time.Time, c *Caller) {
	for _, p := range ps {
		switch {
		case !p.covers(c):
		case p.freed > 0:
			p.freed--
		default:
			spacing := p.step * rampCalls / time.Duration(rampCalls+p.resumed)
			p.next = later(p.next, now.Add(-timerLag)).Add(spacing)
			p.resumed++
		}
	}
}

// served lets another call replace c where the server may have reserved tokens until c's end.
func (ps pauses) served(c *Caller) {
	for _, p := range ps {
		if p.guessed && p.resumed == 0 && p.covers(c) {
			p.freed++
		}
	}
}

// end returns when the last wait ends that the server has asked for, or else the time of the last refusal.
func (ps pauses) end() (end time.Time) {
	for _, p := range ps {
		end = later(end, p.until)
	}

	return end
}

func (ps *pauses) sweep(now time.Time) {
	*ps = slices.DeleteFunc(*ps, func(p *pause) bool { return now.Sub(p.until) > memory })
}

// newPause returns the pause that follows the refusal of t's call.
func newPause(now time.Time, t *Ticket, r Result, queued int) *pause {
	p := &pause{
		limit:   r.Limit,
		callID:  t.caller.ID,
		until:   now,
		step:    min(minStep+2*now.Sub(t.sentAt), maxStep),
		first:   t.caller.Refusals < suspectAfter,
		guessed: r.RetryAfter <= 0,
	}
	if r.Outcome == Refused && r.Limit.MayCountTokens() {
		p.tokens = r.Limit.Count(t.caller.Size)
	}

	shortest := shortWait
	if queued >= minBatch { // the server saves up tokens meanwhile, so that fewer calls are refused
		shortest = leastWait
	}

	wait := min(max(r.RetryAfter, shortest), maxPause)
	if wait > leastWait {
		p.until = now.Add(wait)
	}
	if p.guessed {
		wait = min(max(wait, time.Duration(t.caller.Refusals)*shortWait/2), maxGuessedWait)
	}

	p.next = now.Add(wait + p.step)
	if t.direct && !t.requeues { // or a stream of direct calls would keep the queue waiting for ever
		p.next = p.until
	}

	return p
}
