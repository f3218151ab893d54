package onenode_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// payments is an HTTP tool, tool.pay, that counts its requests.
type payments struct {
	tn    *harness.Tenant
	url   string
	count atomic.Int64
}

const pay = `/call tool.pay {"amount":30}`

func newPayments(t *testing.T, tn *harness.Tenant) *payments {
	t.Helper()
	p := &payments{tn: tn}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		p.count.Add(1)
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"paid":true}`)
	}))
	t.Cleanup(server.Close)
	p.url = server.URL
	p.define(t, "/", "")
	calling(t, tn, "tool.pay", "tool.ask", "tool.wait")
	return p
}

// define puts the tool with a path and further members.
func (p *payments) define(t *testing.T, path, members string) {
	t.Helper()
	body := harness.JSON(`{"tool":{%s"kind":"http","config":{"url":%q}}}`, members, p.url+path)
	if a := p.tn.Do(t, "PUT", "/v1/tools/tool.pay", body); a.Status/100 != 2 {
		t.Fatalf("put the tool: %s", a.Body)
	}
}

func (p *payments) wantNone(t *testing.T) {
	t.Helper()
	if n := p.count.Load(); n != 0 {
		t.Errorf("the tool got %d requests", n)
	}
}

// A decision covers a call whatever its tool has become: a denied call is never made, nor one that
// nobody decided in time, and an approval doesn't carry over to another definition.
func TestRights_DecisionsHold(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, members, path, decision, status string }{
		{name: "denied", path: "/", decision: "deny", status: "denied"},
		{name: "undecided", members: `"wait_ms":3000,`, path: "/", status: "timeout"},
		{name: "approved for another address", path: "/other", decision: "approve"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			tn := suite.Tenant(t, nil)
			p := newPayments(t, tn)
			p.define(t, "/", `"approval":"always",`+c.members)
			id := tn.Create(t, pay, nil)
			call := awaitCall(t, tn, id)
			p.define(t, c.path, "")
			if c.decision != "" {
				tn.Want(t, 200, "POST", resolvePath(call), harness.JSON(`{"resolve":{"decision":%q}}`, c.decision))
			}
			if c.status == "" {
				if !harness.Poll(soon, 20*time.Millisecond, func() bool {
					return tn.Want(t, 200, "GET", "/v1/calls", nil).Str("calls.0.needs") == "approval" || p.count.Load() > 0
				}) {
					t.Error("the call doesn't wait for another approval")
				}
			} else if e := outcomeOf(t, tn.Journal(t, id)); e.Str("status") != c.status {
				t.Errorf("the call ended with %s", e.Raw)
			}
			p.wantNone(t)
		})
	}
}

func wantForbidden(t *testing.T, tn *harness.Tenant, runID string) {
	t.Helper()
	events := tn.Journal(t, runID)
	if last := events[len(events)-1]; last.Str("error.code") != "forbidden" {
		t.Errorf("the run ended with %s", last.Raw)
	}
}

// A turn whose principal lost its key while it was enqueued does nothing.
func TestRights_RevokedBeforeTurn(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	p := newPayments(t, tn)
	ann, revoke := tn.Revocable(t, "usr_ann")
	call := awaitCall(t, tn, tn.Ask(t, tn.Agent, `/call tool.ask {"question":"Which?"}`, `"conversation":{"id":"cnv_a"}`))
	id := ann.Ask(t, tn.Agent, pay, `"conversation":{"id":"cnv_a","if_busy":"enqueue"}`)
	revoke()
	tn.Want(t, 200, "POST", resolvePath(call), harness.JSON(`{"resolve":{"output":"This."}}`))
	wantForbidden(t, tn, id)
	p.wantNone(t)
}

// Rights are also looked up after a wait during which another call kept the run at its worker.
func TestRights_RevokedBesideAnotherCall(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	p := newPayments(t, tn)
	p.define(t, "/", `"approval":"always",`)
	slow := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-r.Context().Done():
		case <-t.Context().Done():
		}
	}))
	t.Cleanup(slow.Close)
	tn.Want(t, 201, "PUT", "/v1/tools/tool.slow", harness.JSON(`{"tool":{"kind":"http","config":{"url":%q}}}`, slow.URL))
	calling(t, tn, "tool.pay", "tool.slow")
	ann, revoke := tn.Revocable(t, "usr_ann")
	id := ann.Ask(t, tn.Agent, "/call tool.slow {}\n/and tool.pay {}", `"run_options":{"max_parallel_calls":2,"timeout_ms":20000}`)
	var call any
	if !harness.Poll(soon, 20*time.Millisecond, func() bool {
		call = tn.Want(t, 200, "GET", "/v1/calls", nil).At("calls.0")
		return call != nil
	}) {
		t.Fatal("no call waits")
	}
	revoke()
	tn.Want(t, 200, "POST", resolvePath(call), harness.JSON(`{"resolve":{"decision":"approve"}}`))
	wantForbidden(t, tn, id)
	p.wantNone(t)
}

// A run whose child ends quickly enough to find it still at its worker doesn't continue either.
func TestRights_RevokedDuringChild(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	p := newPayments(t, tn)
	tn.Want(t, 201, "PUT", "/v1/tools/tool.self", harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":%q}}}`, tn.Agent))
	calling(t, tn, "tool.self", "tool.pay", "tool.ask")
	ann, revoke := tn.Revocable(t, "usr_ann")
	id := ann.Ask(t, tn.Agent, fmt.Sprintf(`/call tool.self {"text":%q}`, `/call tool.ask {"question":"Well?"}`)+"\n"+pay)
	awaitEvent(t, tn.Client, id, "tool.call.requested")
	revoke()
	child := tn.Want(t, 200, "GET", "/v1/runs/"+id, nil).Str("run.children.0.run_id")
	tn.Do(t, "POST", "/v1/runs/"+child+":cancel", nil) // it may have failed already
	wantForbidden(t, tn, id)
	p.wantNone(t)
}

