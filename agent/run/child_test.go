package run_test

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// mustCall registers a call of an agent, as a worker does, and returns it.
func (w *world) mustCall(t *testing.T, l run.Lease, after uint64, agentID string) service.OpenCall {
	t.Helper()
	work, err := w.runs.Load(t.Context(), l)
	if err != nil {
		t.Fatal(err)
	}
	c := service.OpenCall{ID: id.New(id.ToolCall), ToolID: "tool.helper", Needs: run.NeedsRun, Input: json.RawMessage(`{"text":"help"}`), StepID: id.New(id.Step)}
	c.Child = &service.Child{RunID: id.New(id.Run), AgentID: agentID, Text: "help"}
	if err := w.runs.PrepareChild(t.Context(), &work.Assignment, "00f067aa0ba902b7", c.Child); err != nil {
		t.Fatal(err)
	}
	requested := draft(event.ToolCallRequested, `{"tool_call_id":"`+c.ID+`","tool_id":"tool.helper","input":{},"timeout_ms":1}`)
	a := service.Append{Lease: l, After: after, Open: []service.OpenCall{c}, Events: []event.Draft{requested}}
	for range 2 { // the answer may be lost
		if last, err := w.runs.Append(t.Context(), a); err != nil || last != after+1 {
			t.Fatalf("called at %d: %v", last, err)
		}
	}
	return c
}

// mustChild returns the lease of a run that a call has created.
func (w *world) mustChild(t *testing.T, c service.OpenCall) run.Lease {
	t.Helper()
	l := run.Lease{TenantID: tenantID, RunID: c.Child.RunID, SessionID: w.session.id, Epoch: 1}
	if _, err := w.runs.Load(t.Context(), l); err != nil {
		t.Fatal(err)
	}
	return l
}

func (w *world) lastOf(t *testing.T, l run.Lease) event.Envelope {
	t.Helper()
	work, err := w.runs.Load(t.Context(), l)
	if err != nil {
		t.Fatal(err)
	}
	return work.Journal[len(work.Journal)-1]
}

func done() event.Draft {
	return draft(event.RunCompleted, `{"status":"completed","output":{"type":"text","text":"done"}}`)
}

// A call of an agent creates one run, whose end is the call's outcome. It has its parent's time and rights, and what it spends is in its parent's sum.
func TestChild_WholeLife(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	req := text("delegates")
	req.Options.TimeoutMS = 60_000
	parent := w.mustLease(t, req)
	w.mustAppend(t, parent, 1, started())
	c := w.mustCall(t, parent, 2, agentID)
	child := w.mustChild(t, c)
	w.mustAppend(t, child, 1, started())
	r := w.get(t.Context(), t, child.RunID)
	if top := w.get(t.Context(), t, parent.RunID); r.ParentRunID != parent.RunID || r.Input.Text != "help" || r.Deadline.After(top.Deadline) || top.Deadline.Sub(r.Deadline) > time.Second {
		t.Errorf("the child is %+v, below %+v", r, top)
	}
	w.mustAppend(t, child, 2, draft(event.ModelRequested, `{}`),
		draft(event.ModelCompleted, `{"usage":{"input_tokens":2,"output_tokens":3,"total_tokens":5,"cost_usd":0.5}}`), done())
	var outcome struct {
		Status string
		Output struct{ Text string }
		By     string
	}
	if last := w.lastOf(t, parent); last.Type != event.ToolCallCompleted || json.Unmarshal(last.Payload, &outcome) != nil || outcome.Output.Text != "done" || outcome.By != child.RunID {
		t.Errorf("the parent is told %s %s", last.Type, last.Payload)
	}
	top := w.get(t.Context(), t, parent.RunID)
	if top.TotalUsage == nil || top.TotalUsage.TotalTokens != 5 || top.Usage.TotalTokens != 0 || len(top.Children) != 1 || top.Children[0].ID != child.RunID {
		t.Errorf("the parent is %+v", top)
	}
	list, _, _, err := w.runs.List(t.Context(), storage.Read{}, tenantID, query.Filter{ParentRunID: parent.RunID}, "", 0)
	if err != nil || len(list) != 1 || list[0].ID != child.RunID {
		t.Errorf("its children are %+v: %v", list, err)
	}
}

// A call whose run can't be created ends with the reason, which the model reads.
func TestChild_Refused(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	if _, _, _, err := w.catalog.PutAgent(t.Context(), actor(tenantID), agent.Agent{ID: "agt_off", Status: agent.Inactive}); err != nil {
		t.Fatal(err)
	}
	for agentID, code := range map[string]fault.Code{"agt_missing": fault.NotFound, "agt_off": fault.Conflict} {
		parent := w.mustLease(t, text("delegates"))
		w.mustAppend(t, parent, 1, started())
		c := w.mustCall(t, parent, 2, agentID)
		var outcome struct {
			Status string
			Error  struct{ Details struct{ Code fault.Code } }
		}
		if last := w.lastOf(t, parent); json.Unmarshal(last.Payload, &outcome) != nil || outcome.Status != "error" || outcome.Error.Details.Code != code {
			t.Errorf("%s: %s", agentID, last.Payload)
		}
		if _, _, err := w.runs.Get(t.Context(), storage.Read{}, tenantID, c.Child.RunID); !fault.Is(err, fault.NotFound) {
			t.Errorf("%s: a run was created: %v", agentID, err)
		}
	}
}

