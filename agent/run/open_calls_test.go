package run_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/tenancy"
)

// mustRegister starts a run and registers a call for each need, and returns the run's lease and the calls. The worker goes on.
func (w *world) mustRegister(t *testing.T, needs ...run.Needs) (run.Lease, []service.OpenCall) {
	t.Helper()
	l := w.mustLease(t, text("asks"))
	var calls []service.OpenCall
	for _, one := range needs {
		calls = append(calls, service.OpenCall{ID: id.New(id.ToolCall), ToolID: "tool.ask", Needs: one, Input: json.RawMessage(`{}`)})
	}
	a := service.Append{Lease: l, After: 1, Events: []event.Draft{draft(event.RunStarted, `{"status":"running","stack_id":"a","attempt":1}`)}}
	if _, err := w.runs.Append(t.Context(), a); err != nil {
		t.Fatal(err)
	}
	for range 2 { // without events, and the answer may be lost
		if last, err := w.runs.Append(t.Context(), service.Append{Lease: l, After: 2, Open: calls}); err != nil || last != 2 {
			t.Fatalf("registered at %d: %v", last, err)
		}
	}
	return l, calls
}

func (w *world) mustResolve(t *testing.T, l run.Lease, c service.OpenCall, r run.Resolve) {
	t.Helper()
	if _, _, err := w.runs.ResolveCall(t.Context(), actor(tenantID), l.RunID, c.ID, r); err != nil {
		t.Fatal(err)
	}
}

func (w *world) park(t *testing.T, l run.Lease, after uint64) error {
	t.Helper()
	waiting := draft(event.RunWaiting, `{"calls":[]}`)
	_, err := w.runs.Append(t.Context(), service.Append{Lease: l, After: after, Park: true, Events: []event.Draft{waiting}})
	return err
}

// An outcome that comes before the run is parked is never lost: it is in the journal, the worker is told, and can't park without having
// read it.
func TestService_ResolveCall_leased(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	l, calls := w.mustRegister(t, run.NeedsAnswer)
	more, stop := w.runs.Follow(t.Context(), l, 2)
	defer stop()
	select {
	case <-more:
		t.Fatal("the journal has grown by itself")
	default:
	}
	w.mustResolve(t, l, calls[0], run.Resolve{Output: json.RawMessage(`1`)})
	select {
	case <-more:
	case <-time.After(time.Minute):
		t.Fatal("the worker isn't told")
	}
	err := w.park(t, l, 2)
	if last := fault.Of(err).Details["last_sequence"]; !fault.Is(err, fault.Conflict) || last != uint64(3) {
		t.Fatalf("parked although an outcome had come: %v", err)
	}
	work, err := w.runs.Load(t.Context(), l)
	if err != nil || len(work.Journal) != 3 || len(work.Open) != 0 {
		t.Errorf("the worker reads %+v: %v", work, err)
	}
	if err := w.park(t, l, 3); !fault.Is(err, fault.InvalidRequest) {
		t.Errorf("parked with nothing to wait for: %v", err)
	}
}

// A parked run gets a worker only when there is something to do: an approved call, or the last outcome.
func TestService_ResolveCall_wakes(t *testing.T) {
	answer, approve, deny := run.Resolve{Output: json.RawMessage(`1`)}, run.Resolve{Decision: run.Approve}, run.Resolve{Decision: run.Deny}
	for name, c := range map[string]struct {
		first run.Resolve
		wakes bool
	}{"an answer": {answer, false}, "a denial": {deny, false}, "an approval": {approve, true}} {
		t.Run(name, func(t *testing.T) {
			w := mustWorld(t, tenancy.Quotas{})
			l, calls := w.mustRegister(t, run.NeedsAnswer, run.NeedsApproval, run.NeedsAnswer)
			if err := w.park(t, l, 2); err != nil {
				t.Fatal(err)
			}
			first := calls[0]
			if c.first.Decision != "" {
				first = calls[1]
			}
			w.mustResolve(t, l, first, c.first)
			next := l
			next.Epoch++
			work, err := w.runs.Load(t.Context(), next)
			if woken := err == nil; woken != c.wakes {
				t.Fatalf("woken: %v (%v)", woken, err)
			}
			if c.wakes {
				if len(work.Open) != 2 || len(work.Approved) != 1 {
					t.Errorf("the worker reads %+v", work)
				}
				return
			}
			for _, one := range calls {
				if one.ID == first.ID {
					continue
				}
				if _, err := w.runs.Load(t.Context(), next); err == nil {
					t.Errorf("woken before %s", one.Needs)
				}
				w.mustResolve(t, l, one, map[run.Needs]run.Resolve{run.NeedsAnswer: answer, run.NeedsApproval: deny}[one.Needs])
			}
			if _, err := w.runs.Load(t.Context(), next); err != nil {
				t.Errorf("not woken by the last outcome: %v", err)
			}
		})
	}
}
