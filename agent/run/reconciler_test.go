package run_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// TestReconciler_Deadlines checks that a run ends at its deadline: immediately if nobody is working on it, and after a grace period
// if its worker did not end it.
//
// Requirements: A1.
func TestReconciler_Deadlines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		w.store.Start()
		req := text("hello")
		req.Options.TimeoutMS = 60_000
		waits := w.mustCreate(t, req)
		synctest.Wait() // the leader waits for the first deadline when an earlier one is added
		req.Options.TimeoutMS = 2000
		soon := w.mustCreate(t, req)

		time.Sleep(1999 * time.Millisecond)
		synctest.Wait()
		if got := w.get(t.Context(), t, soon.ID); got.Status != run.Queued {
			t.Errorf("before its deadline the run is %s", got.Status)
		}
		time.Sleep(2 * time.Millisecond)
		synctest.Wait()
		got := w.get(t.Context(), t, soon.ID)
		if got.Status != run.Failed || got.Error == nil || got.Error.Code != string(fault.Timeout) || !got.Error.Retryable || got.Error.Message == "" {
			t.Errorf("at its deadline the run is %s, %+v", got.Status, got.Error)
		}
		time.Sleep(57 * time.Second)
		synctest.Wait()
		if got := w.get(t.Context(), t, waits.ID); got.Status != run.Queued {
			t.Errorf("before its deadline the other run is %s", got.Status)
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if got := w.get(t.Context(), t, waits.ID); got.Status != run.Failed {
			t.Errorf("the run that waited is %s", got.Status)
		}
	})
}

// busy is a store in which something is written during every check for overdue runs.
type busy struct {
	storage.Store
	write func()
	looks atomic.Int32
}

func (b *busy) Do(ctx context.Context, cmd storage.Command) (any, uint64, error) {
	result, index, err := b.Store.Do(ctx, cmd)
	if cmd.Kind == "run.overrun" && b.looks.Add(1) < 20 {
		b.write()
	}
	return result, index, err
}

// TestReconciler_DeadlinesUnderLoad checks that runs that are created during a check for overdue ones don't trigger another check,
// because their deadlines are much later. A shorter deadline that is added at that time must not be missed.
func TestReconciler_DeadlinesUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &busy{}
		w := mustWorld(t, tenancy.Quotas{}, func(o *wiring.Options) { b.Store, o.Store = o.Store, b })
		short := text("hello")
		short.Options.TimeoutMS = 5_000
		var first *run.Run
		b.write = func() {
			if first == nil {
				first = w.mustCreate(t, short)
			}
			w.mustCreate(t, text("hello"))
		}
		w.store.Start()
		synctest.Wait()
		if looks := b.looks.Load(); looks != 1 {
			t.Errorf("looked %d times for what is overdue", looks)
		}
		time.Sleep(5 * time.Second)
		synctest.Wait()
		if got := w.get(t.Context(), t, first.ID); got.Status != run.Failed {
			t.Errorf("5 s after a run of 5 s was made it's %s", got.Status)
		}
	})
}

// TestReconciler_Grace checks that the worker may end the run first at the deadline, and that the leader does so if the worker
// doesn't.
func TestReconciler_Grace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		w.store.Start()
		sessions := w.mustOpen(t, stackID, 1)
		synctest.Wait()
		req := text("hello")
		req.Options.TimeoutMS = 1000
		r := w.mustCreate(t, req)
		lost := make(chan string, 10)
		defer sessions.Subscribe(func(_, runID string) { lost <- runID })()
		l := <-sessions.Leases()
		w.mustAppend(t, l, 1, started())
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if got := w.get(t.Context(), t, r.ID); got.Status != run.Running {
			t.Fatalf("within the grace the run is %s", got.Status)
		}
		time.Sleep(7 * time.Second)
		synctest.Wait()
		if got := w.get(t.Context(), t, r.ID); got.Status != run.Failed || got.Error.Code != string(fault.Timeout) {
			t.Errorf("after the grace the run is %s, %+v", got.Status, got.Error)
		}
		if runID := <-lost; runID != r.ID || sessions.Valid(t.Context(), l) == nil {
			t.Error("the worker was not told, or its lease still stands")
		}
	})
}

// TestReconciler_ToolCall checks that the end of a run whose worker is gone in the middle of a tool call doesn't invite to a repetition: the
// call may have had its effect.
func TestReconciler_ToolCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		w.store.Start()
		sessions := w.mustOpen(t, stackID, 1)
		synctest.Wait()
		req := text("hello")
		req.Options.TimeoutMS = 1000
		r := w.mustCreate(t, req)
		w.mustAppend(t, <-sessions.Leases(), 1, started(), draft(event.StepStarted, `{}`), draft(event.ToolCallRequested, `{}`))
		time.Sleep(20 * time.Second)
		synctest.Wait()
		got := w.get(t.Context(), t, r.ID)
		if got.Error == nil || got.Error.Code != string(fault.Timeout) || got.Error.Retryable || got.Error.Details["outcome"] != "unknown" {
			t.Errorf("the run is %s, %+v", got.Status, got.Error)
		}
	})
}

