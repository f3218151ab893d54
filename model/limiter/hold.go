package limiter

import (
	"time"

	"github.com/nexixai/agentos/model/ratelimit"
)

const (
	// maxClaimedWait is the longest wait for which a call holds back others. A limit per minute never needs more.
	maxClaimedWait = 65 * time.Second
	// maxHold ends the hold of a call that doesn't fit although the limit has been refilled twice.
	maxHold = 2 * time.Minute
	// holdGrace is how long a hold waits for its call to return.
	holdGrace = 2 * time.Second

	// During a hold, other calls get a share of its tokens at once, and all of them in tricklePeriod.
	// A limit that the call fits into refills at least eight times as fast.
	trickleShare  = 1.0 / 16
	tricklePeriod = 8 * time.Minute
)

// Claim asks to leave tokens for a call that has been refused repeatedly.
type Claim struct {
	CallID    string `json:"call_id"`
	Priority  int    `json:"priority"`
	Tokens    int64  `json:"tokens"`
	InputOnly bool   `json:"input_only,omitempty"`
	// Fits says that the call is known to be within the whole limit.
	Fits bool `json:"fits,omitempty"`
	// WaitMS is how long the claim lasts unless it is renewed.
	WaitMS int64 `json:"wait_ms"`
}

// hold is the claim that is in force. Without it, smaller calls would take each token as it is refilled.
type hold struct {
	Claim
	began, until time.Time
	spent        int64 // by the calls that have passed
}

// charge returns how many of c's tokens count against the hold, or 0 if it doesn't apply to c.
func (h *hold) charge(now time.Time, c *Caller) int64 {
	if !h.until.After(now) || c.ID == h.CallID || c.Priority < h.Priority {
		return 0
	}

	// A call that may never fit must not stop short calls because of their output limits.
	tokens := ratelimit.Limit{InputOnly: h.InputOnly || !h.Fits}.Count(c.Size)
	if tokens/2 > h.Tokens { // it can't fit first
		return 0
	}

	return tokens
}

// due returns when the hold lets c pass.
func (h *hold) due(now time.Time, c *Caller) time.Time {
	tokens := h.charge(now, c)
	if tokens == 0 {
		return time.Time{}
	}

	share := float64(h.spent+tokens)/float64(h.Tokens) - trickleShare
	wait := time.Duration(min(share, 1) * float64(tricklePeriod))

	return h.began.Add(min(wait, h.until.Sub(h.began)))
}

// belongsTo reports whether the call may renew the hold.
func (h *hold) belongsTo(now time.Time, callID string) bool {
	return callID == h.CallID && now.Before(h.until.Add(holdGrace))
}

// yields reports whether another call's claim replaces the hold. A hold is followed by as much time
// without one, so that large calls don't starve small ones in turn. For a remote claim, its sender
// has seen to that.
func (h *hold) yields(now time.Time, c Claim, remote bool) bool {
	free := h.until
	if !remote {
		free = free.Add(h.until.Sub(h.began))
	}

	muchLarger := c.Tokens/2 > h.Tokens // or the claims of small calls would starve it

	return !free.After(now) || muchLarger
}

// claim starts or renews a hold, and reports whether the claim has its turn.
func (s *Set) claim(l *limiter, now time.Time, c Claim, remote bool) bool {
	h := &l.hold
	if !h.belongsTo(now, c.CallID) {
		hadItsTurn := !c.Fits && c.CallID == h.CallID
		if c.Tokens <= 0 || c.WaitMS <= 0 || hadItsTurn || !h.yields(now, c, remote) {
			return false
		}
		if !c.Fits && !l.shortage.below(now, c.Tokens/2) { // nothing shows that this node's calls are in its way
			return true
		}

		*h = hold{Claim: c, began: now}
	}

	longest := maxHold
	if !h.Fits {
		longest = maxClaimedWait
	}

	wait := time.Duration(c.WaitMS) * time.Millisecond
	h.until = h.began.Add(min(now.Sub(h.began)+wait, longest))
	s.heldTo = later(s.heldTo, h.until)

	return !h.until.Before(now)
}

// claimFor makes all nodes leave tokens for c until it returns after the pause p.
func (s *Set) claimFor(l *limiter, now time.Time, c *Caller, p *pause) {
	wait := l.pauses.due(c).Sub(now)
	if c.ID == "" || p.limit.Daily || wait > maxClaimedWait {
		return
	}

	s.announceClaim(l, now, Claim{
		CallID:    c.ID,
		Priority:  c.Priority,
		Tokens:    p.tokens,
		InputOnly: p.limit.InputOnly,
		Fits:      p.limit.Tokens >= p.tokens || l.hasServed(c.Size),
		WaitMS:    (wait + holdGrace).Milliseconds(),
	})
}

func (s *Set) announceClaim(l *limiter, now time.Time, c Claim) {
	if s.claim(l, now, c, false) {
		s.notify(Notice{Key: l.key, Kind: claimed, Claim: &c})
	}
}

// passHold counts an admitted call. The hold of that call ends as soon as a refusal would have arrived.
func (s *Set) passHold(l *limiter, now time.Time, c *Caller) {
	h := &l.hold
	h.spent += h.charge(now, c)

	if c.ID == h.CallID && h.until.After(now.Add(maxStep)) {
		last := h.Claim
		last.WaitMS = maxStep.Milliseconds()
		s.announceClaim(l, now, last)
	}
}

// Holds reports whether a call is holding back others.
func (s *Set) Holds(callID string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Now()
	if !s.heldTo.After(now) {
		return false
	}

	for _, l := range s.limiters {
		if l.hold.CallID == callID && l.hold.until.After(now) {
			return true
		}
	}
	return false
}

// Release ends the holds of a call that isn't going to return.
func (s *Set) Release(callID string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.release(time.Now(), callID)
}

func (s *Set) release(now time.Time, callID string) {
	if !s.heldTo.After(now) {
		return
	}

	for _, l := range s.limiters {
		if l.hold.CallID == callID && l.hold.until.After(now) {
			s.announceClaim(l, now, Claim{CallID: callID})
			s.dispatch(l, now)
		}
	}
}
