package clock_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/peer/clock"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const day = 24 * time.Hour

// world is a cluster in virtual time, whose members have nothing but clocks.
type world struct {
	t       *testing.T
	members []*member
	began   time.Time
	running sync.WaitGroup
	stop    context.CancelFunc

	mu    sync.Mutex
	delay time.Duration // in each direction
}

type member struct {
	w     *world
	id    string
	guard *clock.Guard

	// world.mu protects these.
	ahead     time.Duration
	suspended time.Duration // what the monotonic clock has missed
	down      bool
	wasWrong  bool
	requests  int
}

// newWorld starts one voter for each offset, and lets the voters settle. The caller closes the world.
func newWorld(t *testing.T, delay time.Duration, offsets ...time.Duration) *world {
	w := &world{t: t, began: time.Now(), delay: delay}
	for i, ahead := range offsets {
		m := &member{w: w, id: fmt.Sprint(i), ahead: ahead}
		m.guard = clock.New(clock.Options{ServerID: m.id, Now: m.now, LastStored: w.began})
		w.members = append(w.members, m)
	}

	ctx, cancel := context.WithCancel(t.Context())
	w.stop = cancel
	for _, m := range w.members {
		changed := func() {
			wrong := m.guard.Verdict().State == clock.Wrong
			w.change(func() { m.wasWrong = m.wasWrong || wrong })
		}
		w.running.Go(func() { m.guard.Watch(ctx, m, changed) })
	}

	w.pass(10 * time.Second)
	return w
}

func (w *world) close() {
	w.stop()
	w.running.Wait()
}

func (w *world) change(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
}

func (w *world) pass(d time.Duration) {
	retry.Wait(w.t.Context(), nil, d)
	synctest.Wait()
}

func (w *world) want(states ...clock.State) {
	w.t.Helper()
	for i, want := range states {
		if got := w.members[i].guard.Verdict(); got.State != want {
			w.t.Errorf("member %d: got %+v, want the state %d", i, got, want)
		}
	}
}

func (m *member) now() clock.Moment {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	return clock.Moment{Wall: time.Now().Add(m.ahead), Monotonic: time.Since(m.w.began) - m.suspended}
}

func (m *member) Voters() (serverIDs []string, term uint64) {
	for _, other := range m.w.members {
		serverIDs = append(serverIDs, other.id)
	}
	return serverIDs, 1
}

func (m *member) HandOver(context.Context) {}

func (m *member) ReadClocks(ctx context.Context) {
	var requests sync.WaitGroup
	for _, other := range m.w.members {
		if other != m {
			requests.Go(func() { m.ask(ctx, other) })
		}
	}
	requests.Wait()
}

func (m *member) ask(ctx context.Context, other *member) {
	var unreachable bool
	m.w.change(func() {
		m.requests++
		unreachable = m.down || other.down
	})
	if unreachable {
		retry.Wait(ctx, nil, 3*time.Second)
		return
	}

	sent := m.now()
	retry.Wait(ctx, nil, m.w.delay)
	other.guard.Hear(m.id, sent.Wall)
	theirs := other.now().Wall

	retry.Wait(ctx, nil, m.w.delay)
	m.guard.Record(other.id, theirs, sent)
}

// TestGuard_NeverAMajority enumerates the clocks of three and of five voters. A single wrong clock is
// found, and most voters always stay in service.
func TestGuard_NeverAMajority(t *testing.T) {
	choices := []time.Duration{0, 8 * time.Second, -8 * time.Second, 45 * day}

	for _, voters := range []int{3, 5} {
		for combination := range 1 << (2 * (voters - 1)) {
			offsets := make([]time.Duration, voters)
			for i := range offsets {
				offsets[i] = choices[combination>>(2*i)&3]
			}

			synctest.Test(t, func(t *testing.T) { checkVerdicts(t, offsets) })
		}
	}
}

