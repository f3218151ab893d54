package clock

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/retry"
)

const (
	// smallStep is the largest change of the wall clock that is not treated as a step.
	smallStep = time.Second
	// slowestAnswer is the longest request whose answer counts as a reading.
	slowestAnswer = Limit / 2
	// postponement is how long a single voter deletes nothing by age after its clock has leapt by more than a day.
	postponement = time.Hour
)

// Moment is a reading of the wall clock, and of a monotonic clock, which never steps.
type Moment struct {
	Wall      time.Time
	Monotonic time.Duration
}

// stepSince returns how far the wall clock has stepped forward since an earlier moment.
func (m Moment) stepSince(earlier Moment) time.Duration {
	return m.Wall.Sub(earlier.Wall) - (m.Monotonic - earlier.Monotonic)
}

// reading is how far another member's clock was ahead of this member's at a moment.
type reading struct {
	ahead time.Duration
	at    Moment
}

// Options configures a Guard.
type Options struct {
	// ServerID identifies this member.
	ServerID string
	// LastStored is the time of the latest write before this start, or zero.
	LastStored time.Time
	// SaveLeap stores the last time before a leap of the clock, so that a restart doesn't end the
	// postponement: LastStored has to be that time until SaveLeap gets the zero time. Optional.
	SaveLeap func(before time.Time)
	// Now reads the clocks; nil means the machine's.
	Now    func() Moment
	Logger *zap.Logger
}

// Guard keeps the verdict on this member's clock. Each use looks for a step of the clock first, so
// no caller acts on a verdict from before the step. A Guard is safe for concurrent use. A nil Guard
// trusts the clock.
type Guard struct {
	o    Options
	wake chan struct{} // capacity 1: Watch has work

	mu       sync.Mutex
	voters   []string
	readings map[string]reading // by server id
	verdict  Verdict
	decided  chan struct{} // closed when the verdict is not Unchecked
	last     Moment        // of the latest use
	steps    uint64        // that have put the clock in question

	asked     bool   // a round of requests has begun and ended since the latest step
	askedTerm uint64 // the raft term at the beginning of that round
	wantRound bool

	leapFrom   time.Time     // the last time before a leap; zero unless its postponement lasts
	leapEnds   time.Duration // the monotonic time at which the postponement ends
	leapLogged bool
	leapSaved  bool
}

// New returns a Guard whose verdict is Unchecked until Watch runs.
func New(o Options) *Guard {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	if o.SaveLeap == nil {
		o.SaveLeap = func(time.Time) {}
	}
	if o.Now == nil {
		began := time.Now()
		o.Now = func() Moment {
			now := time.Now()
			return Moment{Wall: now.Round(0), Monotonic: now.Sub(began)}
		}
	}

	g := &Guard{
		o: o, wake: make(chan struct{}, 1), readings: make(map[string]reading), decided: make(chan struct{}),
		last: o.Now(), wantRound: true, leapSaved: true, // an earlier process may have saved one
	}
	if !o.LastStored.IsZero() {
		g.noteLeap(o.LastStored)
	}
	return g
}

// Now reads the clocks, for a later call of Record.
func (g *Guard) Now() Moment {
	if g == nil {
		return Moment{}
	}
	return g.o.Now()
}

