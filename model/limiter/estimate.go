package limiter

import (
	"math"
	"time"
)

type mode uint8

const (
	unlimited mode = iota
	byConcurrency
	byRate
)

const (
	memory   = time.Minute           // how long a limit outlasts the last refusal
	horizon  = 5 * time.Second       // time constant of the counts of recent calls
	timerLag = 15 * time.Millisecond // how late a timer may fire without lowering a rate

	tolerated = 0.25 // share of unexplained refusals that sets no limit

	probeEvery     = 16 // served calls between two probes of a concurrency limit, at most
	firstProbeWait = 500 * time.Millisecond
	idleProbeWait  = 3 * time.Second
	maxProbeWait   = 25 * time.Second
	quickRetries   = 4 // of a node without a slot, before it backs off
	quickRetry     = 200 * time.Millisecond
	maxBackoff     = 8 * time.Second

	minRate    = 0.05
	trialCalls = 20

	// These shares of the rate, like the other factors in this file, were fitted in the simulation.
	increase    = 0.0024 // for a call, before acceleration
	maxIncrease = 0.07
	boost       = 0.35  // for a response whose headers show room
	decrease    = 0.073 // for a refusal

	usualShare = 0.062 // of refusals; more make each of them weigh more
	smoothing  = 0.014
)

// estimate is what is known of one server's limit on calls. It has no clock and no lock.
type estimate struct {
	mode        mode
	active      int
	calls       int       // admitted so far
	began, cut  int       // calls when the mode was chosen, and at the latest decrease
	refusedCall int       // the latest call that was refused
	streak      int       // consecutive refusals
	slowedUntil time.Time // no earlier than the latest refusal

	// These counts decay with horizon. span is the time that they cover, in seconds.
	sent, refused, span float64
	countedAt           time.Time
	noise               float64 // share of refusals that slowing down has not prevented

	window        int
	served, grown int // since the latest refusal: served calls, and slots added
	probeAt       time.Time
	backoffTo     time.Time // applies while the node has no slot
	probeWait     time.Duration
	verdict       time.Duration // how long recent refusals have taken at most
	took          time.Duration // of the latest served call
	freedAt       time.Time
	doubt         float64 // evidence that the limit is not on concurrency

	rate         float64
	next         time.Time
	ample        int     // consecutive responses whose headers show an unused limit
	explained    int     // calls at the latest refusal whose headers showed an exhausted limit
	peak         float64 // the highest rate since the latest trial
	trial        trial
	usual, share float64 // moving averages of the rate, and of the share of refusals
}

// trial is a short burst that tells a limit, which refuses most of it, from sporadic refusals.
type trial struct {
	open          bool
	sent, refused int
}

// call is one admitted call.
type call struct {
	number   int
	at       time.Time
	replaces bool // it took the slot of a call that had just been served
}

// due returns when the next call may begin, unless another ends before.
func (e *estimate) due() time.Time {
	switch {
	case e.mode == unlimited:
		return time.Time{}
	case e.mode == byRate:
		return later(e.slowedUntil, e.next)
	case e.active == 0:
		return later(e.slowedUntil, e.backoffTo)
	case e.active >= e.window:
		return later(e.slowedUntil, e.probeAt)
	}
	return e.slowedUntil
}

// admit counts a call that is due. Only calls that had to wait raise a limit.
func (e *estimate) admit(now time.Time, waited bool) call {
	e.decay(now)
	e.calls++
	c := call{number: e.calls, at: now}
	switch {
	case e.mode == byRate && e.trial.open:
		e.advanceTrial(now)
	case e.mode == byRate:
		if waited {
			e.accelerate()
		}
		e.next = later(e.next, now.Add(-timerLag)).Add(e.interval())
	case e.mode == byConcurrency && e.active >= e.window:
		step := 1 + e.grown/4
		e.window, e.grown, e.probeAt = e.active+step, e.grown+step, now.Add(e.settling())
		if e.grown == 1 { // most probes fail, and a late refusal must not cause more of them
			e.probeAt = e.probeAt.Add(quickRetry)
		}
	default:
		c.replaces = now.Equal(e.freedAt)
	}
	e.active++
	e.sent++
	return c
}