// A call that waited for a tool worker isn't handed out once its principal has lost its key.
func TestRights_RevokedBeforeFetch(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	tn.Want(t, 201, "PUT", "/v1/tools/tool.crm", harness.JSON(`{"tool":{"kind":"worker","config":{"queue":"crm"}}}`))
	calling(t, tn, "tool.crm")
	ann, revoke := tn.Revocable(t, "usr_ann")
	id := ann.Ask(t, tn.Agent, "/call tool.crm {}")
	awaitEvent(t, tn.Client, id, "tool.call.requested") // its worker still has the run
	revoke()
	worker := tn.Issue(t, "svc_worker", []string{"tenant_worker"}, nil)
	if a := fetch(t, worker, "crm", "wrk_a", 0); a.At("calls.0") != nil {
		t.Fatalf("the worker got %s", a.Body)
	}
	wantForbidden(t, tn, id)
}

// A timer for any time in the past ends at once.
func TestCalls_TimerInThePast(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	calling(t, tn, "tool.wait")
	for _, until := range []string{"1970-01-01T00:00:00Z", "1970-01-01T01:00:00.0004+01:00", "1969-12-31T23:59:59Z", "0001-01-01T00:00:00Z"} {
		id := tn.Ask(t, tn.Agent, fmt.Sprintf(`/call tool.wait {"until":%q}`, until))
		if e := outcomeOf(t, tn.Journal(t, id)); e.Str("status") != "ok" {
			t.Errorf("%s: %s", until, e.Raw)
		}
	}
	for _, until := range []string{"0000-01-01T00:00:00+14:00", "9999-12-31T23:59:59-14:00"} { // no years of RFC 3339 in UTC
		id := tn.Ask(t, tn.Agent, fmt.Sprintf(`/call tool.wait {"until":%q}`, until))
		if e := outcomeOf(t, tn.Journal(t, id)); e.Str("error.code") != "invalid_request" {
			t.Errorf("%s: %s", until, e.Raw)
		}
	}
}

