package onenode_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/harness"
)

const refund500 = `/call tool.refund {"amount":500}`

// putRefund defines tool.refund, which needs approvals and hands its input to an agent that repeats it.
func putRefund(t *testing.T, tn *harness.Tenant, status int, members string) {
	t.Helper()
	tn.Want(t, status, "PUT", "/v1/tools/tool.refund", harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":"agt_bank"},%s
		"approval":"always","input_schema":{"required":["amount"],"properties":{"amount":{"type":"integer"}}}}}`, members))
}

// refundTenant returns a tenant whose agent has tool.refund, and itself as tool.colleague.
func refundTenant(t *testing.T, members string) *harness.Tenant {
	t.Helper()
	tn := suite.Tenant(t, nil)
	tn.Want(t, 201, "PUT", "/v1/agents/agt_bank", harness.JSON(`{"agent":{}}`))
	putRefund(t, tn, 201, members)
	tn.Want(t, 201, "PUT", "/v1/tools/tool.colleague", harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":%q}}}`, tn.Agent))
	tn.Want(t, 200, "PUT", "/v1/agents/"+tn.Agent, harness.JSON(`{"agent":{"a2a":"tenant","tool_ids":["tool.refund","tool.colleague"]}}`))
	return tn
}

// awaitApproval waits for an approval in a run or below it.
func awaitApproval(t *testing.T, tn *harness.Tenant, runID string) (list harness.Answer, path string) {
	t.Helper()
	if !harness.Poll(soon, 20*time.Millisecond, func() bool {
		list = tn.Want(t, 200, "GET", "/v1/calls?needs=approval&run_id="+runID, nil)
		return list.At("calls.0") != nil
	}) {
		t.Fatalf("no call of %s needs an approval", runID)
	}
	return list, resolvePath(list.At("calls.0"))
}

func approveWith(members string) any {
	return harness.JSON(`{"resolve":{"decision":"approve"%s}}`, members)
}

func wantRefunded(t *testing.T, tn *harness.Tenant, runID string, amount int) {
	t.Helper()
	if got := outcomeOf(t, tn.Journal(t, runID)).Str("output.text"); !strings.Contains(got, fmt.Sprintf(`"amount":%d`, amount)) {
		t.Errorf("the tool answered %q, want the amount %d", got, amount)
	}
}

// The tool gets an edited input that fits, the journal has it, and the model is told. Arguments under
// another name leave the call waiting.
func TestApprovals_Edit(t *testing.T) {
	t.Parallel()
	tn := refundTenant(t, "")
	runID := tn.Ask(t, tn.Agent, refund500)
	list, path := awaitApproval(t, tn, runID)
	if list.At("calls.0.editable") != true {
		t.Errorf("not editable: %s", list.Body)
	}
	for _, members := range []string{
		`"input":{"amount":"few"}`, `"input":{}`, `"input":"{\"amount\":50}"`, `"Input":{"amount":50}`, `"arguments":{"amount":50}`,
		`"amount":50`, `"output":{"amount":50}`, `"input":{"amount":50},"args":{"amount":5}`, `"reason":""},"input":{"amount":50`,
		`"a":1,"b":1,"c":1,"d":1,"e":1,"f":1,"g":1,"h":1,"i":1,"j":1,"k":{"amount":50}`,
	} {
		refused(t, tn.Do(t, "POST", path, approveWith(","+members)), 400, "invalid_request")
	}
	padded := func(n int) any { return approveWith(`,"input":{"amount":50,"pad":"` + strings.Repeat("x", n) + `"}`) }
	refused(t, tn.Do(t, "POST", path, padded(128<<10)), 413, "payload_too_large")

	// The tool changes meanwhile, so the edited input needs another approval.
	putRefund(t, tn, 200, `"description":"changed",`)
	if a := tn.Want(t, 200, "POST", path, approveWith(`,"input":{"amount": 50}`)); a.Int("call.resolved.input.amount") != 50 {
		t.Errorf("resolved as %s", a.Body)
	}
	if list, _ = awaitApproval(t, tn, runID); list.Int("calls.0.input.amount") != 50 {
		t.Errorf("the second approval is for %s", list.Body)
	}
	tn.Want(t, 200, "POST", path, approveWith(""))
	wantRefunded(t, tn, runID, 50)
	var journaled []string
	for _, e := range tn.Journal(t, runID) {
		if strings.Contains(e.Raw, `"input":{"amount":50}`) && e.Type != "agentos.run.waiting" {
			journaled = append(journaled, e.Type)
		}
	}
	if fmt.Sprint(journaled) != "[agentos.tool.call.decided agentos.tool.call.requested]" {
		t.Errorf("the edit is in %v", journaled)
	}
	for _, part := range []string{"", "/context"} { // the built-in model repeats what it has read
		if a := tn.Want(t, 200, "GET", "/v1/runs/"+runID+part, nil); !strings.Contains(string(a.Body), "The approver changed") {
			t.Errorf("the model isn't told: %s", a.Body)
		}
	}

	// The largest edit of the largest input, repeated while the run waits for a time.
	calling(t, tn, "tool.wait")
	runID = tn.Ask(t, tn.Agent, `/call tool.echo {"pad":"`+strings.Repeat("y", 250<<10)+"\"}\n/call tool.wait {\"seconds\":100}",
		`"tooling":{"require_approval":["tool.echo"]}`)
	_, path = awaitApproval(t, tn, runID)
	tn.Want(t, 200, "POST", path, padded(128<<10-30))
	awaitEvent(t, tn.Client, runID, "tool.call.completed")
	tn.Want(t, 200, "POST", path, padded(128<<10-30))
	refused(t, tn.Do(t, "POST", path, approveWith("")), 409, "conflict")
}

