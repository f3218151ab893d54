package forward_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tests/form"
)

const paymentTime = 3 * time.Second

// shop is a pair whose seller has two workers, and whose agent makes a payment.
type shop struct {
	*pair
	payments, refused atomic.Int64

	mu       sync.Mutex
	accepted []string
	orders   sync.WaitGroup
}

func newShop(t *testing.T, a toGlobex) *shop {
	s := &shop{pair: newPair(t, a)}
	s.workers = 2
	s.execute(t, s.pay)
	s.node(t, "stk_acme_1")
	return s
}

// pay does what a node's worker does for a run with one slow call.
func (s *shop) pay(w *worker) {
	const failed = `{"status":"failed","error":{"code":"timeout","message":"No time.","retryable":true}}`

	work, err := w.c.runs.Service.Load(w.t.Context(), w.lease)
	if err != nil {
		return
	}
	if work.TooLate {
		w.add(event.RunFailed, failed)
		return
	}

	w.add(event.RunStarted, `{"status":"running","stack_id":"stk_globex_1","attempt":1}`)
	s.payments.Add(1)

	left := time.Until(work.Deadline)
	retry.Wait(w.t.Context(), nil, min(paymentTime, left))
	if left < paymentTime {
		w.add(event.RunFailed, failed)
		return
	}
	w.add(event.RunCompleted, `{"status":"completed","output":{"type":"text","text":"paid"}}`)
}

func (s *shop) buy(t *testing.T, key string, timeout time.Duration, exempt bool) (*run.Run, error) {
	req := run.Request{
		Input: run.Input{Type: "text", Text: "pay"}, IdempotencyKey: key, Options: run.RunOptions{TimeoutMS: timeout.Milliseconds()},
	}
	r, _, _, err := s.acme.runs.Service.Create(t.Context(), actor(), agentID, req, run.Meta{Traceparent: traceparent, BacklogExempt: exempt})
	return r, err
}

// order creates runs at an interval, and doesn't wait for the responses.
func (s *shop) order(t *testing.T, count int, interval, timeout time.Duration, exempt bool) {
	for range count {
		s.orders.Go(func() {
			r, err := s.buy(t, "", timeout, exempt)
			if run.Overloaded(err) {
				s.refused.Add(1)
				return
			}
			if err != nil {
				t.Error(err)
				return
			}

			s.mu.Lock()
			defer s.mu.Unlock()
			s.accepted = append(s.accepted, r.ID)
		})
		retry.Wait(t.Context(), nil, interval)
	}
}

// completed waits for the end of the accepted runs, and returns how many have completed.
func (s *shop) completed(t *testing.T) (count int64) {
	s.orders.Wait()
	for _, runID := range s.accepted {
		for !s.acme.get(t, runID).Status.Final() {
			retry.Wait(t.Context(), nil, time.Second)
		}
		if s.acme.get(t, runID).Status == run.Completed {
			count++
		}
	}
	return count
}

// At more than a seller's capacity, no run may pay and then time out, and the seller must stay busy.
func TestForwarder_Overload(t *testing.T) {
	const (
		short    = 20 * time.Second
		interval = 667 * time.Millisecond
	)

	for name, c := range map[string]struct {
		burst, steady  int
		timeout        time.Duration
		exempt         bool
		slots          *int64
		leastCompleted int64
		mostFailed     int64
	}{
		"a short timeout":     {steady: 75, timeout: short, leastCompleted: 33, mostFailed: 2},
		"a grant's slots":     {steady: 75, timeout: short, slots: new(int64(2)), leastCompleted: 33, mostFailed: 2},
		"schedules":           {steady: 75, timeout: short, exempt: true, leastCompleted: 33, mostFailed: 42},
		"schedules and slots": {steady: 75, timeout: short, exempt: true, slots: new(int64(2)), leastCompleted: 33, mostFailed: 42},
		"the default timeout": {burst: 115, steady: 105, leastCompleted: 115, mostFailed: 13},
		"a batch":             {burst: 30, timeout: 50 * time.Second, leastCompleted: 30},
	} {
		t.Run(name, func(t *testing.T) {
			form.RequireLongUnless(t, c.timeout > 0)
			synctest.Test(t, func(t *testing.T) {
				s := newShop(t, toGlobex{})
				limited := acmePeering
				limited.Exports = []registry.Grant{acmePeering.Exports[0]}
				limited.Exports[0].Quotas = &registry.GrantQuotas{MaxConcurrentRuns: c.slots}
				s.globex.keep(t, &limited)

				s.order(t, c.burst, 0, c.timeout, c.exempt)
				s.order(t, c.steady, interval, c.timeout, c.exempt)
				completed := s.completed(t)
				failed := int64(len(s.accepted)) - completed

				t.Logf("%d refused, %d completed, %d failed", s.refused.Load(), completed, failed)
				if got := s.payments.Load(); got != completed {
					t.Errorf("got %d payments, want one for each of the %d completed runs", got, completed)
				}
				if completed < c.leastCompleted || failed > c.mostFailed {
					t.Errorf("got %d completed and %d failed runs, want at least %d and at most %d",
						completed, failed, c.leastCompleted, c.mostFailed)
				}
				if c.exempt && s.refused.Load() > 0 {
					t.Errorf("got %d refusals, want none", s.refused.Load())
				}
			})
		})
	}
}

// An overload refuses neither a repeated key nor a run with time to wait, and an outage refuses nothing.
func TestForwarder_OverloadExceptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 20 * time.Second
		s := newShop(t, toGlobex{})
		first, err := s.buy(t, "key", timeout, false)
		if err != nil {
			t.Fatal(err)
		}
		s.order(t, 40, 0, time.Hour, false)
		s.order(t, 10, time.Second, timeout, false)

		if _, err := s.buy(t, "", timeout, false); !run.Overloaded(err) {
			t.Fatalf("got %v, want a refusal for overload", err)
		}
		if again, err := s.buy(t, "key", timeout, false); err != nil || again.ID != first.ID {
			t.Errorf("a repeated key: got %v, want the first run", err)
		}
		if _, err := s.buy(t, "", time.Hour, false); err != nil {
			t.Errorf("a long timeout: got %v, want a run", err)
		}

		s.peers.set(false)
		if _, err := s.buy(t, "", timeout, false); err != nil {
			t.Errorf("an outage: got %v, want a run", err)
		}
		s.orders.Wait()
	})
}

// A run that has spent nearly all of its time in a seller's outage is still begun.
func TestForwarder_OutageIsNoOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, toGlobex{})
		s.order(t, 1, 2*paymentTime, 0, false)

		s.peers.set(false)
		s.order(t, 2, 0, time.Minute, false)
		retry.Wait(t.Context(), nil, time.Minute-2*paymentTime+time.Second)
		s.peers.set(true)

		if got := s.completed(t); got != 3 {
			t.Errorf("got %d completed runs, want 3", got)
		}
	})
}
