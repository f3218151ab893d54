package run_test

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/run/toolqueue"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// mustPark starts a run and parks it with one call, and returns its lease from before and the call.
func (w *world) mustPark(t *testing.T, req run.Request, c service.OpenCall) (run.Lease, service.OpenCall) {
	t.Helper()
	l := w.mustLease(t, req)
	c.ID, c.ToolID, c.Input = id.New(id.ToolCall), "tool.ask", json.RawMessage(`{"question":"Well?"}`)
	a := service.Append{Lease: l, After: 1, Open: []service.OpenCall{c}, Park: true, Events: []event.Draft{
		draft(event.RunStarted, `{"status":"running","stack_id":"a","attempt":1}`),
		draft(event.RunWaiting, `{"calls":[{"tool_call_id":"`+c.ID+`","tool_id":"tool.ask","needs":"`+string(c.Needs)+`"}]}`),
	}}
	for range 2 { // the answer may be lost
		if last, err := w.runs.Append(t.Context(), a); err != nil || last != 3 {
			t.Fatalf("parked at %d: %v", last, err)
		}
	}
	return l, c
}

// slots returns how many runs of the tenant hold a slot, and how many wait without one.
func (w *world) slots(t *testing.T) (held, waiting int64) {
	t.Helper()
	err := w.store.View(t.Context(), storage.Read{}, func(s storage.Snapshot) (err error) {
		if held, err = quota.RunSlots(s, tenantID); err == nil {
			waiting, err = quota.WaitingRuns(s, tenantID)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return held, waiting
}

// A parked run has neither lease nor slot. Its outcome may be given again, but not changed, and lets it go on under a new lease.
func TestService_ResolveCall(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	l, c := w.mustPark(t, text("asks"), service.OpenCall{Needs: run.NeedsAnswer})
	if held, waiting := w.slots(t); held != 0 || waiting != 1 {
		t.Errorf("%d slots are held, and %d runs wait", held, waiting)
	}
	if _, err := w.runs.Load(t.Context(), l); !fault.Is(err, fault.Conflict) {
		t.Errorf("the worker still has its lease: %v", err)
	}
	calls, _, _, err := w.runs.ListCalls(t.Context(), storage.Read{}, tenantID, query.CallFilter{Needs: run.NeedsAnswer}, "", 0)
	if err != nil || len(calls) != 1 || calls[0].ID != c.ID {
		t.Fatalf("the list has %+v: %v", calls, err)
	}
	answer := run.Resolve{Output: json.RawMessage(`"yes"`)}
	for range 2 {
		if got, _, err := w.runs.ResolveCall(t.Context(), actor(tenantID), l.RunID, c.ID, answer); err != nil || string(got.Resolved.Output) != `"yes"` {
			t.Fatalf("resolved as %+v: %v", got, err)
		}
	}
	if _, _, err := w.runs.ResolveCall(t.Context(), actor(tenantID), l.RunID, c.ID, run.Resolve{Output: json.RawMessage(`"no"`)}); !fault.Is(err, fault.Conflict) {
		t.Errorf("another answer: %v", err)
	}
	if held, waiting := w.slots(t); held != 1 || waiting != 0 {
		t.Errorf("after the answer, %d slots are held, and %d runs wait", held, waiting)
	}
	l.Epoch++
	work, err := w.runs.Load(t.Context(), l)
	if err != nil || len(work.Journal) != 4 || work.Journal[3].Type != event.ToolCallCompleted {
		t.Errorf("the next worker reads %+v: %v", work, err)
	}
	if calls, _, _, err := w.runs.ListCalls(t.Context(), storage.Read{}, tenantID, query.CallFilter{}, "", 0); err != nil || len(calls) != 0 {
		t.Errorf("the list still has %+v: %v", calls, err)
	}
}

// The list of calls says until when each can get its outcome, also if nothing but the run's own end bounds it.
func TestService_ListCalls_deadline(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	now := time.Now()
	for name, c := range map[string]struct {
		maxWait int64
		until   time.Duration
		want    time.Duration // after the run was created; 0 for until
	}{
		"by the run's time-out":   {0, 0, time.Minute},
		"by its time to wait":     {3_600_000, 0, 61 * time.Minute},
		"by itself":               {3_600_000, time.Minute, 0},
		"by itself, but too late": {0, time.Hour, time.Minute},
	} {
		req := text("asks")
		req.Options.TimeoutMS, req.Options.MaxWaitMS = 60_000, c.maxWait
		open := service.OpenCall{Needs: run.NeedsAnswer}
		if c.until != 0 {
			open.Until = now.Add(c.until).Truncate(time.Millisecond)
		}
		l, _ := w.mustPark(t, req, open)
		want := open.Until
		if c.want != 0 {
			want = w.get(t.Context(), t, l.RunID).CreatedAt.Add(c.want)
		}
		calls, _, _, err := w.runs.ListCalls(t.Context(), storage.Read{}, tenantID, query.CallFilter{RunID: l.RunID}, "", 0)
		if err != nil || len(calls) != 1 || calls[0].Deadline == nil || !calls[0].Deadline.Equal(want) {
			t.Errorf("%s: want %v, the list has %+v: %v", name, want, calls, err)
		}
	}
}

// The answer to a question of a tool doesn't end the call: the run goes on, and makes the call again with it.
func TestService_ResolveCall_question(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	l, c := w.mustPark(t, text("asks"), service.OpenCall{Needs: run.NeedsAnswer, Question: json.RawMessage(`"state"`)})
	if _, _, err := w.runs.ResolveCall(t.Context(), actor(tenantID), l.RunID, c.ID, run.Resolve{Output: json.RawMessage(`{"n":1}`)}); err != nil {
		t.Fatal(err)
	}
	l.Epoch++
	work, err := w.runs.Load(t.Context(), l)
	if err != nil || len(work.Journal) != 4 || work.Journal[3].Type != event.ToolCallAnswered || string(work.Questions[c.ID]) != `"state"` || len(work.Open) != 0 {
		t.Errorf("the next worker reads %+v: %v", work, err)
	}
	if news, err := w.runs.LoadNews(t.Context(), l, 3); err != nil || len(news.Journal) != 1 || news.Journal[0].Sequence != 4 || string(news.Questions[c.ID]) != `"state"` {
		t.Errorf("since the third event there is %+v: %v", news, err)
	}
	l, c = w.mustPark(t, text("asks"), service.OpenCall{Needs: run.NeedsAnswer, Question: json.RawMessage(`"state"`)})
	if _, _, err := w.runs.ResolveCall(t.Context(), actor(tenantID), l.RunID, c.ID, run.Resolve{Error: &run.CallError{Message: "I don't know."}}); err != nil {
		t.Fatal(err)
	}
	l.Epoch++
	if work, err = w.runs.Load(t.Context(), l); err != nil || work.Journal[3].Type != event.ToolCallCompleted || len(work.Questions) != 0 {
		t.Errorf("without an answer, the next worker reads %+v: %v", work, err)
	}
}

// Nobody may resolve a call without the right to, or with an outcome of the wrong kind.
func TestService_ResolveCall_refused(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	l, c := w.mustPark(t, text("wants"), service.OpenCall{Needs: run.NeedsApproval})
	service := actor(tenantID)
	service.Auth.Scopes = tenancy.ScopesOf([]tenancy.Role{tenancy.RoleTenantService})
	stranger := actor("tnt_other")
	approve := run.Resolve{Decision: run.Approve}
	for name, one := range map[string]struct {
		by   tenancy.Actor
		call string
		r    run.Resolve
		want fault.Code
	}{
		"a service":     {service, c.ID, approve, fault.Forbidden},
		"a stranger":    {stranger, c.ID, approve, fault.NotFound},
		"no such call":  {actor(tenantID), "tcall_other", approve, fault.NotFound},
		"an answer":     {actor(tenantID), c.ID, run.Resolve{Output: json.RawMessage(`1`)}, fault.InvalidRequest},
		"no decision":   {actor(tenantID), c.ID, run.Resolve{Decision: "perhaps"}, fault.InvalidRequest},
		"two outcomes":  {actor(tenantID), c.ID, run.Resolve{Decision: run.Deny, Output: json.RawMessage(`1`)}, fault.InvalidRequest},
		"no outcome":    {actor(tenantID), c.ID, run.Resolve{}, fault.InvalidRequest},
		"a long reason": {actor(tenantID), c.ID, run.Resolve{Decision: run.Deny, Reason: string(make([]byte, 5000))}, fault.InvalidRequest},
	} {
		if _, _, err := w.runs.ResolveCall(t.Context(), one.by, l.RunID, one.call, one.r); !fault.Is(err, one.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Whatever a run waits for, it ends: a call by its own time, and the run by its deadline, which moves only as far as the run allows.
func TestReconciler_Parked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		w.store.Start()
		patient := text("waits")
		patient.Options.TimeoutMS, patient.Options.MaxWaitMS = 60_000, 3_600_000
		begun := time.Now()
		timer, _ := w.mustPark(t, patient, service.OpenCall{Needs: run.NeedsTimer, Until: begun.Add(30 * time.Minute)})
		unanswered, _ := w.mustPark(t, patient, service.OpenCall{Needs: run.NeedsAnswer, Until: begun.Add(10 * time.Minute)})
		forgotten, _ := w.mustPark(t, patient, service.OpenCall{Needs: run.NeedsAnswer})
		impatient := text("waits")
		impatient.Options.TimeoutMS = 60_000
		short, _ := w.mustPark(t, impatient, service.OpenCall{Needs: run.NeedsAnswer})

		time.Sleep(2 * time.Minute)
		if r := w.get(t.Context(), t, short.RunID); r.Status != run.Failed || r.Error.Code != string(fault.Timeout) {
			t.Errorf("a run whose deadline doesn't move is %s: %+v", r.Status, r.Error)
		}
		time.Sleep(9 * time.Minute)
		if r := w.get(t.Context(), t, unanswered.RunID); r.Waiting != nil && r.Waiting.For == run.ForCall {
			t.Errorf("a call whose time is over still waits: %+v", r.Waiting)
		}
		if r := w.get(t.Context(), t, timer.RunID); r.Waiting == nil || r.Waiting.For != run.ForCall || len(r.Waiting.Calls) != 1 {
			t.Errorf("too early for a timer: %+v", r.Waiting)
		}
		time.Sleep(20 * time.Minute)
		if r := w.get(t.Context(), t, timer.RunID); r.Waiting != nil && r.Waiting.For == run.ForCall || r.Deadline.Before(begun.Add(31*time.Minute)) {
			t.Errorf("after the timer it waits for %+v until %v", r.Waiting, r.Deadline)
		}
		time.Sleep(time.Hour)
		if r := w.get(t.Context(), t, forgotten.RunID); r.Status != run.Failed {
			t.Errorf("a run that nobody answers is %s", r.Status)
		}
		if _, waiting := w.slots(t); waiting != 0 {
			t.Errorf("%d runs wait", waiting)
		}
	})
}

// If a run's time is over while a tool worker has its call, nobody may repeat the run without a look at what the call has done.
func TestReconciler_Parked_uncertain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		w.store.Start()
		short := text("calls")
		short.Options.TimeoutMS = 20_000
		for _, repeatable := range []bool{false, true} {
			l, _ := w.mustPark(t, short, service.OpenCall{Needs: run.NeedsResult, Served: run.Served{Queue: "office", TimeoutMS: 60_000, Repeatable: repeatable}})
			got, _, err := w.runs.FetchCalls(t.Context(), tenantID, toolqueue.Fetch{WorkerID: "wrk_a", Queue: "office"}, nil)
			if err != nil || len(got.Calls) != 1 {
				t.Fatalf("fetched %+v: %v", got, err)
			}
			time.Sleep(25 * time.Second)
			if r := w.get(t.Context(), t, l.RunID); r.Status != run.Failed || r.Error.Retryable != repeatable || (r.Error.Details["outcome"] == "unknown") == repeatable {
				t.Errorf("repeatable %v: it is %s, %+v", repeatable, r.Status, r.Error)
			}
		}
	})
}

