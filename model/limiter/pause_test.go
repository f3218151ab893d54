package limiter_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/model/ratelimit"
)

func refusal(unit ratelimit.Unit, wait time.Duration) limiter.Result {
	return limiter.Result{Outcome: limiter.Refused, RetryAfter: wait, Limit: ratelimit.Limit{Unit: unit}}
}

func wantWait(t *testing.T, set *limiter.Set, tokens int64, want time.Duration) {
	t.Helper()

	if _, got := set.Direct(callOf(-1, tokens), key); got != want {
		t.Errorf("%d tokens: got a wait of %v, want %v", tokens, got, want)
	}
}

// TestPause checks which calls have to wait after a call of 6,000 tokens has failed.
//
// Requirements: B3.
func TestPause(t *testing.T) {
	for name, c := range map[string]struct {
		result      limiter.Result
		half, below time.Duration
	}{
		"tokens":         {refusal(ratelimit.Tokens, time.Minute), time.Minute, 0},
		"no unit":        {refusal("", time.Minute), time.Minute, 0},
		"requests":       {refusal(ratelimit.Requests, time.Minute), time.Minute, time.Minute},
		"a failure":      {limiter.Result{Outcome: limiter.Failed, RetryAfter: time.Minute}, time.Minute, time.Minute},
		"an absurd wait": {refusal(ratelimit.Tokens, 1000*time.Hour), 10 * time.Minute, 0},
		"the least wait": {refusal(ratelimit.Tokens, time.Second), 0, 0},
		"no wait":        {refusal(ratelimit.Tokens, 0), 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				set := limiter.New(limiter.Options{})
				set.TryFor(callOf(0, 6000), key).Done(c.result)
				wantWait(t, set, 3000, c.half)
				wantWait(t, set, 2999, c.below)

				time.Sleep(c.half)
				wantWait(t, set, 6000, 0)
			})
		})
	}
}

// TestPause_laterResults checks that calls which were in flight, or have passed, don't shorten a pause.
//
// Requirements: B3.
func TestPause_laterResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := limiter.New(limiter.Options{})
		served := set.TryFor(callOf(0, 6000), key)
		refused := set.TryFor(callOf(1, 6000), key)
		set.TryFor(callOf(2, 6000), key).Done(refusal(ratelimit.Tokens, time.Minute))

		served.Done(limiter.Result{Outcome: limiter.Served})
		refused.Done(refusal(ratelimit.Tokens, 5*time.Second))
		set.TryFor(callOf(3, 100), key).Done(refusal(ratelimit.Tokens, 2*time.Second))

		wantWait(t, set, 6000, time.Minute)
		wantWait(t, set, 100, 2*time.Second)
	})
}

// TestForget checks that a new account inherits no pause, even from a call that was still in flight.
func TestForget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := limiter.New(limiter.Options{})
		late := set.Try(key)
		set.Try(key).Done(refusal("", time.Minute))
		queued := set.Enqueue(limiter.Caller{}, key)

		set.Forget("another")
		wantWait(t, set, 1, time.Minute)

		set.Forget(key.Server)
		late.Done(refusal("", time.Minute))
		wantWait(t, set, 1, 0)
		if !queued.Admits(key) {
			t.Error("got a call that is still queued, want it admitted")
		}
	})
}

// TestHold_ends checks that a call which seems to fit, but never does, holds back others for at most
// half of the time, and never those of a higher priority.
func TestHold_ends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rounds = 48
		set := limiter.New(limiter.Options{})
		r := refusal(ratelimit.Tokens, 10*time.Second)
		r.Limit.Tokens = 100_000
		urgent := callOf(2, 20_000)
		urgent.Priority--

		held := 0
		for range rounds {
			large, _ := set.Direct(callOf(0, 50_000), key)
			large.Done(r)

			if _, wait := set.Direct(callOf(1, 20_000), key); wait > 0 {
				held++
			}
			if _, wait := set.Direct(urgent, key); wait > 0 {
				t.Fatalf("got a wait of %v for an urgent call, want none", wait)
			}
			time.Sleep(r.RetryAfter)
		}

		if held == 0 || held > rounds/2 {
			t.Errorf("got %d of %d calls held back, want some, and at most half", held, rounds)
		}
	})
}

