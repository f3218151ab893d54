package onenode_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// calling gives the tenant's agent these tools besides the ones that it has.
func calling(t *testing.T, tn *harness.Tenant, tools ...string) {
	t.Helper()
	tn.Want(t, 200, "PUT", "/v1/agents/"+tn.Agent, map[string]any{"agent": map[string]any{
		"name": "calls", "model_ref": "tier:fast", "tool_ids": append([]string{"tool.echo"}, tools...),
	}})
}

// awaitCall waits until a run waits for a call, and returns the call as the list has it.
func awaitCall(t *testing.T, tn *harness.Tenant, runID string) any {
	t.Helper()
	a := awaitWaiting(t, tn.Client, runID)
	if a.Str("run.waiting.for") != "call" || a.Str("run.status") != "running" {
		t.Fatalf("waits for something else: %s", a.Body)
	}
	list := tn.Want(t, 200, "GET", "/v1/calls?run_id="+runID, nil)
	if len(list.At("calls").([]any)) != 1 || harness.At(list.At("calls.0"), "tool_call_id") != a.At("run.waiting.calls.0.tool_call_id") {
		t.Fatalf("the list %s isn't what the run waits for: %s", list.Body, a.Body)
	}
	return list.At("calls.0")
}

func resolvePath(call any) string {
	return "/v1/runs/" + harness.At(call, "run_id").(string) + "/calls/" + harness.At(call, "tool_call_id").(string) + ":resolve"
}

// outcomeOf returns the event that ended the run's only tool call, and checks that the run was completed.
func outcomeOf(t *testing.T, events []harness.Event) harness.Event {
	t.Helper()
	if last := events[len(events)-1]; last.Type != "agentos.run.completed" {
		t.Fatalf("ended with %s: %v", last.Type, last.Payload)
	}
	for _, e := range events {
		if e.Type == "agentos.tool.call.completed" {
			return e
		}
	}
	t.Fatalf("no tool call has ended: %v", harness.Types(events))
	return harness.Event{}
}

// A call that needs an approval waits without worker and slot until somebody decides, and has no effect before.
func TestCalls_Approval(t *testing.T) {
	t.Parallel()
	quotas := harness.UnlimitedQuotas()
	quotas["runs"] = map[string]any{"max_concurrent_runs": 1}
	tn := suite.Tenant(t, quotas)
	service := tn.Issue(t, "svc_shop", []string{"tenant_service"}, nil)
	for _, decision := range []string{"approve", "deny"} {
		id := tn.Create(t, `/call tool.echo {"refund":30}`, map[string]any{"tooling": map[string]any{"require_approval": []string{"tool.echo"}}})
		call := awaitCall(t, tn, id)
		if harness.At(call, "needs") != "approval" || fmt.Sprint(harness.At(call, "input.refund")) != "30" {
			t.Errorf("the call %v", call)
		}
		tn.Complete(t, "the slot is free", nil)

		body := map[string]any{"resolve": map[string]any{"decision": decision, "reason": "Checked."}}
		if a := service.Do(t, "POST", resolvePath(call), body); a.Status != 403 {
			t.Errorf("a service decides: %d %s", a.Status, a.Body)
		}
		first := tn.Want(t, 200, "POST", resolvePath(call), body)
		if first.Str("call.resolved.decision") != decision {
			t.Errorf("resolved: %s", first.Body)
		}
		events := tn.Journal(t, id)
		if again := tn.Do(t, "POST", resolvePath(call), body); again.Status != 409 && again.Status != 200 {
			t.Errorf("again: %d %s", again.Status, again.Body)
		}
		want := map[string]string{"approve": "ok", "deny": "denied"}[decision]
		if e := outcomeOf(t, events); e.Str("status") != want {
			t.Errorf("%s leads to %v", decision, e.Payload)
		}
		decided, requested := 0, 0
		for i, e := range events {
			switch e.Type {
			case "agentos.tool.call.decided":
				decided = i
			case "agentos.tool.call.requested":
				requested = i
			}
		}
		if decided == 0 || requested < decided {
			t.Errorf("the call was requested before the decision: %v", harness.Types(events))
		}
	}
}

