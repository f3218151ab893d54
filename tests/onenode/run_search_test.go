package onenode_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// Searches and trends cover the tenant's own runs. Trends leave tests out, and money needs its scope.
func TestRunSearchAndTrends(t *testing.T) {
	root := suite.Shared(t).Admin(t)
	tn, other := harness.NewTenant(t, root, nil), harness.NewTenant(t, root, nil)
	finish := func(text string, members ...string) string {
		runID := tn.Ask(t, tn.Agent, text, members...)
		tn.Journal(t, runID)
		return runID
	}
	street := finish("Die Straße zum Café" + strings.Repeat(" und weiter", 50) + " agentos.validate")
	failed := finish("/error policy_blocked", `"context":{"labels":{"shop":"Oslo"}}`)
	for search, want := range map[string]string{
		"cafe\u0301 STRASSE": street, "validate": street, "oslo blocked": failed, failed[20:]: failed, "oslo café": "",
	} {
		path := "/v1/runs?search=" + url.QueryEscape(search)
		if got := tn.Want(t, 200, "GET", path, nil); got.Str("runs.0.run_id") != want || got.At("runs.1") != nil {
			t.Errorf("%q: got %s, want only the run %q", search, got.Body, want)
		}
		if got := other.Want(t, 200, "GET", path, nil); got.At("runs.0") != nil {
			t.Errorf("%q in another tenant: got %s, want no runs", search, got.Body)
		}
	}
	tn.Want(t, 400, "GET", "/v1/runs?search="+strings.Repeat("a", 257), nil)
	tn.Want(t, 400, "GET", "/v1/run-trends?days=32", nil)

	finish("hello", `"context":{"labels":{"agentos.validate":"now"}}`)
	tn.Journal(t, tn.Want(t, 201, "POST", "/v1/runs/"+failed+":replay", nil).Str("run.run_id"))
	const marker = "/v1/run-trends?agent_id=agt_last" // runs are counted in the order of their ends
	tn.Want(t, 201, "PUT", "/v1/agents/agt_last", harness.JSON(`{"agent":{"model_ref":"tier:fast"}}`))
	tn.Ask(t, "agt_last", "hello")
	if !harness.Poll(time.Minute, 20*time.Millisecond, func() bool {
		return tn.Want(t, 200, "GET", marker, nil).Int("trends.total.completed") == 1
	}) {
		t.Fatal("got no run of agt_last in the trends, want 1")
	}
	user := tn.Issue(t, "usr_a", []string{"tenant_user"}, nil)
	for reader, want := range map[*harness.Client]string{
		tn.Client: "2 1 true 0", user: "2 1 false <nil>", other.Client: "0 0 false 0",
	} {
		a := reader.Want(t, 200, "GET", "/v1/run-trends", nil)
		money := strings.Contains(strings.Replace(string(a.Body), `"owed_usd"`, "", 1), "_usd")
		got := fmt.Sprintf("%d %d %t %v",
			a.Int("trends.total.completed"), a.Int("trends.total.failed"), money, a.At("trends.owed_usd"))
		if got != want {
			t.Errorf("completed, failed, other money and the amount owed: got %s, want %s: %s", got, want, a.Body)
		}
	}
	export := string(root.Want(t, 200, "GET", "/v1/admin/tenants/"+tn.ID+"/export", nil).Body)
	if !strings.Contains(export, street) || strings.Contains(export, "trend") {
		t.Errorf("got the export %s, want the runs without their trends", export)
	}
}
