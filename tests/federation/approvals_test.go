package federation_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// addRefund gives a tenant's agent tool.refund, which needs approvals and hands its input to an agent
// that repeats it.
func addRefund(t *testing.T, tn *harness.Tenant, separate bool) {
	t.Helper()
	tn.Want(t, 201, "PUT", "/v1/agents/agt_bank", harness.JSON(`{"agent":{}}`))
	tn.Want(t, 201, "PUT", "/v1/tools/tool.refund", harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":"agt_bank"},
		"approval":"always","separate_approver":%t,"input_schema":{"properties":{"amount":{"type":"integer"}}}}}`, separate))
	tn.Want(t, 200, "PUT", "/v1/agents/"+tn.Agent, harness.JSON(`{"agent":{"tool_ids":["tool.refund"]}}`))
}

const refund500 = `/call tool.refund {"amount":500}`

// approvalPath waits for a run's approval, and returns where it is given.
func approvalPath(t *testing.T, tn *harness.Tenant, runID string) string {
	t.Helper()
	list := awaitListed(t, tn, runID, "approval")
	return resolvePath(list.Str("calls.0.run_id"), list.Str("calls.0.tool_call_id"))
}

// editedAtOrigin checks that an edit crosses two borders, and that the executor's schema and
// deny rules refuse one.
func editedAtOrigin(t *testing.T, c *chain) {
	addRefund(t, c.last, false)
	c.last.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_bank", `{"ruleset":{"deny":[{"name":"sanctions","pattern":"Zephyr"}]}}`)
	c.last.Want(t, 200, "PUT", "/v1/agents/"+c.last.Agent, `{"agent":{"tool_ids":["tool.refund"],"policy_id":"pol_bank"}}`)
	for _, runID := range c.bothShapes(t, refund500, consent) {
		path := approvalPath(t, c.first, runID)
		denied := c.first.Do(t, "POST", path, `{"resolve":{"decision":"approve","input":{"to":"\u005aephyr"}}}`)
		if denied.Code() != "policy_blocked" && denied.Status != 200 { // 200 if the executor was slow
			t.Fatalf("an edit that the executor's ruleset denies: %d %s", denied.Status, denied.Body)
		}
		path = approvalPath(t, c.first, runID)
		c.first.Want(t, 400, "POST", path, harness.JSON(`{"resolve":{"decision":"approve","arguments":{"amount":50}}}`))
		misfit := c.first.Do(t, "POST", path, harness.JSON(`{"resolve":{"decision":"approve","input":{"amount":"few"}}}`))
		if misfit.Status != 400 && misfit.Status != 200 { // 200 if the executor was slow
			t.Fatalf("a misfit: %d %s", misfit.Status, misfit.Body)
		}
		list := awaitListed(t, c.first, runID, "approval")
		if misfit.Status == 400 && !strings.Contains(list.Str("calls.0.refused.message"), "schema") || list.At("calls.0.editable") != true {
			t.Errorf("after a misfit: %s", list.Body)
		}
		c.first.Want(t, 200, "POST", approvalPath(t, c.first, runID), harness.JSON(`{"resolve":{"decision":"approve","input":{"amount":73}}}`))
		events := completes(t, c.first, runID, ":73}")
		if text := events[len(events)-1].Str("output.text"); strings.Contains(text, "500") {
			t.Errorf("the original input was used: %s", text)
		}
	}
	typo := c.middle.Ask(t, c.last.Agent, refund500, `"tooling":{"require_approval":["tool.refnud"]}`)
	if a := await(t, c.middle.Client, typo, final); !strings.Contains(a.Str("run.error.message"), "tool.refnud") {
		t.Errorf("an approval for a tool that the executor doesn't have: %s", a.Body)
	}
}

// withdrawSecondGrant makes the middle keep the decisions that it takes, until restore is called.
func (c *chain) withdrawSecondGrant(t *testing.T) (restore func()) {
	t.Helper()
	c.out.grant(t, c.middle, c.last)
	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		return explainFor(t, c.middle, c.last.Agent).At("decision.target") == nil
	}) {
		t.Fatal("the middle doesn't learn that its grant is gone")
	}
	return func() { c.out.grant(t, c.middle, c.last, append([]string{"calls:approve"}, allScopes...)...) }
}

// decidedInMiddle checks that the origin isn't asked for an approval that the middle has given,
// although the executor doesn't have it yet.
func decidedInMiddle(t *testing.T, c *chain) {
	addRefund(t, c.last, false)
	runID := c.first.Ask(t, c.middle.Agent, supplier(refund500), consent)
	approvalPath(t, c.first, runID)
	restore := c.withdrawSecondGrant(t)
	c.middle.Want(t, 200, "POST", approvalPath(t, c.middle, runID), harness.JSON(`{"resolve":{"decision":"approve"}}`))
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		return c.first.Want(t, 200, "GET", "/v1/calls", nil).At("calls.0") == nil
	}) {
		t.Error("the origin still lists the call")
	}
	restore()
	completes(t, c.first, runID, "500")
}

// editRefusedLate has the executor refuse an edit long after the middle has taken it. The call stays
// in the origin's journal meanwhile: if it left and came back, the origin would report the edit as made.
func editRefusedLate(t *testing.T, c *chain) {
	addRefund(t, c.last, false)
	runID := c.first.Ask(t, c.middle.Agent, supplier(refund500), consent)
	path := approvalPath(t, c.first, runID)
	restore := c.withdrawSecondGrant(t)
	c.first.Want(t, 200, "POST", path, harness.JSON(`{"resolve":{"decision":"approve","input":{"amount":"few"}}}`))
	if a := c.first.Want(t, 200, "GET", "/v1/calls", nil); a.At("calls.0") != nil {
		t.Errorf("the call is listed while its approval is on the way: %s", a.Body)
	}
	restore()
	if again := approvalPath(t, c.first, runID); again != path {
		t.Errorf("the call was at %s, and is now at %s", path, again)
	}
	c.first.Want(t, 200, "POST", path, harness.JSON(`{"resolve":{"decision":"approve","input":{"amount":73}}}`))
	announced := 0
	for _, e := range completes(t, c.first, runID, ":73}") {
		if e.Type == "agentos.run.waiting" && strings.Contains(e.Raw, "parent_call_id") {
			announced++
		}
	}
	if announced != 1 {
		t.Errorf("the call was announced %d times", announced)
	}
}

// editsStayPrivate checks that an edit neither passes a route that redacts it nor is changed by it, and
// that a withheld journal hides the host's edits.
func editsStayPrivate(t *testing.T, c *chain) {
	addRefund(t, c.middle, false)
	c.in.put(t, export{TenantID: c.first.ID, LocalTenantID: c.middle.ID, Scopes: append([]string{"calls:approve"}, allScopes...), Journal: "withheld"})
	c.first.Want(t, 200, "PUT", "/v1/federation/routes/rte_"+c.middle.Agent, harness.JSON(
		`{"route":{"match":{"agent_id":%q},"targets":[{"organization":%q}],"redact":"pol_default"}}`, c.middle.Agent, c.in.to.name))
	runID := c.first.Ask(t, c.middle.Agent, refund500+"\n/say done")
	path := approvalPath(t, c.first, runID)
	a := c.first.Do(t, "POST", path, harness.JSON(`{"resolve":{"decision":"approve","input":{"to":"ann@example.com"}}}`))
	if a.Code() != "policy_blocked" {
		t.Errorf("an edit that would be redacted: %d %s", a.Status, a.Body)
	}
	c.middle.Want(t, 200, "POST", path, harness.JSON(`{"resolve":{"decision":"approve","input":{"account":"zqhidden"}}}`))
	for _, e := range completes(t, c.first, runID, "done") {
		if strings.Contains(e.Raw, "zqhidden") {
			t.Errorf("the origin sees the host's edit: %s", e.Raw)
		}
	}
}

// separateApproverAtOrigin checks that the requester is known two borders away.
func separateApproverAtOrigin(t *testing.T, c *chain) {
	addRefund(t, c.last, true)
	colleague := c.first.Issue(t, "usr_second", []string{"tenant_user"}, nil)
	for _, runID := range c.bothShapes(t, refund500, consent) {
		path := approvalPath(t, c.first, runID)
		c.first.Want(t, 403, "POST", path, harness.JSON(`{"resolve":{"decision":"approve"}}`))
		colleague.Want(t, 200, "POST", path, harness.JSON(`{"resolve":{"decision":"approve"}}`))
		completes(t, c.first, runID, "500")
	}
}

// editNotSentToReleased checks that a peer which would ignore an edit doesn't get the approval.
func editNotSentToReleased(t *testing.T, c *chain) {
	c.middle.Want(t, 200, "PUT", "/v1/agents/"+c.middle.Agent, harness.JSON(`{"agent":{"tool_ids":["tool.echo"]}}`))
	runID := c.first.Ask(t, c.middle.Agent, `/call tool.echo {"amount":500}`, `"tooling":{"require_approval":["tool.echo"]}`)
	path := approvalPath(t, c.first, runID)
	a := c.first.Do(t, "POST", path, harness.JSON(`{"resolve":{"decision":"approve","input":{"amount":50}}}`))
	if a.Code() != "unsupported_capability" {
		t.Errorf("an edit: %d %s", a.Status, a.Body)
	}
	c.first.Want(t, 200, "POST", path, harness.JSON(`{"resolve":{"decision":"approve","input":{"amount":500}}}`))
	completes(t, c.first, runID, "500")
}
