package onenode_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// Metrics count the runs that wait for people, and have buckets for runs that take a day.
//
// Requirements: M1.
func TestMetrics_WaitingRuns(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	tn.Want(t, 201, "PUT", "/v1/agents/agt_bank", harness.JSON(`{"agent":{}}`))
	putRefund(t, tn, 201, "")
	tn.Want(t, 201, "PUT", "/v1/agents/agt_desk", harness.JSON(`{"agent":{"tool_ids":["tool.refund"]}}`))

	tn.Complete(t, "/say done", nil)
	for range 7 {
		awaitApproval(t, tn, tn.Ask(t, "agt_desk", refund500))
	}

	admin := harness.NewClient(c.Nodes[0].AdminURL(), "")
	defer admin.Close()

	waiting := fmt.Sprintf("agentos_tenant_waiting_runs{tenant=%q} 7\n", tn.ID)
	var metrics string
	harness.Poll(soon, 100*time.Millisecond, func() bool {
		metrics = string(admin.Want(t, 200, "GET", "/metrics", nil).Body)
		return strings.Contains(metrics, waiting)
	})
	wantText(t, metrics, waiting, `agentos_run_duration_seconds_bucket{status="completed",le="86400"} 1`,
		`agentos_certificate_lifetime_seconds{certificate="ca"}`)
}
