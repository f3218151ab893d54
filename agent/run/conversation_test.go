package run_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// turnOf returns a request for a turn of the conversation cnv.
func turnOf(input string, busy run.IfBusy) run.Request {
	req := text(input)
	req.Conversation = &run.Conversation{ID: "cnv", IfBusy: busy}
	return req
}

// first returns the lease that a run of mustLeaseOf's session has first.
func (w *world) first(runID string) run.Lease {
	return run.Lease{TenantID: tenantID, RunID: runID, SessionID: w.session.id, Epoch: 1}
}

// mustEnd lets a worker write these events, of which the last ends the run.
func (w *world) mustEnd(t *testing.T, l run.Lease, events ...event.Draft) {
	t.Helper()
	events = append([]event.Draft{draft(event.RunStarted, `{}`)}, events...)
	if _, err := w.runs.Append(t.Context(), service.Append{Lease: l, After: 1, Events: events}); err != nil {
		t.Fatal(err)
	}
}

func completed(answer string) event.Draft {
	return draft(event.RunCompleted, `{"status":"completed","output":{"type":"text","text":"`+answer+`"}}`)
}

func (w *world) waitsFor(t *testing.T, runID string) run.Waiting {
	t.Helper()
	if r := w.get(t.Context(), t, runID); r.Waiting != nil {
		return *r.Waiting
	}
	return run.Waiting{}
}

// The runs of a conversation have their turn one after the other, however the one before ends, and each gets what was said before.
func TestConversation_Order(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{Runs: tenancy.RunQuotas{MaxConcurrentRuns: new(int64(1))}})
	one := w.mustLease(t, turnOf("one", run.Reject))
	_, _, _, err := w.runs.Create(t.Context(), actor(tenantID), agentID, turnOf("no", ""), meta)
	if !fault.Is(err, fault.Conflict) || fault.Of(err).Details["run_id"] != one.RunID {
		t.Errorf("a second run at a time: %v %v", err, fault.Of(err).Details)
	}
	two, three := w.mustCreate(t, turnOf("two", run.Enqueue)), w.mustCreate(t, turnOf("three", run.Enqueue))
	if two.Waiting == nil || two.Waiting.For != run.ForConversation || two.Waiting.RunID != one.RunID {
		t.Errorf("the second run waits for %+v", two.Waiting)
	}
	four := w.mustCreate(t, turnOf("four", run.CancelBusy))
	if r := w.get(t.Context(), t, one.RunID); r.CancelRequestedAt == nil {
		t.Error("the unfinished run wasn't canceled")
	}
	if held, waiting := w.slots(t); held != 1 || waiting != 3 {
		t.Errorf("%d slots are held, and %d runs wait", held, waiting)
	}
	if _, _, _, err := w.runs.Cancel(t.Context(), actor(tenantID), three.ID); err != nil {
		t.Fatal(err)
	}
	if err := w.runs.Release(t.Context(), one); err != nil {
		t.Fatal(err)
	}
	for _, next := range []struct {
		runID  string
		events []event.Draft
		want   string
	}{
		{four.ID, []event.Draft{completed("4")}, "user one, assistant (I did not answer: the run was canceled.)"},
		{two.ID, []event.Draft{completed("2")}, "user one, assistant (I did not answer: the run was canceled.), user four, assistant 4"},
	} {
		work, err := w.runs.Load(t.Context(), w.first(next.runID))
		if err != nil {
			t.Fatalf("it isn't the turn of %s: %+v: %v", next.runID, w.waitsFor(t, next.runID), err)
		}
		if got := talk(work.History); got != next.want {
			t.Errorf("the worker gets %q, want %q", got, next.want)
		}
		w.mustEnd(t, w.first(next.runID), next.events...)
	}
	if held, waiting := w.slots(t); held != 0 || waiting != 0 {
		t.Errorf("after the last run, %d slots are held, and %d runs wait", held, waiting)
	}
	list, _, _, err := w.runs.List(t.Context(), storage.Read{}, tenantID, query.Filter{ConversationID: "cnv"}, "", 0)
	if err != nil || len(list) != 4 {
		t.Errorf("the list has %d runs: %v", len(list), err)
	}
}