// A question waits for an answer that fits its schema, through the loss of the node; and another tenant doesn't see it.
func TestCalls_Answer(t *testing.T) {
	t.Parallel()
	tn, other := suite.Tenant(t, nil), suite.Tenant(t, nil)
	calling(t, tn, "tool.ask")
	id := tn.Create(t, `/call tool.ask {"question":"Which order?","schema":{"type":"object","required":["order"]}}`, nil)
	call := awaitCall(t, tn, id)
	if a := other.Do(t, "POST", resolvePath(call), map[string]any{"resolve": map[string]any{"output": 1}}); a.Status != 404 {
		t.Errorf("another tenant answers: %d %s", a.Status, a.Body)
	}
	if a := other.Want(t, 200, "GET", "/v1/calls", nil); len(a.At("calls").([]any)) != 0 {
		t.Errorf("another tenant sees %s", a.Body)
	}
	for _, bad := range []map[string]any{{"output": "4711"}, {"decision": "approve"}, {}, {"output": 1, "error": map[string]any{"message": "no"}}} {
		if a := tn.Do(t, "POST", resolvePath(call), map[string]any{"resolve": bad}); a.Status != 400 {
			t.Errorf("%v: %d %s", bad, a.Status, a.Body)
		}
	}
	answer := map[string]any{"resolve": map[string]any{"output": map[string]any{"order": 4711}}}
	tn.Want(t, 200, "POST", resolvePath(call), answer)
	e := outcomeOf(t, tn.Journal(t, id))
	if e.Str("status") != "ok" || fmt.Sprint(harness.At(e.Payload, "output.order")) != "4711" || e.Str("by") == "" {
		t.Errorf("the outcome %v", e.Payload)
	}
}

// A run waits for a time without a worker, and moves its deadline only as far as it may.
func TestCalls_Timer(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	calling(t, tn, "tool.wait")
	const seconds = 2
	timeout := form.Pick(time.Minute, 1500*time.Millisecond) // in the long form, less than the wait
	options := map[string]any{"run_options": map[string]any{"timeout_ms": timeout.Milliseconds(), "max_wait_ms": 60_000}}
	began := time.Now()
	id := tn.Create(t, `/call tool.wait {"seconds":2}`, options)
	if e := outcomeOf(t, tn.Journal(t, id)); e.Str("status") != "ok" || time.Since(began) < seconds*time.Second {
		t.Errorf("after %v: %v", time.Since(began), e.Payload)
	}
	a := tn.Want(t, 200, "GET", "/v1/runs/"+id, nil)
	created, _ := time.Parse(time.RFC3339, a.Str("run.created_at"))
	deadline, _ := time.Parse(time.RFC3339, a.Str("run.deadline"))
	if moved := deadline.Sub(created) - timeout; moved < form.Pick(time.Millisecond, 1500*time.Millisecond) {
		t.Errorf("the deadline did not move: %s", a.Body)
	}

	id = tn.Create(t, `/call tool.wait {"seconds":3600}`, map[string]any{"run_options": map[string]any{"timeout_ms": 1000}})
	events := tn.Journal(t, id)
	if last := events[len(events)-1]; last.Type != "agentos.run.failed" || last.Str("error.code") != "timeout" {
		t.Errorf("ended with %s %v", last.Type, last.Payload)
	}
	if a := tn.Want(t, 200, "GET", "/v1/calls", nil); len(a.At("calls").([]any)) != 0 {
		t.Errorf("calls of ended runs wait: %s", a.Body)
	}
}

