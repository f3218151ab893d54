package run_test

import (
	"encoding/json"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/run/toolqueue"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// fetchOne fetches for a worker that keeps sessions.
func (w *world) fetchOne(t *testing.T, worker string, wait time.Duration, sessions ...string) *toolqueue.Fetched {
	t.Helper()
	f := toolqueue.Fetch{WorkerID: worker, StartID: worker, Queue: "office", WaitMS: wait.Milliseconds(), Sessions: append([]string{}, sessions...)}
	got, _, err := w.runs.FetchCalls(t.Context(), tenantID, f, still)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// mustParkWith parks a run that waits for n calls like c.
func (w *world) mustParkWith(t *testing.T, c service.OpenCall, n int) run.Lease {
	t.Helper()
	a := service.Append{Lease: w.mustLease(t, text("works")), After: 1, Park: true, Events: []event.Draft{
		draft(event.RunStarted, `{"status":"running","stack_id":"a","attempt":1}`), draft(event.RunWaiting, `{"calls":[]}`),
	}}
	for range n {
		c.ID, c.ToolID, c.Input = id.New(id.ToolCall), "tool.s.count", json.RawMessage(`{}`)
		a.Open = append(a.Open, c)
	}
	if _, err := w.runs.Append(t.Context(), a); err != nil {
		t.Fatal(err)
	}
	return a.Lease
}

// sessionsLost returns session_lost of a run's outcomes.
func (w *world) sessionsLost(t *testing.T, runID string) (lost []bool) {
	t.Helper()
	err := w.store.View(t.Context(), storage.Read{}, func(r storage.Snapshot) error {
		hot, err := readHot(r, tenantID, runID)
		if err != nil {
			return err
		}
		journal, err := readJournal(r, tenantID, runID, hot.Sequence)
		for _, e := range journal {
			var p payload.ToolCallCompleted
			if e.Type == event.ToolCallCompleted && json.Unmarshal(e.Payload, &p) == nil {
				lost = append(lost, p.SessionLost)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return lost
}

// The calls of a run stay with the worker that has its session, without holding up other runs. When
// that worker is gone, another gets them, and the model is told.
func TestService_FetchCalls_sessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		w.store.Start()
		time.Sleep(time.Minute)
		served := work(false)
		served.Name = "count"
		l := w.mustParkWith(t, served, 3)
		complete := func(worker string, wait time.Duration) {
			t.Helper()
			got := w.fetchOne(t, worker, wait)
			if len(got.Calls) != 1 || got.Calls[0].RunID != l.RunID {
				t.Fatalf("%s got %+v, want a call of %s", worker, got, l.RunID)
			}
			by := actor(tenantID)
			by.Auth.Scopes = []tenancy.Scope{tenancy.ToolsServe}
			if _, _, err := w.runs.ResolveCall(t.Context(), by, l.RunID, got.Calls[0].ID, run.Resolve{Output: json.RawMessage("1")}); err != nil {
				t.Fatal(err)
			}
		}
		complete("wrk_a", 0)

		time.Sleep(time.Millisecond) // the queue is ordered by time
		other, _ := w.mustPark(t, text("other"), served)
		got := w.fetchOne(t, "wrk_b", 0, l.RunID, "run_unknown")
		if len(got.Calls) != 1 || got.Calls[0].RunID != other.RunID || !slices.Equal(got.Ended, []string{"run_unknown"}) {
			t.Fatalf("another worker got %+v", got)
		}
		complete("wrk_a", 0)

		if got := w.fetchOne(t, "wrk_c", 10*time.Second); len(got.Calls) > 0 {
			t.Fatalf("a third worker got %+v too early", got)
		}
		complete("wrk_c", 30*time.Second)
		if lost := w.sessionsLost(t, l.RunID); !slices.Equal(lost, []bool{false, false, true}) {
			t.Errorf("session_lost of the outcomes: %v", lost)
		}
	})
}
