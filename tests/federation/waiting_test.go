package federation_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// equip gives globex's agent these tools besides tool.echo.
func (c *couple) equip(t *testing.T, tools ...string) {
	t.Helper()
	c.there.Want(t, 200, "PUT", "/v1/agents/"+c.there.Agent, map[string]any{"agent": map[string]any{
		"name": "waits", "model_ref": "tier:fast", "tool_ids": append([]string{"tool.echo"}, tools...),
	}})
}

// approving has each call of tool.echo wait for an approval, and asking has the agent ask a question.
var approving = map[string]any{"tooling": map[string]any{"require_approval": []string{"tool.echo"}}}

const asking = `/call tool.ask {"question":"Which order?"}`

// createWith creates a run of globex's agent at acme that may wait for a minute, with more members in the request.
func (c *couple) createWith(t *testing.T, text string, more map[string]any) string {
	t.Helper()
	body := harness.Body(text, map[string]any{"run_options": map[string]any{"max_wait_ms": 60_000}})
	maps.Copy(body, more)
	return c.at(0).Want(t, 201, "POST", "/v1/agents/"+c.there.Agent+"/runs", body).Str("run.run_id")
}

// waitsForCall waits until acme knows that a run waits at globex for a call, and holds nothing for it. It returns the call's id.
func (c *couple) waitsForCall(t *testing.T, runID, needs string) string {
	t.Helper()
	a := await(t, c.at(0), runID, func(a harness.Answer) bool { return a.Str("run.waiting.for") == "call" })
	if a.Str("run.status") != "running" || a.Str("run.waiting.calls.0.needs") != needs {
		t.Fatalf("it waits for something else: %s", a.Body)
	}
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		metrics := harness.NewClient(c.acme.Nodes[0].AdminURL(), "").Want(t, 200, "GET", "/metrics", nil)
		return strings.Contains(string(metrics.Body), "\nagentos_active_relays 0\n")
	}) {
		t.Error("a relay goes on while its run waits")
	}
	return a.Str("run.waiting.calls.0.tool_call_id")
}

func resolvePath(runID, callID string) string {
	return "/v1/runs/" + runID + "/calls/" + callID + ":resolve"
}

// alike checks that a run was completed with output, and that both organisations have the same journal and the same deadline of it.
func (c *couple) alike(t *testing.T, runID, output string) {
	t.Helper()
	here := tell(t, c.at(0), runID)
	if last := here[len(here)-1]; last.Type != "agentos.run.completed" || !strings.Contains(last.Str("output.text"), output) {
		t.Errorf("it ended with %s: %v", last.Type, last.Payload)
	}
	if diff := same(here, tell(t, c.there.Client, runID)); diff != "" {
		t.Error(diff)
	}
	times := func(cl *harness.Client) (time.Time, time.Duration) {
		a := cl.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
		created, _ := time.Parse(time.RFC3339, a.Str("run.created_at"))
		deadline, err := time.Parse(time.RFC3339, a.Str("run.deadline"))
		if err != nil {
			t.Fatal(err)
		}
		return created, deadline.Sub(created)
	}
	created, allowedHere := times(c.at(0))
	arrived, allowedThere := times(c.there.Client)

	underWay := arrived.Sub(created) // globex gets only the time that is left
	if diff := allowedHere - allowedThere; diff < -time.Second || diff > underWay+time.Second {
		t.Errorf("the two deadlines differ by %v, although the run was under way for %v", diff, underWay)
	}
}

// A run waits at another organisation as it does at home: for approvals of the people there, for answers of those who created it, for tool workers and
// agents there. Neither side holds anything meanwhile, and whatever is stopped while it waits, it goes on once.
//
// Requirements: P5.
func TestWaiting(t *testing.T) {
	t.Parallel()
	c := pairUp(t, 1)
	c.there.Want(t, 201, "PUT", "/v1/tools/tool.colleague", map[string]any{"tool": map[string]any{"kind": "agent", "config": map[string]any{"agent_id": c.there.Agent}}})
	c.equip(t, "tool.ask", "tool.wait", "tool.colleague")
	for _, test := range []func(*testing.T, *couple){movesDeadline, helpedThere, namesRequester, answeredFromHome, canceledWhileWaiting, approvedThere} {
		test(t, c) // not a subtest: nodes that it starts again go on
	}
}

func approvedThere(t *testing.T, c *couple) {
	id := c.createWith(t, `/call tool.echo {"refund":30}`, approving)
	call := c.waitsForCall(t, id, "approval")
	decision := map[string]any{"resolve": map[string]any{"decision": "approve"}}
	if a := c.at(0).Do(t, "POST", resolvePath(id, call), decision); a.Status != 409 || a.Str("error.details.peer") != "globex" {
		t.Errorf("acme approves without a grant: %d %s", a.Status, a.Body)
	}
	for _, n := range []*harness.Node{c.acme.Nodes[0], c.globex.Nodes[0]} {
		n.Kill(t)
		n.Launch(t)
		n.AwaitReady(t)
	}
	c.there.Want(t, 200, "POST", resolvePath(id, call), decision)
	c.alike(t, id, "30")
}

