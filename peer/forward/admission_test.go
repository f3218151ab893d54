package forward_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy/quota"
)

// TestForwarder_Queue checks that runs queue for a grant's slots from the first refusal, keep their
// deadlines, fill the slots, and survive their node.
func TestForwarder_Queue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{})
		p.limiter = limiter.New(limiter.Options{})
		small := acmePeering
		small.Exports = slices.Clone(small.Exports)
		small.Exports[0].Quotas = &registry.GrantQuotas{MaxConcurrentRuns: new(int64(2))}
		p.globex.keep(t, &small)
		p.execute(t, func(w *worker) { time.Sleep(time.Second); w.finish() })
		stop := p.node(t, "stk_acme_1")
		wantQueued := func(want int) {
			t.Helper()
			if got := p.limiter.List(); len(got) != 1 || got[0].Concurrency != 2 || got[0].Waiting != want {
				t.Fatalf("got %+v, want 2 slots and %d queued runs", got, want)
			}
		}
		var runs []*run.Run
		began := time.Now()
		for i := range 20 {
			runs = append(runs, p.createWithin(t, "", time.Minute))
			if time.Sleep(10 * time.Millisecond); i >= 2 {
				wantQueued(i - 1)
			}
		}
		if got := p.ended(t, p.createWithin(t, "", time.Second).ID); got.Status != run.Failed {
			t.Errorf("got %s, want a run that has failed at its deadline", got.Status)
		}
		p.ended(t, runs[11].ID)
		if took, sent := time.Since(began), p.wire.posts.Load(); took > 7500*time.Millisecond || sent > 20 {
			t.Errorf("got 12 runs after %v and %d requests, want at most 7.5s and 20", took, sent)
		}
		stop()
		if got := p.limiter.List()[0].Waiting; got != 0 {
			t.Errorf("got %d queued runs on a stopped node, want 0", got)
		}
		p.limiter = nil
		p.node(t, "stk_acme_2")
		for _, r := range runs {
			if got := p.ended(t, r.ID); got.Status != run.Completed {
				t.Errorf("got %s and %+v, want a completed run", got.Status, got.Error)
			}
		}
	})
}

// TestForwarder_BudgetSetsNoLimit checks that a run which is too expensive for now doesn't block others.
func TestForwarder_BudgetSetsNoLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{})
		p.limiter = limiter.New(limiter.Options{})
		p.refusing().Store(fault.New(fault.RateLimited, "Reserved.").With("reason", quota.ReasonGrantBudget).With("not_taken", true))
		p.node(t, "stk_acme_1")
		for range 5 {
			r := p.create(t, "")
			until(t, func() bool { return p.acme.get(t, r.ID).Placement.LastRefusal != nil })
		}
		if got := p.limiter.List(); len(got) > 0 {
			t.Errorf("got %+v, want no limit", got)
		}
	})
}