// A run that would exceed the tenant's waiting runs keeps its slot, and a canceled one gives up what it has.
func TestCommands_Park_limited(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{Runs: tenancy.RunQuotas{MaxWaitingRuns: new(int64(1))}})
	first, _ := w.mustPark(t, text("one"), service.OpenCall{Needs: run.NeedsAnswer})
	second, _ := w.mustPark(t, text("two"), service.OpenCall{Needs: run.NeedsAnswer})
	if held, waiting := w.slots(t); held != 1 || waiting != 1 {
		t.Errorf("%d slots are held, and %d runs wait", held, waiting)
	}
	for _, l := range []run.Lease{first, second} {
		if r, _, _, err := w.runs.Cancel(t.Context(), actor(tenantID), l.RunID); err != nil || r.Status != run.Canceled {
			t.Errorf("canceled: %+v, %v", r, err)
		}
	}
	if held, waiting := w.slots(t); held != 0 || waiting != 0 {
		t.Errorf("after the end, %d slots are held, and %d runs wait", held, waiting)
	}
}

// When a model answers again, a few of the runs that wait for theirs go on at once, and others when those have got their answers.
func TestCommands_Append_modelBack(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	patient := text("waits")
	patient.Options.TimeoutMS = 600_000
	for range 5 {
		l := w.mustLease(t, patient)
		if _, err := w.runs.Append(t.Context(), service.Append{Lease: l, After: 1, Park: true, PauseMS: 45_000, Events: []event.Draft{
			draft(event.RunStarted, `{"status":"running","stack_id":"a","attempt":1}`),
		}}); err != nil {
			t.Fatal(err)
		}
	}
	l := w.mustLease(t, text("goes on"))
	for i, waits := range []int64{2, 0} {
		if _, err := w.runs.Append(t.Context(), service.Append{Lease: l, After: uint64(i + 1), ModelBack: true, Events: []event.Draft{
			draft(event.RunStarted, `{"status":"running","stack_id":"a","attempt":1}`),
		}}); err != nil {
			t.Fatal(err)
		}
		if _, waiting := w.slots(t); waiting != waits {
			t.Errorf("%d runs still wait, want %d", waiting, waits)
		}
	}
}

