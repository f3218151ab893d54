package monitoring_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// TestStalledTask has the collector of traces fail. The task that feeds it then shows as stalled
// in the leader's metrics and in the status of every node, until the collector is back.
//
// Requirements: M1.
func TestStalledTask(t *testing.T) {
	t.Parallel()
	var back atomic.Bool
	collector := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !back.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer collector.Close()
	d := harness.NewDeployment(t, suite.Build.Binary(t), "AGENTOS_OTLP_ENDPOINT="+collector.URL)
	d.Shape = []string{"--orgs", "1", "--nodes", "3"}
	d.Up(t)
	tn := harness.NewTenant(t, d.Admin(t), harness.UnlimitedQuotas())
	await := func(what string, shown func(metrics, status string) bool) {
		t.Helper()
		var metrics, status string
		if !harness.Poll(2*bound, 500*time.Millisecond, func() bool {
			tn.Complete(t, "hello", nil)
			metrics, status = "", d.CLI(t, "status").Stderr
			for _, n := range d.Access.Organizations[0].Nodes {
				metrics += string(harness.NewClient(n.AdminURL, "").Want(t, 200, "GET", "/metrics", nil).Body)
			}
			return shown(metrics, strings.Join(strings.Fields(status), " "))
		}) {
			t.Fatalf("not shown as %s; status says %q", what, status)
		}
	}
	const warning = "warning from stk_acme_node_01, stk_acme_node_02, stk_acme_node_03: Background task feed_traces is stalled"
	await("stalled", func(metrics, status string) bool {
		return strings.Contains(status, warning) &&
			strings.Contains(metrics, `agentos_leader_task_stalled{task="feed_traces"} 1`) &&
			strings.Contains(metrics, `agentos_leader_task_stalled{task="run_deadlines"} 0`) &&
			strings.Contains(metrics, `agentos_leader_task_last_success_timestamp_seconds{task="run_deadlines"}`)
	})
	back.Store(true)
	await("recovered", func(metrics, status string) bool {
		return !strings.Contains(status, "stalled") && strings.Contains(metrics, `agentos_leader_task_stalled{task="feed_traces"} 0`)
	})
}