// A run that waits can be canceled, and its call no longer resolved.
func TestCalls_Cancel(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	calling(t, tn, "tool.ask")
	id := tn.Create(t, `/call tool.ask {"question":"Well?"}`, nil)
	call := awaitCall(t, tn, id)
	if a := tn.Want(t, 200, "POST", "/v1/runs/"+id+":cancel", nil); a.Str("run.status") != "canceled" {
		t.Errorf("canceled: %s", a.Body)
	}
	if a := tn.Do(t, "POST", resolvePath(call), map[string]any{"resolve": map[string]any{"output": "late"}}); a.Status != 409 {
		t.Errorf("an answer for a canceled run: %d %s", a.Status, a.Body)
	}
	tn.Complete(t, "and the next", nil)
}

// Calls of one answer overlap if the run allows it: they wait together, and each goes on as soon as it can.
func TestCalls_Parallel(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	calling(t, tn, "tool.ask", "tool.wait")
	text := "/call tool.ask {\"question\":\"Well?\"}\n/and tool.echo {\"paid\":1}\n/and tool.wait {\"seconds\":1}\n/and tool.echo {\"paid\":2}"
	id := tn.Create(t, text, map[string]any{
		"run_options": map[string]any{"max_parallel_calls": 3}, "tooling": map[string]any{"require_approval": []string{"tool.echo"}},
	})
	outcomes := map[any]any{"answer": map[string]any{"output": "yes"}, "approval": map[string]any{"decision": "approve"}}
	again := time.NewTicker(20 * time.Millisecond)
	defer again.Stop()
	for resolved := 0; resolved < 3; <-again.C { // the second approval is asked for when another call has ended
		if a := tn.Want(t, 200, "GET", "/v1/runs/"+id, nil); a.At("run.completed_at") != nil {
			t.Fatalf("ended before %d outcomes: %s", resolved, a.Body)
		}
		for _, call := range tn.Want(t, 200, "GET", "/v1/calls?run_id="+id, nil).At("calls").([]any) {
			if outcome, ok := outcomes[harness.At(call, "needs")]; ok {
				tn.Want(t, 200, "POST", resolvePath(call), map[string]any{"resolve": outcome})
				resolved++
			}
		}
	}
	events := tn.Journal(t, id)
	if err := harness.CheckJournal(events); err != nil {
		t.Error(err)
	}
	last := events[len(events)-1]
	if last.Type != "agentos.run.completed" || last.Str("output.text") != `{"paid":2}` {
		t.Errorf("ended with %s %v", last.Type, last.Payload)
	}
	open, most := 0, 0
	for _, e := range events {
		switch e.Type {
		case "agentos.tool.call.requested":
			open++
			most = max(most, open)
		case "agentos.tool.call.completed":
			open--
		}
	}
	if most < 2 || most > 3 {
		t.Errorf("%d calls at a time: %v", most, harness.Types(events))
	}
}

// A run that goes on after its principal has lost its rights ends, and says why.
func TestCalls_LostRights(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	calling(t, tn, "tool.ask")
	a := tn.Root.Want(t, 201, "POST", "/v1/admin/tenants/"+tn.ID+"/keys", map[string]any{"principal_id": "usr_leaves", "principal_type": "user", "roles": []string{"tenant_user"}})
	id := tn.As(a.Str("key.secret")).Want(t, 201, "POST", "/v1/agents/"+tn.Agent+"/runs", harness.Body(`/call tool.ask {"question":"Well?"}`, nil)).Str("run.run_id")
	call := awaitCall(t, tn, id)
	tn.Root.Want(t, 204, "DELETE", "/v1/admin/tenants/"+tn.ID+"/keys/"+a.Str("key.key_id"), nil)
	tn.Want(t, 200, "POST", resolvePath(call), map[string]any{"resolve": map[string]any{"output": "yes"}})
	events := tn.Journal(t, id)
	if last := events[len(events)-1]; last.Type != "agentos.run.failed" || last.Str("error.code") != "forbidden" || !strings.Contains(last.Str("error.message"), "usr_leaves") {
		t.Errorf("ended with %s %v", last.Type, last.Payload)
	}
}
