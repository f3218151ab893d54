package monitoring_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

const hookSecret = "the secret of these triggers"

// triggerCluster is three production nodes with a tenant on the default plan.
type triggerCluster struct {
	*harness.Cluster
	tenant *harness.Tenant
	// senders has a client without an API key for each node.
	senders []*harness.Client
	model   *vendors.Server
}

// TestTriggers sends events to a production cluster. The subtests share the cluster: the first needs
// it to be idle, and the last kills a node.
func TestTriggers(t *testing.T) {
	harness.Needs(t, "node", "npm")
	modules := harness.NodeModules(t, "../../js")
	senders := harness.NodeModules(t, "../../js/senders")
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}

	c := newTriggerCluster(t)
	t.Run("unauthenticated flood", c.testFlood)
	t.Run("GitHub examples", func(t *testing.T) { c.testGitHub(t, modules) })
	t.Run("senders' libraries", func(t *testing.T) { c.testSenders(t, senders) })
	t.Run("own webhook", c.testOwnWebhook)
	t.Run("loop", c.testLoop)
	t.Run("change of leader", c.testLeaderChange)
}

func newTriggerCluster(t *testing.T) *triggerCluster {
	cluster := harness.NewProductionCluster(t, suite.Binary(t), &starter, 3, "--tool-networks=127.0.0.0/8")
	tenant := harness.NewDefaultTenant(t, cluster.Admin(t, 0))

	model := vendors.Start(t, "openai")
	model.Play(func([]vendors.Message, []string) vendors.Reply { return vendors.Reply{Text: "Done."} })
	dir := t.TempDir()
	env := cluster.Env(t, cluster.Nodes[0].AdminURL(), cluster.AdminKey(t))
	out := harness.Command(t, bound, dir, env, suite.Binary(t), "models", "put", "openai",
		"--url", model.URL, "--key-file", write(t, dir+"/openai.key", model.Key), "--tenant", tenant.ID)
	if out.Code != 0 {
		t.Fatalf("models put: got %+v, want exit code 0", out)
	}

	return &triggerCluster{Cluster: cluster.Cluster, tenant: tenant, senders: cluster.Clients(""), model: model}
}

// hook returns the path of the trigger sch_NAME.
func (c *triggerCluster) hook(name string) string { return "/hooks/" + c.tenant.ID + "/sch_" + name }

// putAgent creates the agent agt_NAME.
func (c *triggerCluster) putAgent(t *testing.T, name string) {
	t.Helper()
	c.tenant.Want(t, 201, "PUT", "/v1/agents/agt_"+name, `{"agent":{"instructions":"Answer."}}`)
}

// putTrigger creates the trigger sch_NAME for the agent agt_NAME.
func (c *triggerCluster) putTrigger(t *testing.T, name string, event json.RawMessage) {
	t.Helper()
	c.tenant.Want(t, 201, "PUT", "/v1/schedules/sch_"+name, harness.JSON(`{"schedule":{"event":%s,
		"run_request":{"agent_id":"agt_%s","input":{"type":"text","text":"Handle this."}}}}`, event, name))
	c.Equal(t) // each node verifies events against its own copy of the store
}

// runs returns the sorted ids of the runs of agt_NAME.
func (c *triggerCluster) runs(t *testing.T, name string) (ids []string) {
	t.Helper()
	runs, _ := c.tenant.Want(t, 200, "GET", "/v1/runs?limit=500&agent_id=agt_"+name, nil).At("runs").([]any)
	for _, run := range runs {
		ids = append(ids, fmt.Sprint(harness.At(run, "run_id")))
	}
	slices.Sort(ids)
	return ids
}

// completedInput waits for a run, which must complete, and returns its input.
func (c *triggerCluster) completedInput(t *testing.T, runID string) string {
	t.Helper()
	c.tenant.Journal(t, runID)

	a := c.tenant.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
	if got := a.Str("run.status"); got != "completed" {
		t.Fatalf("%s: got the status %s (%v), want completed", runID, got, a.At("run.error"))
	}
	return a.Str("run.input.text")
}

// signed returns the header with which GitHub would sign body.
func signed(body string) []string {
	mac := hmac.New(sha256.New, []byte(hookSecret))
	mac.Write([]byte(body))
	return []string{"X-Hub-Signature-256", fmt.Sprintf("sha256=%x", mac.Sum(nil))}
}

