package desk_test

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/nexixai/agentos/tests/harness"
)

// applyBoundSchedule checks that a schedule keeps the class and the region of the key that has put it.
func applyBoundSchedule(r, elsewhere *repository) {
	t := r.t
	keyWith := func(policyContext string) *harness.Client {
		return r.As(r.Root.Want(t, 201, "POST", "/v1/admin/tenants/"+r.ID+"/keys", harness.JSON(
			`{"principal_id":"svc_bound","roles":["tenant_admin"],"policy_context":%s}`, policyContext)).Str("key.secret"))
	}
	const path = "/v1/schedules/sch_a"
	schedule := func(more string) any {
		return harness.JSON(`{"schedule":{"cron":"0 8 1 1 *",
			"run_request":{"agent_id":"agt_a","input":{"type":"text","text":"x"}%s}}}`, more)
	}
	check := func(in *repository, after, want string) {
		t.Helper()
		runID := in.Want(t, 201, "POST", path+":trigger", nil).Str("run.run_id")
		run := in.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
		if got := run.Str("run.policy_context.data_classification") + "/" + run.Str("run.policy_context.region"); got != want {
			t.Errorf("after %s: got a run of %q, want %q", after, got, want)
		}
	}
	r.Want(t, 201, "PUT", "/v1/agents/agt_a", `{"agent":{}}`)
	keyWith(`{"data_classification":"confidential","region":"local"}`).Want(t, 201, "PUT", path, schedule(""))

	dir := filepath.Join(r.dir, "exported")
	r.run(0, "export "+dir)
	r.run(0, "diff --exit-code -f "+dir)
	text, err := os.ReadFile(filepath.Join(dir, "schedules", "sch_a.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	r.write("exported/schedules/sch_a.yaml", strings.Replace(string(text), "0 8 1 1", "0 9 1 1", 1))
	r.run(0, "apply -f "+dir, "updated schedule sch_a")
	check(r, "export and apply", "confidential/local")
	elsewhere.run(0, "apply -f "+dir)
	check(elsewhere, "an apply in another tenant", "confidential/local")
	r.Want(t, 200, "PUT", path, schedule(""))
	check(r, "a put by an unbound key", "confidential/local")
	keyWith(`{"data_classification":"internal"}`).Want(t, 200, "PUT", path, schedule(""))
	check(r, "a put by a key of a lower class", "confidential/local")
	higher, shown := keyWith(`{"data_classification":"restricted"}`), r.Want(t, 200, "GET", path, nil).Body
	for range 2 { // as a file in git is applied again and again
		higher.Want(t, 200, "PUT", path, shown)
		check(r, "an edit by a key of a higher class", "restricted/local")
	}

	lower := schedule(`,"policy_context":{"data_classification":"internal"}`)
	const want = "The schedule's runs are no longer bound to the data class restricted."
	if got := r.Want(t, 200, "POST", path+":plan", lower).Body; !strings.Contains(string(got), want) {
		t.Errorf("got the plan %s, want %q in it", got, want)
	}
	if got := r.Want(t, 200, "PUT", path, lower).Str("warnings.0"); got != want {
		t.Errorf("got the warning %q, want %q", got, want)
	}
	check(r, "a put that names a lower class", "internal/local")
}