func TestApprovals_A2A(t *testing.T) {
	t.Parallel()
	tn := refundTenant(t, "")
	send := func(taskID, parts string) harness.Answer {
		return tn.Want(t, 200, "POST", "/a2a/"+tn.Agent, harness.JSON(`{"jsonrpc":"2.0","id":1,"method":"SendMessage",
			"params":{"message":{"messageId":"m%d","role":"ROLE_USER","taskId":%q,"parts":[%s]}}}`, len(parts), taskID, parts), "A2A-Version", "1.0")
	}
	runID := send("", fmt.Sprintf(`{"text":%q}`, refund500)).Str("result.task.id")
	list, _ := awaitApproval(t, tn, runID)
	head := fmt.Sprintf(`{"data":{"tool_call_id":%q,"needs":"approval","decision":"approve"`, list.Str("calls.0.tool_call_id"))
	for _, rest := range []string{`,"arguments":{"amount":50}}}`, `,"amount":50}}`, `}},{"data":{"amount":50}}`, `,"input":{"amount":"few"}}}`} {
		if a := send(runID, head+rest); a.Int("error.code") != -32602 {
			t.Fatalf("%s: %s", rest, a.Body)
		}
	}
	send(runID, head+`,"input":{"amount":50}}}`)
	wantRefunded(t, tn, runID, 50)
}

// Whoever has asked for a call can't approve it: with another key, under another user id, through a
// child, or as the author of a schedule.
func TestApprovals_SeparateApprover(t *testing.T) {
	t.Parallel()
	tn := refundTenant(t, `"separate_approver":true,`)
	admin := []string{"tenant_admin"}
	ann, annAgain, bob := tn.Issue(t, "usr_ann", admin, nil), tn.Issue(t, "usr_ann", admin, nil), tn.Issue(t, "usr_bob", admin, nil)
	ann.Want(t, 201, "PUT", "/v1/schedules/sch_a",
		harness.JSON(`{"schedule":{"cron":"0 0 29 2 *","run_request":{"agent_id":%q,"input":{"text":%q}}}}`, tn.Agent, refund500))
	for _, runID := range []string{
		ann.Ask(t, tn.Agent, refund500, `"context":{"user_id":"usr_bob"}`),
		ann.Ask(t, tn.Agent, fmt.Sprintf(`/call tool.colleague {"text":%q}`, refund500)),
		tn.Want(t, 201, "POST", "/v1/schedules/sch_a:trigger", nil).Str("run.run_id"),
	} {
		list, path := awaitApproval(t, tn, runID)
		for _, requester := range []*harness.Client{ann, annAgain} {
			a := requester.Want(t, 403, "POST", path, approveWith(""))
			if a.Str("error.details.reason") != "separate_approver" || list.At("calls.0.separate_approver") != true {
				t.Errorf("%s for %s", a.Body, list.Body)
			}
		}
		bob.Want(t, 200, "POST", path, approveWith(""))
		wantRefunded(t, tn, list.Str("calls.0.run_id"), 500)
	}

	// The setting also binds a call that was waiting when it was made. The requester may deny.
	putRefund(t, tn, 200, "")
	runID := ann.Ask(t, tn.Agent, refund500)
	_, path := awaitApproval(t, tn, runID)
	putRefund(t, tn, 200, `"separate_approver":true,`)
	ann.Want(t, 200, "POST", path, approveWith(""))
	awaitApproval(t, tn, runID)
	ann.Want(t, 403, "POST", path, approveWith(""))
	ann.Want(t, 200, "POST", path, harness.JSON(`{"resolve":{"decision":"deny"}}`))
}