func answeredFromHome(t *testing.T, c *couple) {
	id := c.createWith(t, asking, nil)
	call := c.waitsForCall(t, id, "answer")
	answer := map[string]any{"resolve": map[string]any{"output": "4711"}}
	if a := c.there.Want(t, 200, "GET", "/v1/calls", nil); len(a.At("calls").([]any)) != 0 {
		t.Errorf("globex is asked: %s", a.Body)
	}
	if a := c.there.Do(t, "POST", resolvePath(id, call), answer); a.Status != 409 {
		t.Errorf("globex answers: %d %s", a.Status, a.Body)
	}
	list := c.at(0).Want(t, 200, "GET", "/v1/calls", nil)
	if list.Str("calls.0.tool_call_id") != call || list.Str("calls.0.input.question") != "Which order?" {
		t.Errorf("acme is asked %s", list.Body)
	}
	c.proxy.Cut()
	for range 2 {
		c.at(0).Want(t, 200, "POST", resolvePath(id, call), answer)
	}
	c.at(0).Want(t, 409, "POST", resolvePath(id, call), map[string]any{"resolve": map[string]any{"output": "4712"}})
	c.acme.Nodes[0].Kill(t)
	c.acme.Nodes[0].Launch(t)
	c.acme.Nodes[0].AwaitReady(t)
	c.proxy.Heal()
	c.alike(t, id, "4711")
}

func canceledWhileWaiting(t *testing.T, c *couple) {
	id := c.createWith(t, asking, nil)
	call := c.waitsForCall(t, id, "answer")
	c.at(0).Want(t, 200, "POST", "/v1/runs/"+id+":cancel", nil)
	await(t, c.at(0), id, status("canceled"))
	await(t, c.there.Client, id, status("canceled"))
	if a := c.at(0).Do(t, "POST", resolvePath(id, call), map[string]any{"resolve": map[string]any{"output": 1}}); a.Status != 409 {
		t.Errorf("a late answer: %d %s", a.Status, a.Body)
	}
}

func helpedThere(t *testing.T, c *couple) {
	c.seesWaiting(t, `/call tool.colleague {"text":"/wait 1h"}`, "run")

	id := c.createWith(t, `/call tool.colleague {"text":"/wait 2s\n/say helped"}`, nil)
	c.alike(t, id, "helped")
}

// seesWaiting creates a run whose call outlasts any stall, checks that acme knows what the call needs,
// and cancels the run.
func (c *couple) seesWaiting(t *testing.T, text, needs string) {
	t.Helper()
	id := c.createWith(t, text, nil)
	c.waitsForCall(t, id, needs)

	c.at(0).Want(t, 200, "POST", "/v1/runs/"+id+":cancel", nil)
	await(t, c.at(0), id, status("canceled"))
}

func movesDeadline(t *testing.T, c *couple) {
	c.seesWaiting(t, `/call tool.wait {"seconds":50}`, "timer")

	timeout := form.Pick(60_000, 4000) // in the long form, the run completes only if its deadline moves
	id := c.createWith(t, `/call tool.wait {"seconds":5}`, map[string]any{"run_options": map[string]any{"timeout_ms": timeout, "max_wait_ms": 60_000}})
	c.alike(t, id, "")

	a := c.at(0).Want(t, 200, "GET", "/v1/runs/"+id, nil)
	created, _ := time.Parse(time.RFC3339, a.Str("run.created_at"))
	deadline, _ := time.Parse(time.RFC3339, a.Str("run.deadline"))
	if got := deadline.Sub(created).Milliseconds(); got <= int64(timeout) {
		t.Errorf("got a deadline after %d ms, want one that has moved beyond %d ms", got, timeout)
	}
}

// With calls:approve in the grant, those who created the run approve its calls too.
func TestWaiting_Granted(t *testing.T) {
	t.Parallel()
	c := pairUp(t, 1)
	c.grant(t, map[string]any{"scopes": append([]string{"calls:approve"}, allScopes...)})
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		return strings.Contains(string(c.acme.Admin(t, 0).Want(t, 200, "GET", "/v1/federation/peerings/"+c.peering, nil).Body), "calls:approve")
	}) {
		t.Fatal("acme doesn't hear of the grant")
	}
	for _, decision := range []string{"approve", "deny"} {
		id := c.createWith(t, `/call tool.echo {"refund":30}`, approving)
		call := c.waitsForCall(t, id, "approval")
		if a := c.at(0).Want(t, 200, "GET", "/v1/calls", nil); fmt.Sprint(a.At("calls.0.input.refund")) != "30" {
			t.Errorf("acme is to approve %s", a.Body)
		}
		c.at(0).Want(t, 200, "POST", resolvePath(id, call), map[string]any{"resolve": map[string]any{"decision": decision}})
		want := map[string]string{"approve": "ok", "deny": "denied"}[decision]
		for _, e := range tell(t, c.at(0), id) {
			if e.Type == "agentos.tool.call.completed" && e.Str("status") != want {
				t.Errorf("%s leads to %v", decision, e.Payload)
			}
		}
	}
}