// TestReconciler_Takeover checks that the runs of a node that falls silent continue at another node within the TTL, under a new
// epoch, from where they were.
//
// Requirements: N6.
func TestReconciler_Takeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		w.store.Start()
		w.session.id, w.session.free = w.mustSession(t, "stk_dies", 10), 1 // its TTL is a minute, and nobody renews it
		var old []run.Lease
		for range 3 {
			r := w.mustCreate(t, text("hello"))
			old = append(old, run.Lease{TenantID: tenantID, RunID: r.ID, SessionID: w.session.id, Epoch: 1})
			w.mustAppend(t, old[len(old)-1], 1, started(), draft(event.StepStarted, `{}`))
		}
		if _, _, _, err := w.runs.Cancel(t.Context(), actor(tenantID), old[2].RunID); err != nil {
			t.Fatal(err)
		}
		sessions := w.mustOpen(t, "stk_lives", 10)
		began := time.Now()
		seen := map[string]bool{}
		for range 2 {
			l := <-sessions.Leases()
			seen[l.RunID] = true
			if l.Epoch != 2 {
				t.Errorf("epoch %d", l.Epoch)
			}
			work, err := w.runs.Load(t.Context(), l)
			if err != nil || len(work.Journal) != 3 {
				t.Fatalf("%+v, %v", work, err)
			}
			w.mustAppend(t, l, 3, started(), draft(event.RunCompleted, `{}`))
			if got := w.get(t.Context(), t, l.RunID); got.Placement.StackID != "stk_lives" {
				t.Errorf("placed at %s", got.Placement.StackID)
			}
		}
		if took := time.Since(began); took > time.Minute+time.Second {
			t.Errorf("taken over after %v", took)
		}
		if !seen[old[0].RunID] || !seen[old[1].RunID] {
			t.Errorf("taken over: %v", seen)
		}
		for _, l := range old {
			if _, err := w.runs.Append(t.Context(), service.Append{Lease: l, After: 3, Events: []event.Draft{draft(event.StepCompleted, `{}`)}}); !fault.Is(err, fault.Conflict) {
				t.Errorf("the dead node wrote: %v", err)
			}
		}
		synctest.Wait()
		if got := w.get(t.Context(), t, old[2].RunID); got.Status != run.Canceled {
			t.Errorf("the run that was to be canceled is %s", got.Status)
		}
	})
}

// TestReconciler_Restart checks that a restarted node immediately continues with the runs it had, and then with those that have been
// waiting.
func TestReconciler_Restart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		w.store.Start()
		had := w.mustLeaseOf(t, 1, text("had"))
		w.mustAppend(t, had, 1, started())
		waited := w.mustCreate(t, text("waited"))
		began := time.Now()
		sessions := w.mustOpen(t, stackID, 1) // another process, the same stack id
		first := <-sessions.Leases()
		if first.RunID != had.RunID || first.Epoch != 2 {
			t.Errorf("first comes %+v, want %s again", first, had.RunID)
		}
		w.mustAppend(t, first, 2, started(), draft(event.RunCompleted, `{}`))
		if second := <-sessions.Leases(); second.RunID != waited.ID {
			t.Errorf("then comes %s, want %s", second.RunID, waited.ID)
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("it took %v", took)
		}
	})
}

// TestReconciler_CrashLoop checks that a run that crashes every node it is leased to is given up, with an error that says so.
func TestReconciler_CrashLoop(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	r := w.mustCreate(t, text("hello"))
	for n := 1; ; n++ {
		session := w.mustSession(t, stackID, 1)
		if err := w.runs.Sweep(t.Context()); err != nil {
			t.Fatal(err)
		}
		l := run.Lease{TenantID: tenantID, RunID: r.ID, SessionID: session, Epoch: uint64(n)}
		got := w.get(t.Context(), t, r.ID)
		if got.Status.Final() {
			if n != maxStalled+3 || got.Status != run.Failed || got.Error.Code != string(fault.Internal) {
				t.Errorf("ended at lease %d as %s, %+v", n, got.Status, got.Error)
			}
			return
		}
		if n == 2 { // progress resets the count
			w.mustAppend(t, l, 2, started(), draft(event.StepStarted, `{}`), draft(event.StepCompleted, `{}`))
			continue
		}
		work, err := w.runs.Load(t.Context(), l)
		if err != nil {
			t.Fatalf("lease %d: %v", n, err)
		}
		w.mustAppend(t, l, uint64(len(work.Journal)), started())
	}
}

// TestReconciler_RollingUpgrade checks that the leases that draining nodes release don't count against a run, however many of them
// there are.
func TestReconciler_RollingUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		w.store.Start()
		r := w.mustCreate(t, text("hello"))
		for n := range maxStalled + 2 {
			s := w.mustOpen(t, fmt.Sprint("stk_", n), 1)
			l := <-s.Leases()
			w.mustAppend(t, l, uint64(n)+1, started())
			s.Drain()
			synctest.Wait()
			if err := w.runs.Release(t.Context(), l); err != nil {
				t.Fatal(err)
			}
			if got := w.get(t.Context(), t, r.ID); got.Status != run.Running {
				t.Fatalf("after %d nodes that were drained the run is %s, %+v", n+1, got.Status, got.Error)
			}
		}
	})
}

// TestReconciler_Outlived checks that losing its workers' leases doesn't count against a run if the workers live on: a node that is often
// out of touch with its cluster isn't the run's fault.
func TestReconciler_Outlived(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	r := w.mustCreate(t, text("hello"))
	for n := range 2*maxStalled + 2 {
		session := w.mustSession(t, stackID, 1) // ends the one before
		if err := w.runs.Sweep(t.Context()); err != nil {
			t.Fatal(err)
		}
		l := run.Lease{TenantID: tenantID, RunID: r.ID, SessionID: session, Epoch: uint64(n) + 1}
		if got := w.get(t.Context(), t, r.ID); got.Status.Final() {
			t.Fatalf("after %d leases the run is %s, %+v", n, got.Status, got.Error)
		}
		w.mustAppend(t, l, uint64(n)+1, started())
		commandID := id.New(id.Command)
		for range 2 { // a repeated report counts once
			if err := w.runs.Settle(t.Context(), commandID, l); err != nil {
				t.Fatal(err)
			}
		}
	}
}