func (e *estimate) finish(now time.Time, c call, r Result) {
	e.active--
	switch {
	case r.Outcome == Refused:
		e.refuse(now, c, r)
	case r.Outcome == Unsent:
		if e.sent = max(e.sent-1, 0); c.number == e.calls {
			e.next = now
		}
	case r.Outcome == Served && e.mode == byConcurrency:
		e.took = now.Sub(c.at)
		e.freedAt, e.doubt = now, e.doubt*(1-0.07*min(e.took.Seconds()+0.2, 1))
		if e.served++; e.served == probeEvery {
			e.probeAt = now.Add(min(e.took/2, quickRetry)) // not while other nodes refill their slots
		}
	case r.Outcome == Served && e.mode == byRate:
		if a := allowanceOf(r.Header, now); !a.known || a.left < 1.0/3 || c.number <= e.cut {
			e.ample = 0
		} else if e.ample++; e.ample > 2 && e.next.After(now) {
			e.raise(boost)
		}
	}
}

func (e *estimate) refuse(now time.Time, c call, r Result) {
	e.decay(now)
	e.refused++
	e.verdict = max(e.verdict*3/4, min(now.Sub(c.at), 2*time.Second))
	a := allowanceOf(r.Header, now)
	exhausted := a.left < 0.1
	e.delay(now, 0)
	if exhausted {
		e.explained = e.calls
	}
	switch {
	case exhausted && e.mode != byRate:
		e.begin(byRate)
	case r.Concurrent && e.mode != byConcurrency,
		e.mode == unlimited && e.refused > 1.2*math.Sqrt(e.sent)+(tolerated+e.noise)*e.sent,
		e.mode == byRate && e.active > 1 && e.streak == 1 && e.calls-max(e.began, e.explained) > 300+20*e.active: // it may have been wrong
		e.begin(byConcurrency)
	}
	if c.number > e.refusedCall+1 || c.number <= e.began {
		e.streak = 0
	}
	fresh := c.number > e.cut // otherwise it was sent before the latest decrease
	if e.refusedCall = max(e.refusedCall, c.number); fresh {
		e.cut = e.calls
		e.streak++
	}
	if e.mode == byConcurrency {
		e.shrink(now, c, fresh, r.Concurrent)
	}
	switch {
	case e.mode != byRate:
	case c.number <= e.began:
		if e.rate = max((e.sent-e.refused)/max(e.span, 1), 2.4); a.rate > 0 {
			e.rate = max(min(e.rate, a.rate), minRate)
		}
		e.usual, e.share = min(e.rate, 5.5), usualShare/2
		e.peak, e.next = e.rate, now.Add(e.interval())
	case e.trial.open:
		e.trial.refused++
		e.trial.open = 2*e.trial.refused < e.trial.sent+2
	case fresh:
		if a.reset > 0 && a.reset < 3*e.interval() && a.reset < time.Second*3/4 {
			e.next = now.Add(a.reset)
		}
		e.slow(now, exhausted || r.RetryAfter > leastWait)
	}
}

func (e *estimate) begin(m mode) {
	e.trial = trial{}
	e.mode, e.began, e.cut, e.doubt, e.grown, e.probeWait = m, e.calls, e.calls, 0, 0, firstProbeWait
}