// TestHold_needsACall checks that nobody is held back, on any node, for a call that isn't waiting.
func TestHold_needsACall(t *testing.T) {
	r := refusal(ratelimit.Tokens, 50*time.Second)
	r.Limit.Tokens = 100_000
	served := limiter.Result{Outcome: limiter.Served}
	large := callOf(0, 60_000)
	large.Refusals = 1

	for name, end := range map[string]func(*limiter.Set, *limiter.Ticket){
		"a smaller repetition": func(_ *limiter.Set, t *limiter.Ticket) { t.Repeat(ratelimit.Size{Input: 40_000}) },
		"a fallback":           func(s *limiter.Set, _ *limiter.Ticket) { s.TryFor(large, limiter.Key{Server: "b"}).Done(served) },
		"the end of the run":   func(s *limiter.Set, _ *limiter.Ticket) { s.Release(large.ID) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nodes := newNodes(2)
				wantWait(t, nodes[1], 20_000, 0)

				ticket := nodes[0].TryFor(large, key)
				ticket.Done(r)
				time.Sleep(5 * time.Millisecond)
				synctest.Wait()
				wantWait(t, nodes[1], 20_000, 52*time.Second)

				end(nodes[0], ticket)
				time.Sleep(time.Second)
				wantWait(t, nodes[0], 20_000, 0)
				wantWait(t, nodes[1], 20_000, 0)
			})
		})
	}

	t.Run("equal calls at once", func(t *testing.T) {
		set := limiter.New(limiter.Options{})
		first, _ := set.Direct(callOf(0, 60_000), key)
		second, _ := set.Direct(callOf(0, 60_000), key)
		first.Done(r)
		second.Done(r)
		wantWait(t, set, 20_000, 0)
	})
}

// TestHold_unknownLimit checks that greetings with an output limit pass a call that may never fit.
func TestHold_unknownLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := limiter.New(limiter.Options{})
		greeting := limiter.Caller{ID: "greeting", Size: ratelimit.Size{Input: 10, Output: 8192}}
		large := callOf(0, 110_000)
		large.Refusals = 1

		for _, c := range []limiter.Caller{greeting, large} {
			ticket, _ := set.Direct(c, key)
			ticket.Done(refusal(ratelimit.Tokens, 0))
		}

		for range 100 {
			if _, wait := set.Direct(greeting, key); wait > 0 {
				t.Fatalf("got a wait of %v, want none", wait)
			}
		}
	})
}

// TestPause_sizeByKey checks that a call isn't kept from its fallback by the size that it has elsewhere.
func TestPause_sizeByKey(t *testing.T) {
	set := limiter.New(limiter.Options{})
	set.TryFor(callOf(0, 6000), key).Done(refusal(ratelimit.Tokens, time.Hour))

	c := callOf(1, 64_000)
	c.Sizes = map[limiter.Key]ratelimit.Size{key: {Input: 10}}
	if set.TryFor(c, key) == nil {
		t.Error("got no admission, want one")
	}
}

// TestBusy checks which failures beside a call in flight count as a limit, and which as an outage.
func TestBusy(t *testing.T) {
	for name, c := range map[string]struct {
		otherAge, took time.Duration
		want           bool
	}{
		"sent together":   {0, time.Millisecond, true},
		"a slow failure":  {time.Second, 5 * time.Second, false},
		"the other hangs": {2 * time.Minute, time.Millisecond, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			set := limiter.New(limiter.Options{})
			set.Try(key).Send(ratelimit.Size{})
			time.Sleep(c.otherAge)

			failed := set.Try(key)
			failed.Send(ratelimit.Size{})
			time.Sleep(c.took)

			if got := failed.Busy(t.Context()); got != c.want {
				t.Errorf("%s: got %v, want %v", name, got, c.want)
			}
		})
	}
}
