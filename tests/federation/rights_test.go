package federation_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const (
	thenEcho = "\n/call tool.echo {}"
	sleeping = `/call tool.wait {"seconds":3600}` + thenEcho
	patient  = `"run_options":{"max_wait_ms":7200000}`
)

func waits(what string) func(harness.Answer) bool {
	return func(a harness.Answer) bool { return a.Str("run.waiting.for") == what || final(a) }
}

// wantNoEcho waits for the end of a run at globex, and checks that it has not called tool.echo.
func (c *couple) wantNoEcho(t *testing.T, runID string) {
	t.Helper()
	await(t, c.there.Client, runID, final)
	if slices.ContainsFunc(tell(t, c.there.Client, runID), func(e harness.Event) bool { return e.Str("tool_id") == "tool.echo" && e.Str("status") == "ok" }) {
		t.Error("the run has called its tool")
	}
}

// Rights that end while a forwarded run waits are not used afterwards, whichever side ends them.
//
// Requirements: P5.
func TestRights(t *testing.T) {
	t.Parallel()
	c := pairUp(t, 1)
	c.delegate(t, "tool.ask", "tool.wait")
	for _, test := range []struct {
		name string
		run  func(*testing.T, *couple)
	}{
		{"key before an answer", keyRevokedBeforeAnswer},
		{"key during a timer", keyRevokedDuringTimer},
		{"key before a turn", keyRevokedBeforeTurn},
		{"grant narrowed", grantNarrowed},
		{"grant changed just before a run", grantChangedBeforeRun},
		{"grant withdrawn", grantWithdrawn},
		{"answer without a grant", answerWithoutGrant},
		{"peering revoked", peeringRevoked}, // for good, so it is the last
	} {
		t.Run(test.name, func(t *testing.T) { test.run(t, c) })
	}
}

func wantForbidden(t *testing.T, c *harness.Client, runID string) {
	t.Helper()
	if a := await(t, c, runID, final); a.Str("run.error.code") != "forbidden" {
		t.Errorf("the run ended as %s", a.Body)
	}
}

func keyRevokedBeforeAnswer(t *testing.T, c *couple) {
	ann, revoke := c.here.Revocable(t, "usr_ann")
	id := ann.Ask(t, c.there.Agent, asking+thenEcho, patient)
	call := await(t, c.here.Client, id, waits("call")).Str("run.waiting.calls.0.tool_call_id")
	revoke()
	c.here.Do(t, "POST", resolvePath(id, call), harness.JSON(`{"resolve":{"output":"4711"}}`)) // the run may have ended
	wantForbidden(t, c.here.Client, id)
	c.wantNoEcho(t, id)
}

func keyRevokedDuringTimer(t *testing.T, c *couple) {
	ann, revoke := c.here.Revocable(t, "usr_ann")
	id := ann.Ask(t, c.there.Agent, sleeping, patient)
	c.waitsForCall(t, id, "timer")
	revoke()
	wantForbidden(t, c.here.Client, id)
	c.wantNoEcho(t, id)
}

func keyRevokedBeforeTurn(t *testing.T, c *couple) {
	ann, revoke := c.here.Revocable(t, "usr_ann")
	first := c.here.Ask(t, c.there.Agent, asking, patient, `"conversation":{"id":"cnv_a"}`)
	await(t, c.here.Client, first, waits("call"))
	id := ann.Ask(t, c.there.Agent, thenEcho, `"conversation":{"id":"cnv_a","if_busy":"enqueue"}`)
	revoke()
	c.here.Want(t, 200, "POST", "/v1/runs/"+first+":cancel", nil)
	wantForbidden(t, c.here.Client, id)
	c.there.Want(t, 404, "GET", "/v1/runs/"+id, nil)
}

// awaitApproval creates a run whose call of tool.echo waits, and returns it with a function that approves the call at globex.
func (c *couple) awaitApproval(t *testing.T) (runID string, approve func()) {
	t.Helper()
	runID = c.here.Ask(t, c.there.Agent, thenEcho, patient, `"tooling":{"require_approval":["tool.echo"]}`)
	call := await(t, c.here.Client, runID, waits("call")).Str("run.waiting.calls.0.tool_call_id")
	return runID, func() {
		c.there.Want(t, 200, "POST", resolvePath(runID, call), harness.JSON(`{"resolve":{"decision":"approve"}}`))
	}
}