func talk(h history.History) string {
	var said []string
	for _, m := range h.Messages {
		said = append(said, m.Role+" "+m.Content)
	}
	return strings.Join(said, ", ")
}

// A call that never got an outcome is closed, as models refuse a conversation in which one is open.
func TestConversation_OpenCalls(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	l := w.mustLease(t, turnOf("pay", run.Reject))
	call := func(id string) string {
		return `{"tool_call_id":"` + id + `","tool_id":"tool.pay","name":"pay","arguments":{}}`
	}
	w.mustEnd(
		t, l, draft(event.ModelRequested, `{}`),
		draft(event.ModelCompleted, `{"status":"ok","output":{"type":"chat","message":{"role":"assistant","content":""},"tool_calls":[`+call("a")+","+call("b")+","+call("c")+`]}}`),
		draft(event.ToolCallRequested, `{"tool_call_id":"a"}`), draft(event.ToolCallCompleted, `{"tool_call_id":"a","output":1}`),
		draft(event.ToolCallRequested, `{"tool_call_id":"b"}`),
		draft(event.RunFailed, `{"status":"failed","error":{"code":"timeout","message":"Too late."}}`),
	)
	next := w.mustCreate(t, turnOf("well?", run.Reject))
	h, _, err := w.runs.Context(t.Context(), storage.Read{}, tenantID, next.ID)
	if err != nil {
		t.Fatal(err)
	}
	want := []struct{ role, call, content string }{
		{"user", "", "pay"},
		{"assistant", "", ""},
		{"tool", "a", "1"},
		{"tool", "b", "may have had its effect"},
		{"tool", "c", "before the call was made"},
		{"assistant", "", "..."},
		{"user", "", "Too late.]\n\nwell?"},
	}
	for i, m := range h.Messages {
		if i >= len(want) || m.Role != want[i].role || m.ToolCallID != want[i].call || !strings.Contains(m.Content, want[i].content) {
			t.Errorf("message %d is %+v", i, m)
		}
	}
	if len(h.Messages) != len(want) {
		t.Errorf("there are %d messages, want %d", len(h.Messages), len(want))
	}
}