// A run that waits long for its model has neither worker nor slot, goes on by itself, and its deadline stays.
func TestReconciler_Paused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		w.store.Start()
		patient := text("waits")
		patient.Options.TimeoutMS, patient.Options.MaxWaitMS = 600_000, 3_600_000
		pause := func() run.Lease {
			l := w.mustLease(t, patient)
			a := service.Append{Lease: l, After: 1, Park: true, PauseMS: 45_000, Events: []event.Draft{
				draft(event.RunStarted, `{"status":"running","stack_id":"a","attempt":1}`),
			}}
			if _, err := w.runs.Append(t.Context(), a); err != nil {
				t.Fatal(err)
			}
			return l
		}
		l, canceled := pause(), pause()
		before := w.get(t.Context(), t, l.RunID)
		if until := before.Waiting; until == nil || until.For != run.ForModel || until.Until == nil || time.Until(*until.Until) != 45*time.Second {
			t.Errorf("waits for %+v", before.Waiting)
		}
		if held, waiting := w.slots(t); held != 0 || waiting != 2 {
			t.Errorf("%d slots are held, and %d runs wait", held, waiting)
		}
		if r, _, _, err := w.runs.Cancel(t.Context(), actor(tenantID), canceled.RunID); err != nil || r.Status != run.Canceled {
			t.Errorf("canceled: %+v, %v", r, err)
		}
		time.Sleep(44 * time.Second)
		if r := w.get(t.Context(), t, l.RunID); r.Waiting == nil || r.Waiting.For != run.ForModel {
			t.Errorf("too early, it waits for %+v", r.Waiting)
		}
		time.Sleep(2 * time.Second)
		if r := w.get(t.Context(), t, l.RunID); r.Waiting != nil && r.Waiting.For == run.ForModel {
			t.Errorf("after the pause, it waits for %+v", r.Waiting)
		}
		if held, waiting := w.slots(t); held != 1 || waiting != 0 {
			t.Errorf("after the pause, %d slots are held, and %d runs wait", held, waiting)
		}
		if after := w.get(t.Context(), t, l.RunID); !after.Deadline.Equal(before.Deadline) {
			t.Errorf("the deadline moved from %v to %v", before.Deadline, after.Deadline)
		}
	})
}

