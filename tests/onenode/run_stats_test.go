package onenode_test

import (
	"fmt"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// The statistics count the tenant's own runs, beyond those that are read, and no tests.
func TestRunStats(t *testing.T) {
	root := suite.Shared(t).Admin(t)
	tn, other := harness.NewTenant(t, root, nil), harness.NewTenant(t, root, nil)
	finish := func(text string, members ...string) string {
		runID := tn.Ask(t, tn.Agent, text, members...)
		tn.Journal(t, runID)
		return runID
	}
	for range 190 {
		finish("hello")
	}
	for range 15 {
		finish("/wait 50ms\n/say late")
	}
	failed := finish("/error policy_blocked")
	finish("/error policy_blocked", `"context":{"labels":{"agentos.validate":"now"}}`)
	tn.Journal(t, tn.Want(t, 201, "POST", "/v1/runs/"+failed+":replay", nil).Str("run.run_id"))
	awaitCall(t, tn, tn.Ask(t, tn.Agent, "/call tool.echo {}", `"tooling":{"require_approval":["tool.echo"]}`))

	for _, c := range []struct {
		tenant      *harness.Tenant
		query, want string
	}{
		{tn, "", "205 1 1 200"},
		{tn, "?from=0001-01-01T00:00:00Z", "205 1 1 200"},
		{tn, "?from=9999-01-01T00:00:00Z", "0 0 1 0"},
		{other, "", "0 0 0 0"},
	} {
		a := c.tenant.Want(t, 200, "GET", "/v1/run-stats"+c.query, nil)
		n := func(name string) int64 { return a.Int("run_stats." + name) }
		got := fmt.Sprint(n("completed"), n("failed"), n("running"), n("latency.runs"))
		if got != c.want || n("completed") > 0 && n("latency.p95_ms") < 50 {
			t.Errorf("%q: got %s, want %s: %s", c.query, got, c.want, a.Body)
		}
	}
}