func checkVerdicts(t *testing.T, offsets []time.Duration) {
	w := newWorld(t, time.Millisecond, offsets...)
	defer w.close()

	var wrong, exact int
	for i, m := range w.members {
		if m.guard.Verdict().State == clock.Wrong {
			wrong++
		}
		if offsets[i] == 0 {
			exact++
		}
	}
	if 2*wrong >= len(offsets) {
		t.Errorf("%v: got %d members out of service, want a minority", offsets, wrong)
	}

	for i, m := range w.members {
		outvoted := 2*exact > len(offsets) && offsets[i] == 45*day
		if got := m.guard.Verdict(); outvoted && got.State != clock.Wrong {
			t.Errorf("%v: member %d has the verdict %+v, want Wrong", offsets, i, got)
		}
	}
}

// TestGuard_Step checks that no use of the guard misses a step, however soon it follows, and that a
// voter that is down still counts.
func TestGuard_Step(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, time.Millisecond, 0, 0, 0)
		defer w.close()
		stepped := w.members[2]

		w.change(func() {
			w.members[0].down = true
			stepped.ahead = 45 * day
		})
		if _, err := stepped.guard.MayLead(1); err == nil || !stepped.guard.PostponesDeletions() {
			t.Errorf("got the error %v at once after the step, want no leadership and no deletions", err)
		}
		if got := stepped.guard.Await(t.Context()); got.State != clock.Wrong || got.Ahead != 45*day {
			t.Errorf("got %+v, want a clock that is 45 days ahead", got)
		}

		w.change(func() { stepped.ahead = 0 })
		w.want(clock.Agreed, clock.Agreed, clock.Agreed)
	})
}

// TestGuard_OthersStep corrects two of three clocks. The third member has to notice that, although
// its own clock has not changed.
func TestGuard_OthersStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, time.Millisecond, time.Hour, time.Hour, time.Hour)
		defer w.close()

		for _, m := range w.members[:2] {
			w.change(func() { m.ahead = 0 })
			w.pass(5 * time.Second)
		}
		w.want(clock.Agreed, clock.Agreed, clock.Wrong)
	})
}

// TestGuard_Innocent has a slow link, small offsets, and a machine that is suspended and cut off.
// No member may ever be blamed, a small step interrupts no leader, and an idle cluster sends no requests for its clocks.
func TestGuard_Innocent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1400*time.Millisecond, 0, 2*time.Second, -2*time.Second)
		defer w.close()
		m := w.members[0]

		w.change(func() { m.ahead += 2 * time.Second })
		if steps, err := m.guard.MayLead(1); steps != 0 || err != nil {
			t.Errorf("got %d steps and the error %v after a step of 2 s, want neither", steps, err)
		}

		w.change(func() {
			m.suspended = time.Hour
			m.down = true
		})
		w.pass(time.Minute)
		w.want(clock.Doubted, clock.Agreed, clock.Agreed)

		w.change(func() { m.down = false })
		w.pass(time.Minute)
		w.want(clock.Agreed, clock.Agreed, clock.Agreed)

		w.change(func() {
			for _, m := range w.members {
				m.requests = 0
			}
		})
		w.pass(time.Minute)
		for _, m := range w.members {
			if m.wasWrong || m.requests > 0 {
				t.Errorf("member %s: was wrong: %t, %d idle requests, want neither", m.id, m.wasWrong, m.requests)
			}
		}
	})
}

// TestGuard_SingleVoter checks the limit and the length of a single voter's postponement.
func TestGuard_SingleVoter(t *testing.T) {
	for ahead, postponed := range map[time.Duration]bool{23 * time.Hour: false, 25 * time.Hour: true, -45 * day: false} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 0, ahead)
			defer w.close()
			guard := w.members[0].guard

			w.pass(59 * time.Minute)
			if got := guard.PostponesDeletions(); got != postponed {
				t.Errorf("%v ahead: got the postponement %t within the hour, want %t", ahead, got, postponed)
			}

			w.pass(time.Minute)
			if guard.PostponesDeletions() {
				t.Errorf("%v ahead: got a postponement after an hour, want none", ahead)
			}
		})
	}
}
