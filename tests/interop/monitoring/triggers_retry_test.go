package monitoring_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// TestRetryFailed repeats events whose runs have failed at a production cluster.
func TestRetryFailed(t *testing.T) {
	harness.Needs(t, "prometheus-alertmanager")
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}

	c := newTriggerCluster(t)
	t.Run("Alertmanager during an outage", c.testReminders)
	t.Run("change of leader", c.testRetryAtLeaderChange)
}

// putImpatientAgent creates agt_NAME, whose runs soon fail while the model is down.
func (c *triggerCluster) putImpatientAgent(t *testing.T, name string) {
	t.Helper()
	c.tenant.Want(t, 201, "PUT", "/v1/agents/agt_"+name,
		`{"agent":{"instructions":"Answer.","run_defaults":{"timeout_ms":3000}}}`)
}

// countRuns returns how many runs of agt_NAME have a status.
func (c *triggerCluster) countRuns(t *testing.T, name, status string) int {
	t.Helper()
	runs, _ := c.tenant.Want(t, 200, "GET", "/v1/runs?limit=500&agent_id=agt_"+name+"&status="+status, nil).At("runs").([]any)
	return len(runs)
}

func (c *triggerCluster) awaitRuns(t *testing.T, name, status string, want int) {
	t.Helper()
	if !harness.Poll(2*bound, 200*time.Millisecond, func() bool { return c.countRuns(t, name, status) >= want }) {
		t.Fatalf("got %d %s runs among %v, want %d", c.countRuns(t, name, status), status, c.runs(t, name), want)
	}
}

var sentToWebhooks = regexp.MustCompile(`(?m)^alertmanager_notifications_total\{integration="webhook".*\} (\d+)$`)

func notifications(t *testing.T, alertmanager *harness.Client) int {
	t.Helper()
	found := sentToWebhooks.FindSubmatch(alertmanager.Want(t, 200, "GET", "/metrics", nil).Body)
	if found == nil {
		t.Fatal("Alertmanager has no metric for its notifications")
	}

	count, _ := strconv.Atoi(string(found[1]))
	return count
}

// testReminders lets a real Alertmanager repeat an alert while the model is down, and after it is back.
func (c *triggerCluster) testReminders(t *testing.T) {
	c.putImpatientAgent(t, "oncall")
	c.putTrigger(t, "oncall", harness.JSON(
		`{"verify":"bearer","secret":%q,"conversation":"/groupKey","retry_failed":true}`, hookSecret))

	dir := t.TempDir()
	config := write(t, filepath.Join(dir, "alertmanager.yaml"), fmt.Sprintf(`
route: {receiver: agentos, group_by: [alertname], group_wait: 0s, group_interval: 1s, repeat_interval: 1s}
receivers:
  - name: agentos
    webhook_configs:
      - url: https://%s%s
        http_config:
          authorization: {credentials: %q}
          tls_config: {insecure_skip_verify: true}
`, c.senders[0].Addr(), c.hook("oncall"), hookSecret))
	alertmanager := program(t, dir, "prometheus-alertmanager", "--config.file", config, "--storage.path", dir,
		"--web.listen-address", "ADDR", "--cluster.listen-address=")

	c.model.Stop()
	alertmanager.Want(t, 200, "POST", "/api/v2/alerts", `[{"labels":{"alertname":"DiskFull"}}]`)
	c.awaitRuns(t, "oncall", "failed", 2)

	if err := c.model.Resume(); err != nil {
		t.Fatal(err)
	}
	c.awaitRuns(t, "oncall", "completed", 1)

	runs := c.runs(t, "oncall")
	want := notifications(t, alertmanager) + 5
	if !harness.Poll(bound, 200*time.Millisecond, func() bool { return notifications(t, alertmanager) >= want }) {
		t.Fatal("Alertmanager has sent no five further reminders")
	}

	failed := c.countRuns(t, "oncall", "failed")
	if got := c.runs(t, "oncall"); !slices.Equal(got, runs) || len(got) != failed+1 {
		t.Errorf("got the runs %v with %d failures, want %v, of which one has completed", got, failed, runs)
	}
	t.Logf("%d notifications started %d runs that failed, and one that completed", want, failed)
}

// testRetryAtLeaderChange repeats a failed event twenty times at three nodes while the leader is killed.
func (c *triggerCluster) testRetryAtLeaderChange(t *testing.T) {
	const body = `{"sent":"again"}`
	c.tenant.Want(t, 201, "PUT", "/v1/agents/agt_retried", `{"agent":{"run_defaults":{"timeout_ms":1000}}}`)
	c.putTrigger(t, "retried", harness.JSON(`{"verify":"github","secret":%q,"retry_failed":true}`, hookSecret))

	c.model.Stop()
	failed := c.redeliver(t, c.senders[0], "retried", body)
	c.awaitRuns(t, "retried", "failed", 1)
	if err := c.model.Resume(); err != nil {
		t.Fatal(err)
	}

	c.tenant.Want(t, 200, "PUT", "/v1/agents/agt_retried", `{"agent":{"run_defaults":{"timeout_ms":240000}}}`)
	c.Equal(t)
	leader := c.Leader(t)

	runIDs := make([]string, 20)
	var deliveries sync.WaitGroup
	defer deliveries.Wait()
	for i := range runIDs {
		deliveries.Go(func() { runIDs[i] = c.redeliver(t, c.senders[i%len(c.senders)], "retried", body) })
	}

	leader.Kill(t)
	c.Leader(t)
	leader.Launch(t)
	leader.AwaitReady(t)
	deliveries.Wait()

	retries := slices.Compact(runIDs)
	if got, want := c.runs(t, "retried"), append([]string{failed}, retries...); len(retries) != 1 || !slices.Equal(got, want) {
		t.Fatalf("got the runs %v and responses with %v, want %s and one retry", got, retries, failed)
	}
	c.completedInput(t, retries[0])
}