// Above the limit whole runs are left out, the oldest first. A forgotten conversation begins anew.
func TestConversation_Limits(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	w.session.id, w.session.free = w.mustSession(t, stackID, 1000), 1
	long := strings.Repeat("x", run.MaxInput-300)
	for i := range 6 {
		w.mustEnd(t, w.first(w.mustCreate(t, turnOf(fmt.Sprint(i, long), run.Reject)).ID), completed("yes"))
	}
	last := w.mustCreate(t, turnOf("last", run.Reject))
	work, err := w.runs.Load(t.Context(), w.first(last.ID))
	if err != nil || work.History.Dropped != 2 || len(work.History.Messages) != 8 || !strings.HasPrefix(work.History.Messages[0].Content, "2") {
		t.Errorf("%d runs are left out, and %d messages stay: %v", work.History.Dropped, len(work.History.Messages), err)
	}
	for i := range 17 {
		_, _, _, err := w.runs.Create(t.Context(), actor(tenantID), agentID, turnOf("more", run.Enqueue), meta)
		if (err != nil) != (i == 16) {
			t.Errorf("run %d that waits: %v", i, err)
		}
	}

	if _, err := w.runs.ForgetConversation(t.Context(), actor(tenantID), "cnv"); !fault.Is(err, fault.Conflict) {
		t.Errorf("a conversation with an unfinished run is forgotten: %v", err)
	}
	list, _, _, err := w.runs.List(t.Context(), storage.Read{}, tenantID, query.Filter{ConversationID: "cnv", Status: run.Queued}, "", 0)
	if err != nil || len(list) != 17 {
		t.Fatalf("%d runs are queued: %v", len(list), err)
	}
	for _, r := range slices.Concat(list) {
		if _, _, _, err := w.runs.Cancel(t.Context(), actor(tenantID), r.ID); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.runs.Release(t.Context(), w.first(last.ID)); err != nil {
		t.Fatal(err)
	}
	if _, err := w.runs.ForgetConversation(t.Context(), actor("tnt_other"), "cnv"); !fault.Is(err, fault.NotFound) {
		t.Errorf("another tenant's conversation: %v", err)
	}
	if _, err := w.runs.ForgetConversation(t.Context(), actor(tenantID), "cnv"); err != nil {
		t.Fatal(err)
	}
	anew := w.mustCreate(t, turnOf("anew", run.Reject))
	if work, err := w.runs.Load(t.Context(), w.first(anew.ID)); err != nil || len(work.History.Messages) != 0 || work.History.Dropped != 0 {
		t.Errorf("after it was forgotten, a run gets %+v: %v", work, err)
	}
	if list, _, _, err := w.runs.List(t.Context(), storage.Read{}, tenantID, query.Filter{ConversationID: "cnv"}, "", 0); err != nil || len(list) != 1 {
		t.Errorf("the list has %d runs: %v", len(list), err)
	}
}

// A repeated create returns its run, although the conversation has gone on, and isn't refused as busy by itself.
func TestConversation_Idempotency(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	req := turnOf("once", "")
	req.IdempotencyKey = "k"
	l := w.mustLease(t, req)
	for range 2 {
		r, replayed, _, err := w.runs.Create(t.Context(), actor(tenantID), agentID, req, meta)
		if err != nil || !replayed || r.ID != l.RunID {
			t.Errorf("repeated: %+v, %v, %v", r, replayed, err)
		}
		w.mustCreate(t, turnOf("more", run.Enqueue))
	}
	if raw, err := json.Marshal(w.get(t.Context(), t, l.RunID)); err != nil || !strings.Contains(string(raw), `"conversation_id":"cnv"`) {
		t.Errorf("the run is %s: %v", raw, err)
	}
}

// The time of a run that waits for its turn begins with the turn.
func TestConversation_Deadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		w.store.Start()
		long := turnOf("long", run.Reject)
		long.Options.TimeoutMS = time.Hour.Milliseconds()
		one := w.mustLease(t, long)
		short := turnOf("short", run.Enqueue)
		short.Options.TimeoutMS = 1000
		two := w.mustCreate(t, short)
		time.Sleep(20 * time.Second)
		w.mustEnd(t, one, completed("done"))
		work, err := w.runs.Load(t.Context(), w.first(two.ID))
		if left := time.Until(work.Deadline); err != nil || left != time.Second {
			t.Fatalf("%v is left of the run's second: %v", left, err)
		}
		time.Sleep(20 * time.Second)
		if r := w.get(t.Context(), t, two.ID); r.Status != run.Failed || r.Error.Code != "timeout" {
			t.Errorf("after its time, the run is %s, %+v", r.Status, r.Error)
		}
	})
}

// A vendor that refuses its own answer as input would otherwise fail every later turn.
func TestConversation_RefusedAnswer(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	const refusal = `"error":{"code":"invalid_request","message":"Bad input."}`
	w.mustEnd(t, w.mustLease(t, turnOf("one", run.Reject)), completed("odd"))
	for failed := range 4 {
		l := w.first(w.mustCreate(t, turnOf("next", run.Reject)).ID)
		work, err := w.runs.Load(t.Context(), l)
		if err != nil || strings.Contains(talk(work.History), "odd") != (failed < 2) || !strings.Contains(talk(work.History), "user one") {
			t.Fatalf("after %d refusals the worker gets %q: %v", failed, talk(work.History), err)
		}
		w.mustEnd(t, l, draft(event.ModelCompleted, `{"status":"error","route":{"backend":"b"},`+refusal+`}`),
			draft(event.RunFailed, `{"status":"failed",`+refusal+`}`))
	}
}