// Agents that call each other come to an end.
func TestChild_Generations(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	l := w.mustLease(t, text("delegates"))
	for range 4 {
		w.mustAppend(t, l, 1, started())
		l = w.mustChild(t, w.mustCall(t, l, 2, agentID))
	}
	w.mustAppend(t, l, 1, started())
	w.mustCall(t, l, 2, agentID)
	var outcome struct {
		Error struct{ Details struct{ Code fault.Code } }
	}
	if last := w.lastOf(t, l); json.Unmarshal(last.Payload, &outcome) != nil || outcome.Error.Details.Code != fault.LoopDetected {
		t.Errorf("the fifth generation: %s %s", last.Type, last.Payload)
	}
}

// The end of a run cancels all runs below it, whoever works on them, and a call that takes too long cancels its own.
func TestChild_CanceledWithParent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{})
		w.store.Start()
		parent := w.mustLease(t, text("delegates"))
		w.mustAppend(t, parent, 1, started())
		leased := w.mustChild(t, w.mustCall(t, parent, 2, agentID))
		w.mustAppend(t, leased, 1, started())
		below := w.mustChild(t, w.mustCall(t, leased, 2, agentID))
		ended := w.mustChild(t, w.mustCall(t, parent, 3, agentID))
		w.mustAppend(t, ended, 1, started(), done())
		w.mustAppend(t, parent, 5, draft(event.RunCanceled, `{"status":"canceled","by":"usr_one"}`))
		time.Sleep(time.Second)
		r := w.get(t.Context(), t, leased.RunID)
		if r.Status != run.Running || r.CancelRequestedAt == nil {
			t.Errorf("the leased child is %+v", r)
		}
		w.mustAppend(t, leased, 4, draft(event.RunCanceled, `{"status":"canceled","by":"usr_one"}`))
		time.Sleep(time.Second)
		if r := w.get(t.Context(), t, below.RunID); r.CancelRequestedAt == nil {
			t.Errorf("the run below the child is %+v", r)
		}
		if r := w.get(t.Context(), t, ended.RunID); r.Status != run.Completed {
			t.Errorf("the child that had ended is %+v", r)
		}
	})
}

// A run whose parent took the tenant's last slot begins when there is one.
func TestChild_WaitsForSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{Runs: tenancy.RunQuotas{MaxConcurrentRuns: count(1)}})
		w.store.Start()
		parent := w.mustLease(t, text("delegates"))
		w.mustAppend(t, parent, 1, started())
		first, second := w.mustCall(t, parent, 2, agentID), w.mustCall(t, parent, 3, agentID)
		r := w.get(t.Context(), t, first.Child.RunID)
		if held, waiting := w.slots(t); r.Waiting == nil || r.Waiting.For != run.ForQuota || held != 1 || waiting != 2 {
			t.Errorf("%d slots are held, %d runs wait, and the child waits for %+v", held, waiting, r.Waiting)
		}
		if err := w.park(t, parent, 4); err != nil {
			t.Fatal(err)
		}
		for _, c := range []service.OpenCall{first, second} {
			time.Sleep(10 * time.Second)
			if held, _ := w.slots(t); held != 1 {
				t.Errorf("%d slots are held", held)
			}
			child := w.mustChild(t, c)
			w.mustAppend(t, child, 1, started(), done())
		}
		if r := w.get(t.Context(), t, parent.RunID); r.Waiting != nil {
			t.Errorf("the parent waits for %+v", r.Waiting)
		}
	})
}

// However few runs a tenant may have, agents that call each other don't wait for each other's slots for ever, and a slot that becomes free is
// used at once.
func TestChild_NeverBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := mustWorld(t, tenancy.Quotas{Runs: tenancy.RunQuotas{MaxConcurrentRuns: count(1), MaxWaitingRuns: count(1)}})
		w.store.Start()
		soon := func() { time.Sleep(100 * time.Millisecond) }
		top := w.mustLease(t, text("delegates"))
		w.mustAppend(t, top, 1, started())
		middle, another := w.mustCall(t, top, 2, agentID), w.mustCall(t, top, 3, agentID)
		if last := w.lastOf(t, top); last.Type != event.ToolCallCompleted {
			t.Errorf("a second run waits, although only one may: %s", last.Type)
		}
		if _, _, err := w.runs.Get(t.Context(), storage.Read{}, tenantID, another.Child.RunID); !fault.Is(err, fault.NotFound) {
			t.Errorf("the refused run: %v", err)
		}
		if err := w.park(t, top, 5); err != nil {
			t.Fatal(err)
		}
		soon()
		m := w.mustChild(t, middle)
		w.mustAppend(t, m, 1, started())
		below := w.mustCall(t, m, 2, agentID)
		if err := w.park(t, m, 3); err != nil {
			t.Fatal(err)
		}
		soon()
		w.mustAppend(t, w.mustChild(t, below), 1, started(), done())
		if r := w.get(t.Context(), t, m.RunID); r.Waiting != nil {
			t.Errorf("the run in the middle waits for %+v", r.Waiting)
		}
	})
}

// A seller must not refuse a child run for overload, because its parent has been accepted.
func TestChild_BacklogExempt(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	parent := w.mustLease(t, text("delegates"))
	w.mustAppend(t, parent, 1, started())
	child := w.mustChild(t, w.mustCall(t, parent, 2, agentID))

	for lease, want := range map[run.Lease]bool{parent: false, child: true} {
		work, err := w.runs.Load(t.Context(), lease)
		if err != nil {
			t.Fatal(err)
		}
		if work.BacklogExempt != want {
			t.Errorf("child: %v: got BacklogExempt %v, want %v", work.Child, work.BacklogExempt, want)
		}
	}
}