// Record notes the time with which a member has answered a request that was sent at the given moment.
func (g *Guard) Record(serverID string, theirs time.Time, sent Moment) {
	if g == nil || theirs.IsZero() {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()

	now := g.observe()
	took := now.Monotonic - sent.Monotonic
	if took > slowestAnswer || now.stepSince(sent).Abs() > smallStep {
		return
	}

	g.readings[serverID] = reading{ahead: theirs.Sub(now.Wall.Add(-took / 2)), at: now}
	g.review()
}

// Hear notes the time in a member's request. That time is no reading, because the request's delay is
// unknown. If the time is a surprise, the Guard asks the voters again.
func (g *Guard) Hear(serverID string, theirs time.Time) {
	if g == nil || theirs.IsZero() {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()

	now := g.observe()
	r, known := g.readings[serverID]
	expected := now.Wall.Add(r.ahead - now.stepSince(r.at))
	if !known || theirs.Sub(expected).Abs() > slowestAnswer {
		g.requestRound()
	}
}

// Verdict returns the current verdict without waiting.
func (g *Guard) Verdict() Verdict {
	if g == nil {
		return Verdict{State: Agreed}
	}
	g.mu.Lock()
	defer g.mu.Unlock()

	g.observe()
	return g.verdict
}

// Await returns the verdict once it is not Unchecked, which takes at most one round of requests, or when ctx ends.
func (g *Guard) Await(ctx context.Context) Verdict {
	if g == nil {
		return Verdict{State: Agreed}
	}

	for {
		g.mu.Lock()
		g.observe()
		verdict := g.verdict
		decided := g.decided
		g.mu.Unlock()

		if verdict.State != Unchecked || ctx.Err() != nil {
			return verdict
		}
		select {
		case <-decided:
		case <-ctx.Done():
		}
	}
}

// Time returns the time by this member's clock, or by the majority's if this member's is wrong. After
// a step, it waits briefly for the verdict.
func (g *Guard) Time() (now time.Time, wrong bool) {
	now = time.Now()
	verdict := g.Verdict()
	if verdict.State == Agreed || verdict.State == Undecided {
		return now, false
	}

	ctx, cancel := context.WithTimeout(context.Background(), slowestAnswer)
	defer cancel()

	verdict = g.Await(ctx)
	return time.Now().Add(-verdict.Ahead), verdict.Contradicted()
}

var (
	errUnchecked    = errors.New("clock: the voters' clocks are being read")
	errContradicted = errors.New("clock: most voters have another time")
)

// MayLead returns an error unless this member may give its time to commands as the leader of a term.
// steps counts the steps of the clock. Without a majority's agreement, the voters must have been
// asked during this term, because those that have elected this member may have only just started.
func (g *Guard) MayLead(term uint64) (steps uint64, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.observe()
	switch state := g.verdict.State; {
	case g.verdict.Contradicted():
		retry.Signal(g.wake)
		return g.steps, errContradicted
	case state == Unchecked, state == Undecided && g.askedTerm != term:
		g.requestRound()
		return g.steps, errUnchecked
	}
	return g.steps, nil
}

// PostponesDeletions reports whether deletions by age have to wait.
func (g *Guard) PostponesDeletions() bool {
	if g == nil {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()

	now := g.observe()
	if g.verdict.State != Agreed {
		return true
	}
	if len(g.voters) > 1 || g.leapFrom.IsZero() {
		return false
	}

	if !g.leapLogged {
		g.leapLogged = true
		g.o.Logger.Warn("the clock is more than a day ahead of the last stored time; deletions by age are postponed for an hour",
			zap.Time("clock", now.Wall))
	}
	return true
}

// observe reads the clocks, and withdraws the verdict after a step. The caller holds g.mu.
func (g *Guard) observe() Moment {
	now := g.o.Now()
	step := now.stepSince(g.last)
	g.last = now

	if now.Monotonic >= g.leapEnds {
		g.leapFrom = time.Time{}
	}
	if step.Abs() <= smallStep {
		return now
	}

	g.asked = false
	g.noteLeap(cmp.Or(g.leapFrom, now.Wall.Add(-step)))
	g.review()
	if g.verdict.State != Agreed || !Agree(step) {
		g.steps++
	}
	g.requestRound()
	return now
}

// noteLeap begins a postponement if the clock is more than a day ahead of an earlier time, and ends it otherwise.
func (g *Guard) noteLeap(before time.Time) {
	switch {
	case g.last.Wall.Sub(before) <= day:
		g.leapFrom = time.Time{}
	case g.leapFrom.IsZero():
		g.leapFrom = before
		g.leapEnds = g.last.Monotonic + postponement
		g.leapLogged = false
		g.leapSaved = true
		g.o.SaveLeap(before) // before any command has the new time
	}
}

// forgetLeap removes the saved time of a leap whose postponement is over. The caller holds g.mu.
func (g *Guard) forgetLeap() {
	if g.leapSaved && g.leapFrom.IsZero() {
		g.leapSaved = false
		g.o.SaveLeap(time.Time{})
	}
}

func (g *Guard) requestRound() {
	g.wantRound = true
	retry.Signal(g.wake)
}

// review brings the verdict up to date with the readings. The caller holds g.mu.
func (g *Guard) review() {
	verdict := judge(g.witnesses(), len(g.voters))
	unproven := verdict.State == Undecided || verdict.State == Doubted
	if unproven && !g.asked {
		verdict = Verdict{State: Unchecked}
	}

	before := g.verdict.State
	g.verdict = verdict
	switch {
	case verdict.State == before:
		return
	case verdict.State == Unchecked:
		g.decided = make(chan struct{})
	case before == Unchecked:
		close(g.decided)
	}
	retry.Signal(g.wake)
}

// witnesses returns the clocks of the voters that have ever answered. The monotonic clock carries a
// reading forward, so a voter that is down still counts.
func (g *Guard) witnesses() (witnesses []witness) {
	for _, serverID := range g.voters {
		r, known := g.readings[serverID]
		step := g.last.stepSince(r.at)

		switch {
		case serverID == g.o.ServerID:
			witnesses = append(witnesses, witness{fresh: true})
		case known:
			witnesses = append(witnesses, witness{ahead: r.ahead - step, fresh: step.Abs() <= smallStep})
		}
	}
	return witnesses
}
