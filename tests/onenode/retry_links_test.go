package onenode_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// A run names its trigger, and a failed run its retry: a repeated event, `runs retry`, or the same input
// from a client that doesn't say what it retries. No event then repeats work that somebody has retried.
func TestRetryLinks(t *testing.T) {
	t.Parallel()
	const secret = "the-secret-of-the-sender"
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	command := commandOf(t, c.Nodes[0].URL(), tn.Key)

	tn.Want(t, 201, "PUT", "/v1/schedules/sch_alerts", harness.JSON(`{"schedule":{
		"run_request":{"agent_id":%q,"input":{"type":"text","text":"/wait 10m"},"run_options":{"timeout_ms":1}},
		"event":{"verify":"bearer","secret":%q,"retry_failed":true}}}`, tn.Agent, secret))

	// deliver returns the event's run, once that has failed.
	deliver := func(alert string, wantDuplicate bool) string {
		t.Helper()
		got := tn.As(secret).Want(t, 202, "POST", "/hooks/"+tn.ID+"/sch_alerts", harness.JSON(`{"alert":%q}`, alert))
		if duplicate := got.At("duplicate") == true; duplicate != wantDuplicate {
			t.Fatalf("%s: got %s, want duplicate = %t", alert, got.Body, wantDuplicate)
		}

		tn.Journal(t, got.Str("run_id"))
		return got.Str("run_id")
	}
	get := func(runID string) harness.Answer { return tn.Want(t, 200, "GET", "/v1/runs/"+runID, nil) }

	failed := deliver("repeated", false)
	repeated := deliver("repeated", false)
	wantText(t, command("runs", "get", failed).Stdout, "sch_alerts", repeated)
	command("runs", "retry", failed)
	if got, want := get(repeated).Str("run.retried_by"), get(failed).Str("run.retried_by"); got != want {
		t.Errorf("got retried_by %q for the first retry, want the second retry, %s", got, want)
	}
	deliver("repeated", true)

	failed = deliver("retried", false)
	out := command("runs", "retry", failed)
	retryID := get(failed).Str("run.retried_by")
	if retryID == "" || !strings.Contains(out.Stdout, retryID) {
		t.Errorf("got retried_by %q after %+v, want the new run", retryID, out)
	}
	deliver("retried", true)

	failed = deliver("sent again", false)
	input := get(failed).Str("run.input.text")
	sentAgain := tn.Create(t, input, nil)
	if got := get(failed).Str("run.retried_by"); got != sentAgain {
		t.Errorf("got retried_by %q, want %q", got, sentAgain)
	}
	deliver("sent again", true)

	ordinary := tn.Create(t, "/say once", nil)
	tn.Journal(t, ordinary)
	tn.Create(t, "/say once", nil)
	if got := get(ordinary); got.At("run.retried_by") != nil || got.At("run.trigger_id") != nil {
		t.Errorf("got %s, want no links", got.Body)
	}
	command("runs", "retry", ordinary)
	wantText(t, command("runs", "get", ordinary).Stdout, "retried by")

	// Nobody else can mark a run as retried, which would suppress its event.
	other := harness.NewTenant(t, c.Admin(t, 0), nil)
	member := tn.Member(t, "usr_carol", tn.Agent)
	for agentID, caller := range map[string]*harness.Client{other.Agent: other.Client, tn.Agent: member.Client} {
		got := caller.Do(t, "POST", "/v1/agents/"+agentID+"/runs?retry_of="+repeated, harness.Body("x", nil))
		refused(t, got, 404, "not_found")
	}
}
