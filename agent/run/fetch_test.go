package run_test

import (
	"context"
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/run/toolqueue"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// work is a call of a tool that a worker serves.
func work(repeatable bool) service.OpenCall {
	return service.OpenCall{Needs: run.NeedsResult, Served: run.Served{Queue: "office", TimeoutMS: 60_000, Repeatable: repeatable}}
}

func still(context.Context) error { return nil }

func (w *world) fetch(t *testing.T, worker string, wait time.Duration, holding ...string) *toolqueue.Fetched {
	t.Helper()
	got, _, err := w.runs.FetchCalls(t.Context(), tenantID, toolqueue.Fetch{WorkerID: worker, StartID: worker, Queue: "office", Max: new(10), WaitMS: wait.Milliseconds(), Holding: holding}, still)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// mustFetch fetches exactly this call.
func (w *world) mustFetch(t *testing.T, worker string, wait time.Duration, c service.OpenCall) toolqueue.FetchedCall {
	t.Helper()
	got := w.fetch(t, worker, wait)
	if len(got.Calls) != 1 || got.Calls[0].ID != c.ID || len(got.Canceled) != 0 {
		t.Fatalf("%s got %+v, want the call %s", worker, got, c.ID)
	}
	return got.Calls[0]
}

// outcome returns how a call ended.
func (w *world) outcome(t *testing.T, runID string) *payload.ToolCallCompleted {
	t.Helper()
	var journal []event.Envelope
	err := w.store.View(t.Context(), storage.Read{}, func(r storage.Snapshot) error {
		hot, err := readHot(r, tenantID, runID)
		if err == nil {
			journal, err = readJournal(r, tenantID, runID, hot.Sequence)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range journal {
		if e.Type == event.ToolCallCompleted {
			p := new(payload.ToolCallCompleted)
			if err := json.Unmarshal(e.Payload, p); err != nil {
				t.Fatal(err)
			}
			return p
		}
	}
	return nil
}

// A call goes to one worker, once, and again only if that worker never got it. Its result is accepted once, and repeated with the same answer.
func TestService_FetchCalls(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	l, c := w.mustPark(t, text("works"), work(false))
	got := w.mustFetch(t, "wrk_a", 0, c)
	if got.RunID != l.RunID || got.EffectID != c.ID || got.RemainingMS <= 0 || got.RemainingMS > c.TimeoutMS || string(got.Input) != string(c.Input) {
		t.Errorf("got %+v", got)
	}
	if other := w.fetch(t, "wrk_b", 0); len(other.Calls) != 0 {
		t.Errorf("another worker got %+v", other)
	}
	w.mustFetch(t, "wrk_a", 0, c) // the answer was lost
	if held := w.fetch(t, "wrk_a", 0, c.ID); len(held.Calls)+len(held.Canceled) != 0 {
		t.Errorf("a worker that has its call got %+v", held)
	}
	if stolen := w.fetch(t, "wrk_c", 0, c.ID); len(stolen.Canceled) != 1 {
		t.Errorf("a worker that has another's call got %+v", stolen)
	}

	worker := actor(tenantID)
	worker.Auth.Scopes = []tenancy.Scope{tenancy.ToolsServe}
	result := run.Resolve{Output: json.RawMessage(`{"found":true}`)}
	person := actor(tenantID)
	person.Auth.Scopes = tenancy.ScopesOf([]tenancy.Role{tenancy.RoleTenantUser})
	if _, _, err := w.runs.ResolveCall(t.Context(), person, l.RunID, c.ID, result); !fault.Is(err, fault.Forbidden) {
		t.Errorf("somebody without the right gives a result: %v", err)
	}
	for range 2 {
		if _, _, err := w.runs.ResolveCall(t.Context(), worker, l.RunID, c.ID, result); err != nil {
			t.Fatal(err)
		}
	}
	if o := w.outcome(t, l.RunID); o == nil || o.Status != "ok" || string(o.Output) != string(result.Output) {
		t.Errorf("the outcome is %+v", o)
	}
	if after := w.fetch(t, "wrk_a", 0); len(after.Calls)+len(after.Canceled) != 0 {
		t.Errorf("after its result the worker got %+v", after)
	}
}

// Two programs that have the same worker's id by mistake don't both get a call. Only the one that got it may have lost it on the way.
func TestService_FetchCalls_sameWorker(t *testing.T) {
	for _, c := range []struct {
		got, asks         string // ids of the programs' starts
		repeatable, again bool
	}{
		{"", "", false, false},
		{"", "", true, true},
		{"", "a", false, false},
		{"a", "", true, false},
		{"a", "a", false, true},
		{"a", "b", false, false},
		{"a", "b", true, false},
	} {
		w := mustWorld(t, tenancy.Quotas{})
		_, call := w.mustPark(t, text("works"), work(c.repeatable))
		fetch := func(startID string) int {
			t.Helper()
			got, _, err := w.runs.FetchCalls(t.Context(), tenantID, toolqueue.Fetch{WorkerID: "office-pc", StartID: startID, Queue: call.Queue, Max: new(10)}, still)
			if err != nil {
				t.Fatal(err)
			}
			return len(got.Calls)
		}
		if n := fetch(c.got); n != 1 {
			t.Fatalf("%+v: the first program got %d calls", c, n)
		}
		if n := fetch(c.asks); (n == 1) != c.again {
			t.Errorf("%+v: the second fetch got %d calls", c, n)
		}
	}
}

// An idle worker writes nothing, and gets a new call at once; so it hears that it can stop.
func TestService_FetchCalls_waits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		before := w.store.Status().Applied
		if got := w.fetch(t, "wrk_a", 20*time.Second); len(got.Calls) != 0 {
			t.Errorf("got %+v", got)
		}
		if after := w.store.Status().Applied; after != before {
			t.Errorf("an idle worker wrote %d entries", after-before)
		}
		got := make(chan *toolqueue.Fetched, 3)
		for _, worker := range []string{"wrk_a", "wrk_b", "wrk_c"} {
			go func() { got <- w.fetch(t, worker, 20*time.Second) }()
		}
		synctest.Wait()
		began := time.Now()
		l, c := w.mustPark(t, text("works"), work(false))
		first := <-got
		if len(first.Calls) != 1 || first.Calls[0].ID != c.ID || time.Since(began) > time.Second {
			t.Fatalf("after %v: %+v", time.Since(began), first)
		}
		for range 2 {
			if other := <-got; len(other.Calls) != 0 {
				t.Errorf("a second worker got %+v", other)
			}
		}
		if time.Since(began) < 19*time.Second {
			t.Errorf("the others waited only %v", time.Since(began))
		}

		holder := ""
		for _, worker := range []string{"wrk_a", "wrk_b", "wrk_c"} {
			if len(w.fetch(t, worker, 0, c.ID).Canceled) == 0 {
				holder = worker
			}
		}
		go func() { got <- w.fetch(t, holder, 20*time.Second, c.ID) }()
		synctest.Wait()
		began = time.Now()
		if _, _, _, err := w.runs.Cancel(t.Context(), actor(tenantID), l.RunID); err != nil {
			t.Fatal(err)
		}
		if told := <-got; len(told.Canceled) != 1 || told.Canceled[0] != c.ID || time.Since(began) > time.Second {
			t.Errorf("after %v: %+v", time.Since(began), told)
		}
		if late := w.fetch(t, holder, 0); len(late.Calls)+len(late.Canceled) != 0 {
			t.Errorf("then %+v", late)
		}
	})
}

// The calls of a worker that falls silent go to another one, if they may be made again; of others the model is told that the outcome is unknown.
// A call that takes too long ends while its worker lives.
func TestReconciler_ToolWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		w.store.Start()
		time.Sleep(time.Minute)
		repeated, again := w.mustPark(t, text("works"), work(true))
		w.mustFetch(t, "wrk_a", 0, again)
		once, c := w.mustPark(t, text("works"), work(false))
		if got := w.fetch(t, "wrk_a", 0, again.ID); len(got.Calls) != 1 {
			t.Fatalf("got %+v", got)
		}
		time.Sleep(20 * time.Second)
		w.fetch(t, "wrk_a", 0, again.ID, c.ID)
		time.Sleep(20 * time.Second)
		if got := w.fetch(t, "wrk_b", 0); len(got.Calls) != 0 {
			t.Errorf("another worker got %+v too early", got)
		}
		time.Sleep(11 * time.Second)
		w.mustFetch(t, "wrk_b", 0, again)
		if o := w.outcome(t, once.RunID); o == nil || o.Status != "error" || !o.Error.Uncertain() || o.Error.Retryable {
			t.Errorf("the call of a silent worker ended as %+v", o)
		}
		if back := w.fetch(t, "wrk_a", 0, again.ID, c.ID); len(back.Canceled) != 2 {
			t.Errorf("the silent worker comes back, and gets %+v", back)
		}

		if _, _, err := w.runs.ResolveCall(t.Context(), actor(tenantID), repeated.RunID, again.ID, run.Resolve{Output: json.RawMessage(`1`)}); err != nil {
			t.Fatal(err)
		}
		brief := work(true)
		brief.TimeoutMS = 5000
		short, last := w.mustPark(t, text("works"), brief)
		w.mustFetch(t, "wrk_d", 0, last)
		time.Sleep(31 * time.Second)
		if got := w.mustFetch(t, "wrk_e", 0, last); got.RemainingMS != 5000 {
			t.Errorf("the next worker has %d ms", got.RemainingMS)
		}
		if _, _, err := w.runs.ResolveCall(t.Context(), actor(tenantID), short.RunID, last.ID, run.Resolve{Output: json.RawMessage(`1`)}); err != nil {
			t.Fatal(err)
		}

		slow, s := w.mustPark(t, text("works"), work(false))
		if got := w.fetch(t, "wrk_s", 0); len(got.Calls) != 1 || got.Calls[0].ID != s.ID {
			t.Fatalf("got %+v", got)
		}
		for range 5 {
			if got := w.fetch(t, "wrk_s", 20*time.Second, s.ID); len(got.Canceled) > 0 {
				break
			}
		}
		if o := w.outcome(t, slow.RunID); o == nil || o.Status != "timeout" || !o.Error.Uncertain() {
			t.Errorf("a call that takes too long ended as %+v", o)
		}
		if _, _, err := w.runs.ResolveCall(t.Context(), actor(tenantID), slow.RunID, s.ID, run.Resolve{Output: json.RawMessage(`1`)}); !fault.Is(err, fault.Conflict) {
			t.Errorf("a late result: %v", err)
		}
	})
}

