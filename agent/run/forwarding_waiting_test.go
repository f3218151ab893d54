package run_test

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// remoteWait is a run that waits for a call at globex, as its origin has it.
type remoteWait struct {
	*world
	t      *testing.T
	runID  string
	lease  run.Lease
	leases <-chan run.Lease
	f      *outbound.Forward
	last   uint64
	began  time.Time // by globex's clock
	notify storage.Call[[]run.News, int]
}

// mustWaitThere creates a run whose calls are approved or answered, as needs says, at a target that has a clock of its own.
func mustWaitThere(t *testing.T, needs string, target run.Target, o run.RunOptions) *remoteWait {
	t.Helper()
	target.Waiting = true
	w := mustWorld(t, tenancy.Quotas{}, func(o *wiring.Options) { o.Placer = forwarding{target} })
	r := &remoteWait{world: w, t: t, began: time.Now().Add(-time.Hour).Truncate(time.Millisecond)}
	r.notify = storage.Define(w.reg, "test.notify", func(tx storage.Tx, news []run.News) (int, error) {
		return w.commands.Outbound.Notify(tx, globex.PeeringID, news)
	})
	node := w.mustOpen(t, stackID, 2)
	r.leases = node.Relays()
	waitFor(t, func() bool { return node.ID() != "" })
	req := text("hi")
	req.Options = o
	r.runID = w.mustCreate(t, req).ID
	r.lease = mustNext(t, r.leases)
	if err := w.runs.Offer(t.Context(), r.lease, 0, "", id.New(id.Event)); err != nil {
		t.Fatal(err)
	}
	r.f = mustForward(t, w.runs, r.lease)
	r.last = r.f.Last
	r.relay(r.began, draft(event.RunStarted, `{"status":"running","stack_id":"stk_g1","attempt":1}`),
		draft(event.ModelCompleted, `{"output":{"tool_calls":[{"tool_call_id":"tcall_1","tool_id":"tool.ask","name":"ask","arguments":{"question":"Well?"}}]}}`),
		draft(event.RunWaiting, `{"calls":[{"tool_call_id":"tcall_1","tool_id":"tool.ask","needs":"`+needs+`"}]}`))
	return r
}

// relay adds events that globex has written at the time at.
func (r *remoteWait) relay(at time.Time, drafts ...event.Draft) {
	r.t.Helper()
	head := r.f.Head()
	a := outbound.Relay{Lease: r.lease, Attempt: 1, After: r.last}
	for i := range drafts {
		a.Events = append(a.Events, event.AppendEnvelope(nil, &head, &drafts[i], r.last+uint64(i)+1, at))
	}
	last, err := r.runs.Relay(r.t.Context(), a)
	if err != nil {
		r.t.Fatal(err)
	}
	r.last = last
}

func (r *remoteWait) letGo(want bool) {
	r.t.Helper()
	if gone, err := r.runs.LetGo(r.t.Context(), r.lease, r.last); gone != want || err != nil {
		r.t.Fatalf("let go: %v, %v", gone, err)
	}
}

// tell says that globex's journal has events up to sequence, and returns of how many runs that was heard.
func (r *remoteWait) tell(sequence uint64) int {
	r.t.Helper()
	found, _, err := r.notify.Do(r.t.Context(), r.store, "", []run.News{{TenantID: tenantID, RunID: r.runID, Sequence: sequence}, {TenantID: tenantID, RunID: "run_other", Sequence: 1}})
	if err != nil {
		r.t.Fatal(err)
	}
	return found
}

// A run that waits at another organisation holds neither slot nor relay, and its deadline moves by the time that it has waited there, whatever the clock
// here says.
func TestLetGo(t *testing.T) {
	r := mustWaitThere(t, "approval", globex, run.RunOptions{TimeoutMS: 60_000, MaxWaitMS: 90_000})
	before := r.get(t.Context(), t, r.runID)
	if w := before.Waiting; w == nil || w.For != run.ForCall || len(w.Calls) != 1 || w.Calls[0].Peer != "globex" {
		t.Fatalf("it waits for %+v", w)
	}
	if _, _, err := r.runs.ResolveCall(t.Context(), actor(tenantID), r.runID, "tcall_1", run.Resolve{Decision: run.Approve}); !fault.Is(err, fault.Conflict) {
		t.Errorf("approved without a grant: %v", err)
	}
	r.letGo(true)
	if held, waiting := r.slots(t); held != 0 || waiting != 1 {
		t.Errorf("%d slots are held, and %d runs wait", held, waiting)
	}
	if found := r.tell(r.last); found != 1 { // nothing new
		t.Errorf("%d runs were found", found)
	}
	r.tell(r.last + 1)
	r.lease = mustNext(t, r.leases)
	r.letGo(false) // there is an event to fetch
	r.relay(r.began.Add(80*time.Second), draft(event.ToolCallDecided, `{"tool_call_id":"tcall_1","decision":"approve","by":"usr_bob","reason":null}`))
	if held, waiting := r.slots(t); held != 1 || waiting != 0 {
		t.Errorf("%d slots are held, and %d runs wait", held, waiting)
	}
	if got := r.get(t.Context(), t, r.runID); got.Waiting != nil || got.Deadline.Sub(before.CreatedAt) != 140*time.Second {
		t.Errorf("it waits for %+v until %v", got.Waiting, got.Deadline.Sub(before.CreatedAt))
	}
	r.relay(r.began.Add(100*time.Second), draft(event.RunWaiting, `{"calls":[{"tool_call_id":"tcall_1","tool_id":"tool.ask","needs":"result"}]}`))
	r.relay(r.began.Add(time.Hour), draft(event.ToolCallCompleted, `{"tool_call_id":"tcall_1","status":"ok","output":1}`))
	if got := r.get(t.Context(), t, r.runID); got.Deadline.Sub(before.CreatedAt) != 150*time.Second {
		t.Errorf("the run may take %v", got.Deadline.Sub(before.CreatedAt))
	}
}

