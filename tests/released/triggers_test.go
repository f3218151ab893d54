package released_test

import (
	"fmt"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// TestReleased_TriggersAndRules: what Preview 6 has stored keeps working, its rules no longer approve a
// forbidden word on a second line, and its failed runs can be retried.
func TestReleased_TriggersAndRules(t *testing.T) {
	t.Parallel()
	const (
		preview6 = harness.SixthRelease
		alert    = `{"status":"firing"}`
		firing   = `"when":{"required":["status"],"properties":{"status":{"type":"string","pattern":"^fir.*$"}}}`
	)

	cluster := harness.NewCluster(t, harness.ReleasedBinary(t, preview6), &starter, 1)
	node := cluster.Nodes[0]
	tn := harness.NewTenant(t, cluster.Admin(t, 0), nil)
	sender := tn.As(triggerSecret)
	defer sender.Close()

	putTrigger := func(status int, program, members string) {
		t.Helper()
		tn.Want(t, status, "PUT", "/v1/schedules/sch_alerts", harness.JSON(`{"schedule":{
			"event":{"verify":"bearer","secret":%q,%s},
			"run_request":{"agent_id":"agt_sql","input":{"text":%q},"run_options":{"max_steps":1}}}}`,
			triggerSecret, members, program))
	}
	send := func(status int, body string) string {
		t.Helper()
		return sender.Want(t, status, "POST", "/hooks/"+tn.ID+"/sch_alerts", body).Str("run_id")
	}
	wantNeeds := func(sql, want string) {
		t.Helper()
		path := "/v1/runs/" + tn.Ask(t, "agt_sql", fmt.Sprintf(`/call tool.sql {"sql":%q}`, sql))
		await(t, tn.Client, "GET", path, nil, func(a harness.Answer) bool { return a.Str("run.waiting.calls.0.needs") == want })
	}

	tn.Want(t, 201, "PUT", "/v1/tools/tool.sql", `{"tool":{"kind":"worker","config":{"queue":"sql"},"approval":"always",
		"auto_approve":{"required":["sql"],"properties":{"sql":{"type":"string","not":{"pattern":"(?i)^.*drop.*$"}}}}}}`)
	tn.Want(t, 201, "PUT", "/v1/agents/agt_sql", `{"agent":{"tool_ids":["tool.sql","tool.echo"]}}`)
	putTrigger(201, "/call tool.echo", firing)

	failed := send(202, alert)
	wantInJournal(t, tn.Client, failed, "step_limit")
	wantNeeds("-- tidy up\nDROP TABLE t", "result") // the fault of that release

	node.Kill(t)
	node.Binary = suite.Binary(t)
	node.Launch(t)
	node.AwaitReady(t)

	wantNeeds("-- tidy up\nDROP TABLE t", "approval")
	wantNeeds("SELECT 1", "result")

	send(204, `{"status":"resolved"}`)
	if got := send(202, alert); got != failed {
		t.Errorf("a repeated event: got the run %s, want %s", got, failed)
	}
	wantInJournal(t, tn.Client, send(202, `{"status":"firing","again":true}`), "step_limit")

	putTrigger(200, "/say ok", `"retry_failed":true`)
	retry := send(202, alert)
	completes(t, tn.Client, retry)
	if got := send(202, alert); got != retry {
		t.Errorf("the event after its retry: got the run %s, want %s", got, retry)
	}
}