// shrink lowers the concurrency to what the server has taken, or changes to a rate.
func (e *estimate) shrink(now time.Time, c call, fresh, certain bool) {
	switch {
	case e.grown > 2:
		e.probeWait = firstProbeWait
	case e.active == 0: // it may be an outage, which says nothing about the window
		e.probeWait = min(4*e.probeWait, idleProbeWait)
	case certain:
		e.probeWait = maxProbeWait
	case fresh:
		e.probeWait = min(4*e.probeWait, maxProbeWait)
	}
	// A concurrency limit doesn't refuse a call that replaces another, and doesn't keep growing.
	if fresh && !certain && (c.replaces || e.grown > 2) {
		e.doubt++
	} else if fresh && !certain && e.streak == 1 && e.served < 4 {
		e.doubt += 0.25
	}
	e.window, e.served, e.grown, e.probeAt = max(e.active, 1), 0, 0, now.Add(e.probeWait)
	if e.doubt > e.maxDoubt() {
		e.begin(byRate)
	} else if e.active == 0 {
		e.backoffTo = now.Add(backoff(quickRetry, e.streak-quickRetries))
	}
}

// maxDoubt returns the evidence that it takes to change to a rate. A node that refills its slots slowly
// loses some to other nodes, which looks the same. Short calls need pacing in either case.
func (e *estimate) maxDoubt() float64 {
	const least = 2.25
	if e.took < time.Second/2 {
		return least
	}
	return least + min(40*e.verdict.Seconds()/e.took.Seconds(), 6)
}

// accelerate raises the rate for one call, by more the longer nothing has been refused. At a low
// rate, few calls are a long time.
func (e *estimate) accelerate() {
	calm := float64(e.calls-e.refusedCall) / 24 * min(max(9/e.rate, 1), 6)
	e.usual += smoothing * (e.rate - e.usual)
	e.share -= smoothing * e.share
	e.raise(min(increase*(0.7+calm*calm), maxIncrease))
}

// hasten tries a higher limit at once.
func (e *estimate) hasten(now time.Time) {
	e.probeAt = now

	if e.mode == byRate && e.next.After(now) {
		e.raise(boost)
	}
}

// slow lowers the rate, and begins a trial if that doesn't seem to help.
func (e *estimate) slow(now time.Time, explained bool) {
	e.share += smoothing
	if e.streak <= 12 { // more mean that a window is used up, which says little about its size
		// A node that is below its usual rate yields less, so that other nodes don't crowd it out.
		weight := min(max(e.rate/e.usual, 0.25), 4) * max(e.share/usualShare, 1)
		e.rate = max(e.rate*math.Pow(1-decrease, weight), minRate)
	}
	if e.streak > 1 {
		e.delay(now, backoff(max(e.interval(), quickRetry/2), e.streak-1))
	}
	if e.rate < e.peak/2 && e.streak == 1 && !explained {
		e.trial, e.peak, e.next = trial{open: true}, e.rate, now
	}
}

// advanceTrial counts a call of the trial. A trial that refusals have not ended lifts the limit.
func (e *estimate) advanceTrial(now time.Time) {
	switch e.trial.sent++; {
	case e.trial.sent < trialCalls:
		e.next = now.Add(e.interval() / trialCalls)
	case e.trial.sent == trialCalls:
		e.next = now.Add(e.settling())
	default:
		e.mode, e.noise, e.sent, e.refused = unlimited, tolerated, trialCalls, 0
	}
}

// settling returns the time after which a call that was not refused counts as taken.
func (e *estimate) settling() time.Duration { return 2*e.verdict + 50*time.Millisecond }

// raise increases the rate by a share, but by at most half in a second.
func (e *estimate) raise(share float64) {
	e.rate += min(e.rate*share, 0.5)
	e.peak = max(e.peak, e.rate)
}

func (e *estimate) decay(now time.Time) {
	keep := math.Exp(-float64(now.Sub(e.countedAt)) / float64(horizon))
	e.sent, e.refused, e.countedAt = e.sent*keep, e.refused*keep, now
	if e.span = e.span*keep + (1-keep)*horizon.Seconds(); e.sent < 0.5 {
		e.span = 0
	}
}

func (e *estimate) interval() time.Duration { return time.Duration(float64(time.Second) / e.rate) }

func (e *estimate) delay(now time.Time, d time.Duration) {
	e.slowedUntil = later(e.slowedUntil, now.Add(d))
}

func backoff(d time.Duration, doublings int) time.Duration {
	return min(d<<min(max(doublings, 0), 20), maxBackoff)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