func grantNarrowed(t *testing.T, c *couple) {
	id, approve := c.awaitApproval(t)
	c.grant(t, map[string]any{"scopes": slices.DeleteFunc(slices.Clone(allScopes), func(s string) bool { return s == "tools:invoke" })})
	approve()
	c.wantNoEcho(t, id)
	c.grant(t, nil)
}

// grantChangedBeforeRun checks that a node which has acknowledged a grant admits the next run by it.
func grantChangedBeforeRun(t *testing.T, c *couple) {
	for range form.Pick(10, 250) {
		grantNarrowed(t, c) // which gives the scope back at its end, and needs it at its beginning
	}
}

func grantWithdrawn(t *testing.T, c *couple) {
	id, approve := c.awaitApproval(t)
	c.globex.Admin(t, 0).Want(t, 200, "PUT", "/v1/federation/peerings/"+c.peering+"/exports", harness.JSON(`{"exports":[]}`))
	approve()
	if a := await(t, c.there.Client, id, waits("quota")); a.Str("run.waiting.limit") != "grant.max_concurrent_runs" {
		t.Fatalf("without its grant, the run is %s", a.Body)
	}
	c.grant(t, nil)
	await(t, c.here.Client, id, status("completed"))
}

// answerWithoutGrant answers two runs while the grant is withdrawn. The answers are kept, but not that
// of a run whose creator loses its key meanwhile.
func answerWithoutGrant(t *testing.T, shared *couple) {
	c := shared.another(t, nil) // acme may still believe that the grant is withdrawn
	c.delegate(t, "tool.ask")
	ann, revoke := c.here.Revocable(t, "usr_ann")
	kept, dropped := c.here.Ask(t, c.there.Agent, asking, patient), ann.Ask(t, c.there.Agent, asking+thenEcho, patient)
	calls := map[string]string{kept: c.waitsForCall(t, kept, "answer"), dropped: c.waitsForCall(t, dropped, "answer")}
	c.globex.Admin(t, 0).Want(t, 200, "PUT", "/v1/federation/peerings/"+c.peering+"/exports", harness.JSON(`{"exports":[]}`))
	for id, call := range calls {
		c.here.Want(t, 200, "POST", resolvePath(id, call), harness.JSON(`{"resolve":{"output":"4711"}}`))
		if !harness.Poll(bound, 20*time.Millisecond, func() bool {
			return strings.Contains(c.acme.Nodes[0].Output(), `"tool_call_id":"`+call+`","error":"the peer returned 403`)
		}) {
			t.Fatal("globex doesn't refuse the answer")
		}
	}
	revoke()
	wantForbidden(t, c.here.Client, dropped)
	c.grant(t, nil)
	c.alike(t, kept, "4711")
	c.wantNoEcho(t, dropped)
}

func peeringRevoked(t *testing.T, shared *couple) {
	c := shared.another(t, nil) // acme may still believe that the grant is withdrawn
	c.delegate(t, "tool.wait")
	asleep := c.here.Ask(t, c.there.Agent, colleague(sleeping), patient)
	child := await(t, c.there.Client, asleep, waits("call")).Str("run.children.0.run_id")
	working := c.here.Ask(t, c.there.Agent, "/wait 2s\n"+sleeping, patient)
	await(t, c.here.Client, working, status("running"))
	c.globex.Admin(t, 0).Want(t, 204, "DELETE", "/v1/federation/peerings/"+c.peering, nil)
	for _, id := range []string{asleep, working} {
		wantForbidden(t, c.there.Client, id)
	}
	c.wantNoEcho(t, child)
	c.acme.Admin(t, 0).Want(t, 204, "DELETE", "/v1/federation/peerings/"+c.peering, nil)
	if a := await(t, c.here.Client, asleep, final); a.Str("run.error.details.reason") != "peering_revoked" {
		t.Errorf("at its origin, the run ended as %s", a.Body)
	}
}
