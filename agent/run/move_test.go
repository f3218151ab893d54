package run_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/tenancy"
)

// mustCallTool returns the lease of a run with an open tool call, and that call.
func (w *world) mustCallTool(t *testing.T, req run.Request) (run.Lease, []run.UnsentCall) {
	t.Helper()
	l := w.mustLease(t, req)
	step := draft(event.StepStarted, `{"step_kind":"tool"}`)
	call := draft(event.ToolCallRequested, `{"tool_call_id":"call_1","tool_id":"tool.pay"}`)

	events := []event.Draft{started(), step, call}
	if _, err := w.runs.Append(t.Context(), service.Append{Lease: l, After: 1, Events: events}); err != nil {
		t.Fatal(err)
	}
	return l, []run.UnsentCall{{ID: "call_1", ToolID: "tool.pay", StepID: step.StepID}}
}

func (w *world) wantCanMove(t *testing.T, l run.Lease, want bool, when string) {
	t.Helper()
	if got, err := w.runs.CanMove(t.Context(), l); got != want || err != nil {
		t.Errorf("%s: got %t (%v), want %t", when, got, err, want)
	}
}

// TestCanMove checks that a run stays without another member.
func TestCanMove(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})

	l, _ := w.mustCallTool(t, text("hi"))
	w.wantCanMove(t, l, false, "alone")
	w.mustSession(t, "stk_drained", 0)
	w.wantCanMove(t, l, false, "beside a drained member")
	w.mustSession(t, "stk_other", 1)
	w.wantCanMove(t, l, true, "beside another member")
}

// TestMove_UnsentOnce checks that only one worker learns that a call is unsent. Otherwise the loss of
// that worker would repeat the call.
func TestMove_UnsentOnce(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	l, unsent := w.mustCallTool(t, text("hi"))
	w.mustSession(t, "stk_other", 1)

	wantUnsent := func(want int) *service.Work {
		t.Helper()
		work, err := w.runs.Load(t.Context(), (&twoTenants{world: w}).hot(l).Lease)
		if err != nil || len(work.Unsent) != want || work.SessionID == l.SessionID {
			t.Fatalf("got %+v (%v), want %d unsent calls at the other member", work, err, want)
		}
		return work
	}

	for range 2 { // as after a lost response
		if err := w.runs.Move(t.Context(), l, unsent); err != nil {
			t.Fatal(err)
		}
	}

	// A worker that has journaled nothing has made no call.
	if err := w.runs.Release(t.Context(), wantUnsent(1).Lease); err != nil {
		t.Fatal(err)
	}

	next := wantUnsent(1).Lease
	w.wantCanMove(t, next, false, "after both members")
	begins := service.Append{Lease: next, After: 4, Events: []event.Draft{started()}}
	if _, err := w.runs.Append(t.Context(), begins); err != nil {
		t.Fatal(err)
	}
	if err := w.runs.Release(t.Context(), next); err != nil {
		t.Fatal(err)
	}
	wantUnsent(0)
}

// TestMove_Timeout lets a run time out while it waits for another member. Its caller may repeat it.
func TestMove_Timeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		w.session.id, w.session.free = w.mustSession(t, "stk_busy", 1), 1
		w.mustCreate(t, text("takes the worker"))

		req := text("hi")
		req.Options.TimeoutMS = 5000
		l, unsent := w.mustCallTool(t, req)
		if err := w.runs.Move(t.Context(), l, unsent); err != nil {
			t.Fatal(err)
		}

		time.Sleep(10 * time.Second)
		if err := w.runs.Overrun(t.Context()); err != nil {
			t.Fatal(err)
		}

		got := w.get(t.Context(), t, l.RunID)
		if got.Status != run.Failed || strings.Contains(string(got.Error.Message), "taken effect") {
			t.Errorf("got %s with %+v, want a timeout without a doubt about the call", got.Status, got.Error)
		}
	})
}

// In a cluster of two, the member that a run has left may be the only one that reaches its model.
func TestMoves_End(t *testing.T) {
	var m run.Moves
	m.End("stk_a")
	if m.Any() {
		t.Errorf("got %+v for a run that has never moved, want that it still may", m)
	}

	m.Begin("stk_a", nil)
	m.Arrive()
	m.End("stk_b")
	if m.Avoided() != nil {
		t.Errorf("got %v, want that no member is avoided", m.Avoided())
	}
}
