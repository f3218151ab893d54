package desk_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// reciter calls tool.echo twice, and then answers with its instructions, its tools and the last result.
func reciter(conversation []vendors.Message, tools []string) vendors.Reply {
	if a := read(conversation); len(a.results) < 2 {
		return call("echo", map[string]any{"n": len(a.results), "word": "lamp"})
	}
	return vendors.Reply{Text: fmt.Sprint(conversation[0].Text, tools)}
}

// TestDefinitions checks which definition a run works by while its agent changes.
//
// Requirements: A7.
func TestDefinitions(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1)
	r := newRepository(t, c)
	model := vendors.Start(t, "vllm")
	model.Play(reciter)
	r.Root.Want(t, 201, "PUT", "/v1/admin/backends/desk", harness.JSON(`{"backend":{"kind":"vllm","url":%q,"key":%q}}`, model.URL, model.Key))
	r.Want(t, 201, "PUT", "/v1/tools/tool.stock", `{"tool":{"kind":"worker","config":{"queue":"stock"}}}`)
	definition := func(instructions, more string) string {
		return fmt.Sprintf(`{"model_ref":"desk/%s","instructions":%q,"tool_ids":["tool.echo","tool.stock"]%s}`, model.Model, instructions, more)
	}
	put := func(agentID, instructions, more string) {
		if a := r.Do(t, "PUT", "/v1/agents/"+agentID, `{"agent":`+definition(instructions, more)+`}`); a.Status/100 != 2 {
			t.Fatalf("%s", a.Body)
		}
	}
	const approvals = `"tooling":{"require_approval":["tool.echo"]}`
	await := func(runID, member string) (a harness.Answer) {
		t.Helper()
		if !harness.Poll(bound, 10*time.Millisecond, func() bool {
			a = r.Do(t, "GET", "/v1/runs/"+runID, nil)
			return a.At("run."+member) != nil || a.At("run.completed_at") != nil
		}) {
			t.Fatalf("no %s: %s", member, a.Body)
		}
		return a
	}
	approve := func(runID string) {
		t.Helper()
		if callID := await(runID, "waiting.calls.0").Str("run.waiting.calls.0.tool_call_id"); callID != "" {
			r.Want(t, 200, "POST", "/v1/runs/"+runID+"/calls/"+callID+":resolve", `{"resolve":{"decision":"approve"}}`)
		}
	}
	ends := func(runID, want string) {
		t.Helper()
		approve(runID)
		approve(runID)
		a := await(runID, "completed_at")
		if got := fmt.Sprint(a.Str("run.output.text"), a.Str("run.error.code"), " ", a.At("run.agent_revisions")); got != want {
			t.Errorf("%q, want %q: %s", got, want, a.Body)
		}
	}

	const pin = `,"pin_runs":true`
	for agentID, more := range map[string]string{"agt_loose": "", "agt_pinned": pin, "agt_strict": pin, "agt_gone": pin, "agt_moved": pin} {
		put(agentID, "Old.", more)
	}
	loose, pinned := r.Ask(t, "agt_loose", "Go.", approvals), r.Ask(t, "agt_pinned", "Go.", approvals)
	strict, gone := r.Ask(t, "agt_strict", "Go.", approvals), r.Ask(t, "agt_gone", "Go.", approvals)
	moved := r.Ask(t, "agt_moved", "Go.", approvals)
	try := `{"agent":` + definition("Draft.", "") + `,"run_request":` + string(harness.Question("Go.", approvals)) + `}`
	author, revoke := r.Revocable(t, "usr_author")
	candidate := r.Want(t, 201, "POST", "/v1/agents/agt_loose:try", try, "Idempotency-Key", "one").Str("run.run_id")
	r.Want(t, 200, "POST", "/v1/agents/agt_loose:try", try, "Idempotency-Key", "one")
	r.Want(t, 409, "POST", "/v1/agents/agt_loose:try", strings.Replace(try, "Draft", "Other", 1), "Idempotency-Key", "one")
	r.Issue(t, "usr_reader", []string{"tenant_user"}, nil).Want(t, 403, "POST", "/v1/agents/agt_loose:try", try)
	revoked := author.Ask(t, "agt_pinned", "Go.", approvals)
	for _, runID := range []string{loose, pinned, strict, gone, candidate, revoked, moved} {
		await(runID, "waiting.calls.0")
	}

	put("agt_loose", "New.", "")
	for i := range 55 { // more than are kept
		put("agt_pinned", fmt.Sprint("New ", i), pin)
	}
	r.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_strict", `{"ruleset":{"deny":[{"name":"lamps","pattern":"lamp"}]}}`)
	put("agt_strict", "New.", pin+`,"policy_id":"pol_strict"`)
	r.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_open", `{"ruleset":{"redact":[]}}`)
	r.Want(t, 200, "PUT", "/v1/agents/agt_moved", `{"agent":{"model_ref":"builtin/echo-1","policy_id":"pol_open"}}`)
	r.Want(t, 204, "DELETE", "/v1/agents/agt_gone", nil)
	r.Want(t, 204, "DELETE", "/v1/tools/tool.stock", nil)
	revoke()
	c.Nodes[0].Kill(t)
	c.Nodes[0].Launch(t)
	c.Nodes[0].AwaitReady(t)
	r.Close()
	ends(loose, "New.[echo] [1 2]")
	ends(pinned, "Old.[echo] [1]")
	ends(candidate, "Draft.[echo] <nil>")
	ends(strict, "policy_blocked [1]")
	ends(gone, "not_found [1]")
	ends(revoked, "forbidden [1]")
	approve(moved)
	approve(moved)
	if a := await(moved, "completed_at"); a.Str("run.status") != "completed" || strings.HasPrefix(a.Str("run.output.text"), "Old.[") {
		t.Errorf("the former model got what only the new ruleset lets through: %s", a.Body)
	}
	if export := r.Root.Want(t, 200, "GET", "/v1/admin/tenants/"+r.ID+"/export", nil); !strings.Contains(string(export.Body), `"instructions":"Draft."`) {
		t.Error("the tenant's export lacks the candidate")
	}

	draft := definition("From a file.", `,"agent_id":"agt_new"`)
	r.write("draft.yaml", "agent: "+strings.Replace(draft, `,"tool.stock"`, "", 1))
	r.run(0, "runs create --definition draft.yaml --text Go. --watch", "From a file.[echo]")
	r.Want(t, 404, "GET", "/v1/agents/agt_new", nil)
	r.write("draft.yaml", "name: Draft\ntemperature: 7")
	r.run(2, "runs create --agent agt_loose --definition draft.yaml --text Go.", "draft.yaml:2: temperature must be")
}