// An approval may be given again after the call has gone to a tool worker, as if it had not gone on meanwhile.
func TestService_ResolveCall_approvedBefore(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	l, c := w.mustPark(t, text("wants"), service.OpenCall{Needs: run.NeedsApproval})
	approve := func() error {
		_, _, err := w.runs.ResolveCall(t.Context(), actor(tenantID), l.RunID, c.ID, run.Resolve{Decision: run.Approve, Reason: "fine"})
		return err
	}
	if err := approve(); err != nil {
		t.Fatal(err)
	}
	l.Epoch++
	c.Needs = run.NeedsResult
	if _, err := w.runs.Append(t.Context(), service.Append{Lease: l, After: 4, Open: []service.OpenCall{c}, Events: []event.Draft{
		draft(event.RunStarted, `{"status":"running","stack_id":"a","attempt":2}`),
	}}); err != nil {
		t.Fatal(err)
	}
	if err := approve(); err != nil {
		t.Errorf("approved again: %v", err)
	}
	if _, _, err := w.runs.ResolveCall(t.Context(), actor(tenantID), l.RunID, c.ID, run.Resolve{Decision: run.Deny}); !fault.Is(err, fault.Conflict) {
		t.Errorf("denied after it was approved: %v", err)
	}
}

// Whoever comes too late with an outcome reads who was faster, and how, also after the run has ended.
func TestService_ResolveCall_late(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	for name, c := range map[string]struct {
		needs       run.Needs
		first, then run.Resolve
		want        string
	}{
		"approved": {run.NeedsApproval, run.Resolve{Decision: run.Approve}, run.Resolve{Decision: run.Deny}, "The tool call was already approved by usr_one."},
		"denied":   {run.NeedsApproval, run.Resolve{Decision: run.Deny, Reason: "no"}, run.Resolve{Decision: run.Approve}, "The tool call was already denied by usr_one."},
		"answered": {run.NeedsAnswer, run.Resolve{Output: json.RawMessage(`1`)}, run.Resolve{Output: json.RawMessage(`2`)}, "The tool call was already answered by usr_one."},
		"nobody":   {run.NeedsApproval, run.Resolve{}, run.Resolve{Decision: run.Deny}, "The run is already canceled; no more events can be added."},
	} {
		l, call := w.mustPark(t, text(name), service.OpenCall{Needs: c.needs})
		late := func() string {
			_, _, err := w.runs.ResolveCall(t.Context(), actor(tenantID), l.RunID, call.ID, c.then)
			if !fault.Is(err, fault.Conflict) {
				t.Fatalf("%s: %v", name, err)
			}
			return fault.Of(err).Message
		}
		if name != "nobody" {
			w.mustResolve(t, l, call, c.first)
			if got := late(); got != c.want {
				t.Errorf("%s, while the run goes on: %s", name, got)
			}
		}
		if _, _, _, err := w.runs.Cancel(t.Context(), actor(tenantID), l.RunID); err != nil {
			t.Fatal(err)
		}
		if got := late(); got != c.want {
			t.Errorf("%s, after the run's end: %s", name, got)
		}
	}
}