// chain makes each completed run of agt_FROM start a run of agt_TO, through a webhook and a trigger.
func (c *triggerCluster) chain(t *testing.T, from, to string) {
	t.Helper()
	url := "https://" + c.senders[1].Addr() + c.hook(to)
	a := c.tenant.Want(t, 201, "PUT", "/v1/webhooks/whk_"+to, harness.JSON(
		`{"webhook":{"url":%q,"agent_ids":["agt_%s"],"events":["agentos.run.completed"]}}`, url, from))
	c.putTrigger(t, to, harness.JSON(`{"verify":"standard","secret":%q}`, a.Str("webhook.secret")))
}

func (c *triggerCluster) testOwnWebhook(t *testing.T) {
	c.putAgent(t, "first")
	c.putAgent(t, "second")
	c.chain(t, "first", "second")

	first := c.tenant.Ask(t, "agt_first", "Begin.")
	c.completedInput(t, first)
	harness.Poll(bound, 100*time.Millisecond, func() bool { return len(c.runs(t, "second")) > 0 })

	runs := c.runs(t, "second")
	if len(runs) != 1 {
		t.Fatalf("runs of the second agent: got %v, want one", runs)
	}
	if got := c.completedInput(t, runs[0]); !strings.Contains(got, first) {
		t.Errorf("input: got %q, want the event of %s", got, first)
	}
}

// testLoop lets an agent trigger itself until the default limit stops it.
func (c *triggerCluster) testLoop(t *testing.T) {
	const defaultLimit = 60
	c.putAgent(t, "loop")
	c.chain(t, "loop", "loop")

	c.completedInput(t, c.tenant.Ask(t, "agt_loop", "Begin."))
	var reason string
	harness.Poll(bound, 200*time.Millisecond, func() bool {
		reason = c.tenant.Want(t, 200, "GET", "/v1/schedules/sch_loop", nil).Str("schedule.skips.0.reason")
		return reason != ""
	})

	if !strings.Contains(reason, "max_per_hour") {
		t.Errorf("reason of the skip: got %q, want max_per_hour in it", reason)
	}
	if got := len(c.runs(t, "loop")); got != 1+defaultLimit {
		t.Errorf("got %d runs, want the first run and %d more", got, defaultLimit)
	}
}

// testLeaderChange delivers each event to all three nodes until they accept it. One event arrives
// before the leader is killed, one at that moment, and one while there is no leader.
func (c *triggerCluster) testLeaderChange(t *testing.T) {
	c.putAgent(t, "once")
	c.putTrigger(t, "once", harness.JSON(`{"verify":"github","secret":%q}`, hookSecret))

	var deliveries sync.WaitGroup
	defer deliveries.Wait()
	deliver := func(body string) (runIDs []string) {
		runIDs = make([]string, len(c.senders))
		for i, sender := range c.senders {
			deliveries.Go(func() { runIDs[i] = c.redeliver(t, sender, "once", body) })
		}
		return runIDs
	}

	before := deliver(`{"sent":"before"}`)
	deliveries.Wait()

	leader := c.Leader(t)
	during := deliver(`{"sent":"during"}`)
	leader.Kill(t)
	after := deliver(`{"sent":"after"}`)
	again := deliver(`{"sent":"before"}`)

	c.Leader(t)
	leader.Launch(t)
	leader.AwaitReady(t)
	deliveries.Wait()

	var want []string
	for _, runIDs := range [][]string{slices.Concat(before, again), during, after} {
		if got := slices.Compact(runIDs); len(got) != 1 {
			t.Errorf("responses to one event: got the runs %q, want one run", got)
		}
		want = append(want, runIDs[0])
	}
	slices.Sort(want)
	if got := c.runs(t, "once"); !slices.Equal(got, want) {
		t.Fatalf("runs: got %v, want %v", got, want)
	}
	for _, runID := range want {
		c.completedInput(t, runID)
	}
}

// redeliver sends a signed event until it is accepted, and returns its run's id. Like real senders,
// it retries only after a broken connection or a server error.
func (c *triggerCluster) redeliver(t *testing.T, sender *harness.Client, name, body string) string {
	var a harness.Answer
	var err error
	harness.Poll(bound, 100*time.Millisecond, func() bool {
		a, err = sender.Try(t.Context(), "POST", c.hook(name), body, signed(body)...)
		return err == nil && a.Status < 500
	})

	if a.Status != 202 {
		t.Errorf("%s at %s: got %d %s (%v), want 202", body, sender.Addr(), a.Status, a.Body, err)
	}
	return a.Str("run_id")
}