// What the server behind a queue offers is known once a worker has said so, and only to its tenant.
func TestService_Offers(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	if _, err := w.runs.Offers(t.Context(), storage.Read{}, tenantID, "office"); !fault.Is(err, fault.NotFound) {
		t.Errorf("offers of nobody: %v", err)
	}
	f := toolqueue.Fetch{WorkerID: "wrk_a", Queue: "office", Offers: []toolqueue.Offer{{Name: "find", InputSchema: json.RawMessage(`{"type":"object"}`)}}}
	for range 2 {
		before := w.store.Status().Applied
		if _, _, err := w.runs.FetchCalls(t.Context(), tenantID, f, still); err != nil {
			t.Fatal(err)
		}
		if got, err := w.runs.Offers(t.Context(), storage.Read{}, tenantID, "office"); err != nil || len(got) != 1 || got[0].Name != "find" || string(got[0].InputSchema) != `{"type":"object"}` {
			t.Errorf("offers %+v: %v", got, err)
		}
		if wrote := w.store.Status().Applied - before; wrote > 1 {
			t.Errorf("%d entries were written", wrote)
		}
	}
	if _, err := w.runs.Offers(t.Context(), storage.Read{}, "tnt_other", "office"); !fault.Is(err, fault.NotFound) {
		t.Errorf("offers of another tenant: %v", err)
	}
	f.Offers[0].Name = ""
	if _, _, err := w.runs.FetchCalls(t.Context(), tenantID, f, still); !fault.Is(err, fault.InvalidRequest) {
		t.Errorf("an offer without a name: %v", err)
	}
}

// A fetch names what it may not ask for.
func TestService_FetchCalls_refused(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	ok := toolqueue.Fetch{WorkerID: "wrk_a", Queue: "office"}
	for field, change := range map[string]func(*toolqueue.Fetch){
		"fetch.worker_id": func(f *toolqueue.Fetch) { f.WorkerID = "a/b" },
		"fetch.start_id":  func(f *toolqueue.Fetch) { f.StartID = "a/b" },
		"fetch.queue":     func(f *toolqueue.Fetch) { f.Queue = "" },
		"fetch.max":       func(f *toolqueue.Fetch) { f.Max = new(26) },
		"fetch.wait_ms":   func(f *toolqueue.Fetch) { f.WaitMS = 30_001 },
		"fetch.holding":   func(f *toolqueue.Fetch) { f.Holding = []string{"a b"} },
	} {
		f := ok
		change(&f)
		if _, _, err := w.runs.FetchCalls(t.Context(), tenantID, f, still); !fault.Is(err, fault.InvalidRequest) || fault.Of(err).Details["field"] != field {
			t.Errorf("%s: %v", field, err)
		}
	}
}