// A relay that lets go during the grace period must not postpone the end of a run whose executor is silent.
func TestLetGo_DuringGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := mustWaitThere(t, "approval", globex, run.RunOptions{TimeoutMS: 60_000})
		pass := func(d time.Duration) {
			r.ahead.Add(int64(d))
			if err := r.runs.Overrun(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		pass(70 * time.Second)
		r.letGo(true)
		pass(6 * time.Second)
		if got := r.get(t.Context(), t, r.runID); got.Status != run.Failed {
			t.Errorf("16 s after its deadline, the run is %s", got.Status)
		}
	})
}

// A run that leaves its limits to the executor's agent ends at the deadline that the executor has
// named, by the executor's clock, even if nothing more comes from there.
func TestLetGo_ExecutorDeadline(t *testing.T) {
	r := mustWaitThere(t, "approval", globex, run.RunOptions{})
	deadline := r.began.Add(2 * time.Hour).Format(time.RFC3339Nano)
	r.relay(r.began, draft(event.RunWaiting,
		`{"calls":[{"tool_call_id":"tcall_1","tool_id":"tool.ask","needs":"approval"}],"deadline":"`+deadline+`"}`))
	r.letGo(true)
	for _, step := range []struct {
		pass time.Duration
		want run.Status
	}{{115 * time.Minute, run.Running}, {6 * time.Minute, run.Failed}} {
		r.ahead.Add(int64(step.pass))
		if err := r.runs.Overrun(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := r.get(t.Context(), t, r.runID); got.Status != step.want {
			t.Fatalf("after %v more, the run is %s", step.pass, got.Status)
		}
	}
}

// What people here answer is kept until the executor's journal has it. A cancel needs a relay, too.
func TestLetGo_Unsent(t *testing.T) {
	r := mustWaitThere(t, "answer", globex, run.RunOptions{})
	calls, _, _, err := r.runs.ListCalls(t.Context(), storage.Read{}, tenantID, query.CallFilter{}, "", 0)
	if err != nil || len(calls) != 1 || string(calls[0].Input) != `{"question":"Well?"}` {
		t.Fatalf("the list has %+v: %v", calls, err)
	}
	r.letGo(true)
	answer := run.Resolve{Output: json.RawMessage(`"yes"`)}
	for range 2 {
		if _, _, err := r.runs.ResolveCall(t.Context(), actor(tenantID), r.runID, "tcall_1", answer); err != nil {
			t.Fatal(err)
		}
	}
	r.lease = mustNext(t, r.leases)
	if f := mustForward(t, r.runs, r.lease); len(f.Outcomes) != 1 || string(f.Outcomes[0].Resolved.Output) != `"yes"` {
		t.Errorf("to send: %+v", f.Outcomes)
	}
	r.letGo(false)
	if err := r.runs.ReopenCall(t.Context(), r.lease, "tcall_1", nil); err != nil {
		t.Fatal(err)
	}
	r.letGo(true)
	if _, _, _, err := r.runs.Cancel(t.Context(), actor(tenantID), r.runID); err != nil {
		t.Fatal(err)
	}
	r.lease = mustNext(t, r.leases)
	r.letGo(false)
	r.relay(r.began.Add(time.Minute), draft(event.RunCanceled, `{"status":"canceled","by":"usr_one"}`))
	if _, _, err := r.runs.ResolveCall(t.Context(), actor(tenantID), r.runID, "tcall_1", answer); !fault.Is(err, fault.Conflict) {
		t.Errorf("a late answer: %v", err)
	}
}