// Only the answer to a question is checked against the schema in the call's input. The input of another tool may have such a member too.
func TestService_ResolveCall_schema(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{}, func(o *wiring.Options) {
		o.Checks.CheckAnswer = func(json.RawMessage, json.RawMessage) error {
			return fault.Invalid("resolve.output", "It doesn't fit.")
		}
	})
	for needs, want := range map[run.Needs]fault.Code{run.NeedsAnswer: fault.InvalidRequest, run.NeedsResult: ""} {
		l, c := w.mustPark(t, text(string(needs)), service.OpenCall{Needs: needs})
		_, _, err := w.runs.ResolveCall(t.Context(), actor(tenantID), l.RunID, c.ID, run.Resolve{Output: json.RawMessage(`1`)})
		if (want == "") != (err == nil) || want != "" && !fault.Is(err, want) {
			t.Errorf("%s: %v", needs, err)
		}
	}
}

// A new leader finds a run that an earlier release has dropped from the deadline index.
func TestReview_Unscheduled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		unschedule := storage.Define(w.reg, "test.unschedule", unschedule)
		l, _ := w.mustPark(t, text("waits"), service.OpenCall{Needs: run.NeedsTimer, Until: time.Unix(0, 0)})
		if _, _, err := unschedule.Do(t.Context(), w.store, "", [2]string{tenantID, l.RunID}); err != nil {
			t.Fatal(err)
		}
		w.store.Start()
		time.Sleep(time.Second)
		if o := w.outcome(t, l.RunID); o == nil || o.Status != "ok" {
			t.Errorf("the timer ended with %+v", o)
		}
	})
}