func TestApprovals_SettingsWithoutEffect(t *testing.T) {
	t.Parallel()
	tn := refundTenant(t, "")
	const worker, input = `"kind":"worker","config":{"queue":"q"`, `"input":{"text":"x"}`
	runs, request := "/v1/agents/"+tn.Agent+"/runs", fmt.Sprintf(`"agent_id":%q,%s`, tn.Agent, input)
	schedule := `{"schedule":{"cron":"0 0 29 2 *","run_request":{` + request
	for _, c := range []struct{ path, body, field string }{
		{"/v1/tools/tool.w", `{"tool":{` + worker + `,"approval":"always"}}}`, "tool.config.approval"},
		{"/v1/tools/tool.w", `{"tool":{` + worker + `}},"approval":"always"}`, "approval"},
		{"/v1/tools/tool.w", `{"tool":{` + worker + `},"Approval":"always"}}`, "tool.Approval"},
		{"/v1/tools/tool.w", `{"tool":{` + worker + `,"tools":{"a":{"approval":"always"}}}}}`, "tool.config.tools"},
		{"/v1/tools/tool.w", `{"tool":{` + worker + `},"input_schema":{"approval":"always"}}}`, "tool.input_schema.approval"},
		{"/v1/tools/tool.w", `{"tool":{` + worker + `},"separate_approver":true}}`, "tool.separate_approver"},
		{"/v1/tools/tool.w", `{"tool":{` + worker + `},"approval":"never"}}`, ""},
		{"/v1/agents/agt_a", `{"agent":{"approval":"always"}}`, "agent.approval"},
		{"/v1/agents/agt_a", `{"agent":{"run_defaults":{"require_approval":["tool.echo"]}}}`, "agent.run_defaults.require_approval"},
		{runs, `{` + input + `,"require_approval":["tool.refund"]}`, "require_approval"},
		{runs, `{` + input + `,"run_options":{"approval":"always"}}`, "run_options.approval"},
		{runs, `{` + input + `,"tooling":{"require_approval":["tool.refund","tool.Refund"]}}`, "tooling.require_approval[1]"},
		{runs, `{` + input + `,"context":{"metadata":{"approval":"always"}}}`, ""},
		{"/v1/federation/runs:forward", `{"forward":{"run_request":{` + request + `,"approval":true}}}`, "forward.run_request.approval"},
		{"/v1/schedules/sch_a", schedule + `,"approval":"always"}}}`, "schedule.run_request.approval"},
		{"/v1/schedules/sch_a", schedule + `},"tooling":{"require_approval":["tool.echo"]}}}`, "schedule.tooling"},
		{"/v1/schedules/sch_a", schedule + `,"tooling":{"require_approval":["tool.no"]}}}}`, "schedule.run_request.tooling.require_approval[0]"},
	} {
		method := "PUT"
		if strings.Contains(c.path, "/runs") {
			method = "POST"
		}
		if a := tn.Do(t, method, c.path, harness.JSON("%s", c.body)); a.Str("error.details.field") != c.field || (a.Status == 201) != (c.field == "") {
			t.Errorf("%s: %d %s", c.body, a.Status, a.Body)
		}
	}
	a := tn.Want(t, 201, "PUT", "/v1/schedules/sch_b", harness.JSON(`{"schedule":{"cron":"*/45 0 29 2 *","run_request":{%s}}}`, request))
	if !strings.Contains(a.Str("warnings.0"), "every 45 minutes") {
		t.Errorf("an uneven step: %s", a.Body)
	}

	for _, line := range []string{
		"*/90 * * * *", "0-59/90 * * * *", "0 */36 * * *", "0 0 */45 * *", "0 0 1 */18 *", "0 0 * * */14", "0,*/90 * * * *",
	} {
		a := tn.Do(t, "PUT", "/v1/schedules/sch_c", harness.JSON(`{"schedule":{"cron":%q,"run_request":{%s}}}`, line, request))
		if a.Status != 400 || !strings.Contains(a.Str("error.message"), "The step must be at most") {
			t.Errorf("%s: got %d %s, want a refusal of the step", line, a.Status, a.Body)
		}
	}

	for days, isAmbiguous := range map[string]bool{
		"1-7 * */7": true, "*/2 * mon": true, "*/2 * */2": true, "1-7 * *,1": true, "1,*/10 * 1": true,
		"1-7 * sun": false, "*/2 * *": false, "* * */2": false, "? * */2": false, "1-31/2 * mon": false, "1-7 * */1": false,
	} {
		a := tn.Do(t, "PUT", "/v1/schedules/sch_b", harness.JSON(`{"schedule":{"cron":%q,"run_request":{%s}}}`, "0 9 "+days, request))
		isRefused := a.Status == 400 && strings.Contains(a.Str("error.message"), "ambiguous")
		isAccepted := a.Status == 200
		if isRefused != isAmbiguous || isAccepted == isAmbiguous {
			t.Errorf("%s: got %d %s, want a refusal: %t", days, a.Status, a.Body, isAmbiguous)
		}
	}
}