// What policy has refused doesn't become history, whether it was an input, the result of a tool, or
// the input of a turn that never reached its model.
func TestConversations_AfterRefusal(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	tn.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_own",
		harness.JSON(`{"ruleset":{"deny":[{"name":"Zephyr","pattern":"Zephyr","direction":"in"}]}}`))
	tn.Want(t, 200, "PUT", "/v1/agents/"+tn.Agent,
		harness.JSON(`{"agent":{"policy_id":"pol_own","tool_ids":["tool.kv.get","tool.ask"]}}`))
	tn.Want(t, 201, "PUT", "/v1/memory/kv/name", harness.JSON(`{"value":"Zephyr"}`))
	const turn = `"conversation":{"id":"cnv_a","if_busy":"enqueue"}`
	say := func(text, wantCode string) string {
		t.Helper()
		events := tn.Journal(t, tn.Ask(t, tn.Agent, text, turn))
		last := events[len(events)-1]
		if last.Str("error.code") != wantCode {
			t.Fatalf("%q ended with %s", text, last.Raw)
		}
		return last.Str("output.text")
	}
	say("first", "")
	say("Zephyr", "policy_blocked")
	say("second", "")
	say(`/call tool.kv.get {"key":"name"}`, "policy_blocked")
	say("third", "")

	asking := tn.Ask(t, tn.Agent, `/call tool.ask {"question":"Which?"}`, turn)
	call := awaitCall(t, tn, asking)
	tn.Want(t, 200, "POST", resolvePath(call), harness.JSON(`{"resolve":{"output":"This."}}`))
	tn.Journal(t, asking)
	tn.Journal(t, tn.Ask(t, tn.Agent, "Zephyr", turn, `"run_options":{"timeout_ms":1}`))
	tn.Journal(t, tn.Ask(t, tn.Agent, "refused for the turn before, if that was too short for its model", turn))
	history := say("/history", "")
	for _, said := range []string{"first", "second", "tool.kv.get", "third", "Which?"} {
		if !strings.Contains(history, said) {
			t.Errorf("the history lacks %q: %s", said, history)
		}
	}
}

// A child with the largest input and output ends in one command, with its parent's call.
func TestCalls_LargeChild(t *testing.T) {
	t.Parallel()
	d := harness.Up(t, suite.Binary(t))
	tn := harness.NewTenant(t, d.Admin(t), nil)
	tn.Want(t, 201, "PUT", "/v1/tools/tool.self", harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":%q}}}`, tn.Agent))
	calling(t, tn, "tool.self")
	id := tn.Ask(t, tn.Agent, fmt.Sprintf("/call tool.self {\"text\":%q}\n/say done", strings.Repeat("word ", 44_000)))
	if e := outcomeOf(t, tn.Journal(t, id)); len(e.Str("output.text")) < 220_000 {
		t.Errorf("the call ended with %.300s", e.Raw)
	}
	if log := d.Log(); strings.Contains(log, "failed to store run's final event") {
		t.Errorf("the node logged:\n%s", log)
	}
}

// The question of a child, also a late one, makes an A2A task need input, and the answer reaches the child.
//
// Requirements: P10.
func TestA2A_ChildAsks(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	tn.Want(t, 201, "PUT", "/v1/tools/tool.self", harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":%q}}}`, tn.Agent))
	tn.Want(t, 200, "PUT", "/v1/agents/"+tn.Agent,
		harness.JSON(`{"agent":{"a2a":"tenant","tool_ids":["tool.self","tool.ask"],"run_defaults":{"timeout_ms":25000}}}`))
	send := func(messageID, taskID, text string) harness.Answer {
		t.Helper()
		return tn.Want(t, 200, "POST", "/a2a/"+tn.Agent, harness.JSON(`{"jsonrpc":"2.0","id":1,"method":"SendMessage","params":
			{"message":{"messageId":%q,"taskId":%q,"role":"ROLE_USER","parts":[{"text":%q}]}}}`, messageID, taskID, text), "A2A-Version", "1.0")
	}
	a := send("m1", "", fmt.Sprintf(`/call tool.self {"text":%q}`, "/wait 3s\n"+`/call tool.ask {"question":"Which order?"}`))
	if a.Str("result.task.status.state") != "TASK_STATE_INPUT_REQUIRED" || a.Str("result.task.status.message.parts.0.text") != "Which order?" {
		t.Fatalf("the task is %s", a.Body)
	}
	a = send("m2", a.Str("result.task.id"), "order 4711")
	if a.Str("result.task.status.state") != "TASK_STATE_COMPLETED" || !strings.Contains(a.Str("result.task.artifacts.0.parts.0.text"), "order 4711") {
		t.Errorf("after the answer, the task is %s", a.Body)
	}
	a = tn.Want(t, 200, "POST", "/a2a/"+tn.Agent, harness.JSON(`{"jsonrpc":"2.0","id":1,"method":"tasks/get",
		"params":{"id":%q}}`, a.Str("result.task.id")))
	if a.Str("result.history.1.parts.0.text") != "Which order?" || a.Str("result.history.2.parts.0.text") != "order 4711" {
		t.Errorf("the history lacks the child's question or its answer: %s", a.Body)
	}
}