// The names in config.tools are checked against the server, and take precedence if it has too many tools.
func TestApprovals_ServerToolNames(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	tools := make([]mcpserver.Tool, 300)
	for i := range tools {
		tools[i] = mcpserver.Tool{Name: fmt.Sprint("t", i), Call: func(_ http.ResponseWriter, _ *http.Request, c mcpserver.Call) any {
			return mcpserver.Text("called " + c.Name)
		}}
	}
	server := mcpserver.Start(t, mcpserver.Latest, tools...)
	put := func(settings string) harness.Answer {
		return tn.Do(t, "PUT", "/v1/tools/tool.s", harness.JSON(`{"tool":{"kind":"mcp","config":{"url":%q,"tools":%s}}}`, server.URL, settings))
	}
	if a := put(`{"T1":{"approval":"always"}}`); a.Status != 400 || !strings.Contains(a.Str("error.message"), `"T1"`) {
		t.Errorf("an approval for no tool: %d %s", a.Status, a.Body)
	}
	a := put(`{"t299":{"approval":"always","separate_approver":true},"gone":{"idempotent":true}}`)
	if a.Str("tool.offers.127.name") != "t299" || a.Str("tool.left_out.171.name") != "t298" || !strings.Contains(a.Str("warnings.0"), "gone") {
		t.Fatalf("%d %s", a.Status, a.Body)
	}
	calling(t, tn, "tool.s")
	runID := tn.Ask(t, tn.Agent, "/call tool.s.t299 {}")
	_, path := awaitApproval(t, tn, runID)
	tn.Want(t, 403, "POST", path, approveWith(""))
	tn.Issue(t, "usr_bob", []string{"tenant_user"}, nil).Want(t, 200, "POST", path, approveWith(""))
	if e := outcomeOf(t, tn.Journal(t, runID)); !strings.Contains(e.Raw, "called t299") {
		t.Errorf("the last tool: %s", e.Raw)
	}
	server.Offer(mcpserver.Tool{Name: "t299_renamed"})
	refused(t, tn.Do(t, "POST", "/v1/tools/tool.s:refresh", nil), 400, "invalid_request")
	server.Offer(tools[0])
	tn.Want(t, 200, "POST", "/v1/tools/tool.s:refresh", nil)
}
