package desk_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// team is the support desk: a tenant on a cluster of three nodes, with an agent, the shop's tools and a model that plays by simple rules.
type team struct {
	*harness.Tenant
	cluster *harness.Cluster
	shop    *shop
}

// start starts the cluster, whose tools reach the shop and the other servers.
func start(t *testing.T, others ...string) *team {
	t.Helper()
	d := &team{shop: open(t)}
	networks := strings.ReplaceAll(strings.Join(append(others, d.shop.URL), ","), "http://", "")
	d.cluster = harness.NewCluster(t, suite.Binary(t), &starter, 3, "--tool-networks="+networks)
	root := d.cluster.Admin(t, 0)
	d.Tenant = harness.NewTenant(t, root, nil)
	model := vendors.Start(t, "vllm")
	model.Play(desk)
	root.Want(t, 201, "PUT", "/v1/admin/backends/desk", map[string]any{
		"backend": map[string]any{"kind": "vllm", "url": model.URL, "key": model.Key}, "tenants": []string{d.ID},
	})
	order := map[string]any{"type": "object", "required": []string{"order"}, "properties": map[string]any{"order": map[string]any{"type": "integer"}}}
	for _, tool := range []struct {
		name, approval string
		repeatable     bool
	}{{"order", "never", true}, {"refund", "always", false}} {
		d.Want(t, 201, "PUT", "/v1/tools/tool.shop."+tool.name, map[string]any{"tool": map[string]any{
			"kind": "http", "description": tool.name, "input_schema": order, "idempotent": tool.repeatable, "approval": tool.approval,
			"config": map[string]any{"url": d.shop.URL + "/" + tool.name},
		}})
	}
	d.Want(t, 200, "PUT", "/v1/agents/"+d.Agent, map[string]any{"agent": map[string]any{
		"name": "Support", "model_ref": "desk/" + model.Model, "instructions": "Help the customers of the shop.",
		"tool_ids": []string{"tool.shop.order", "tool.shop.refund", "tool.kv.put", "tool.kv.get"}, "output_schema": replySchema, "memory_owner": "user",
		"run_defaults": map[string]any{"max_wait_ms": 3_600_000},
	}})
	d.Want(t, 201, "PUT", "/v1/webhooks/whk_shop", map[string]any{"webhook": map[string]any{
		"url": d.shop.URL + "/hook", "events": []string{"agentos.run.completed"},
	}})
	return d
}

// write sends a customer's message, and returns the id of its run.
func (d *team) write(t *testing.T, customer, text string) string {
	t.Helper()
	return d.Create(t, text, map[string]any{"conversation": map[string]any{"id": "cnv_" + customer}, "context": map[string]any{"user_id": customer}})
}

// reply waits for the answer to a customer.
func (d *team) reply(t *testing.T, runID string) string {
	t.Helper()
	var events []harness.Event
	var err error
	if !harness.Poll(bound, 50*time.Millisecond, func() bool { // a node that has just come back may not know the leader yet
		if events, err = d.TryJournal(runID, bound); err == nil {
			err = harness.CheckJournal(events)
		}
		return err == nil
	}) {
		t.Fatalf("journal of %s: %v", runID, err)
	}
	run := d.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
	if run.Str("run.status") != "completed" || run.Str("run.output.type") != "json" {
		t.Fatalf("%v\n%s", harness.Types(events), run.Body)
	}
	return run.Str("run.output.value.reply")
}

// soon sends a request to a node that may be frozen, and gives up after two seconds.
func soon(t *testing.T, c *harness.Client, method, path string, body any, headers ...string) (harness.Answer, error) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	return c.Try(ctx, method, path, body, headers...)
}

// approve approves the calls of a run that wait for it, until the run has ended, and returns how many approvals
// were not refused.
func (d *team) approve(t *testing.T, runID string) (approved int) {
	t.Helper()
	if !harness.Poll(2*bound, 50*time.Millisecond, func() bool {
		for _, c := range d.cluster.Clients(d.Key) {
			run, err := soon(t, c, "GET", "/v1/runs/"+runID, nil)
			if err != nil || run.Status != 200 {
				continue
			}
			if run.Str("run.completed_at") != "" {
				return true
			}
			call := run.At("run.waiting.calls.0.tool_call_id")
			if call == nil {
				return false
			}
			a, err := soon(t, c, "POST", fmt.Sprintf("/v1/runs/%s/calls/%s:resolve", runID, call), `{"resolve":{"decision":"approve"}}`)
			if err != nil || a.Status == 200 || a.Status == 503 { // the approval may take effect without an acknowledgement
				approved++
			}
		}
		return false
	}) {
		t.Fatalf("the run %s doesn't end", runID)
	}
	return approved
}

// TestDesk leads two customers' conversations, one of which needs a refund, and has a nightly run.
//
// Requirements: A2, A3, N6.
func TestDesk(t *testing.T) {
	t.Parallel()
	d := start(t)
	if got := d.reply(t, d.write(t, "ana", "I'm Ana. Where is my order 4711?")); got != "It is on its way." || !d.shop.looked(4711) {
		t.Errorf("%s The order was looked up: %v", got, d.shop.looked(4711))
	}
	d.refund(t)
	if got := d.reply(t, d.write(t, "ana", "What is my name?")); got != "You are Ana." {
		t.Errorf("in the same conversation: %s", got)
	}

	// What the desk has kept of a customer is there in the customer's next conversation, and in nobody else's.
	for customer, want := range map[string]string{"ana": "You are Ana.", "ben": "I don't know."} {
		run := d.Create(t, "What is my name?", map[string]any{"context": map[string]any{"user_id": customer}})
		if got := d.reply(t, run); got != want {
			t.Errorf("%s is told: %s", customer, got)
		}
	}
	d.night(t)
}

// refund has Ana ask for her money. All nodes restart before somebody approves, and the node that pays dies before it learns that it has.
func (d *team) refund(t *testing.T) {
	t.Helper()
	refund := d.write(t, "ana", "I want my money back.")
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		return d.Want(t, 200, "GET", "/v1/runs/"+refund, nil).Str("run.waiting.for") == "call"
	}) {
		t.Fatal("the refund waits for nobody")
	}
	for _, n := range d.cluster.Nodes {
		n.Kill(t)
	}
	for _, n := range d.cluster.Nodes {
		n.Launch(t)
	}
	d.cluster.AwaitVoters(t, 3)
	if n := d.shop.paid(4711); n != 0 {
		t.Fatalf("paid %d times without an approval", n)
	}
	died := make(chan *harness.Node, 1)
	d.shop.onRefund(func() {
		run := d.Do(t, "GET", "/v1/runs/"+refund, nil)
		for _, n := range d.cluster.Nodes {
			if run.Str("run.placement.stack_id") == n.Name {
				n.Kill(t)
				died <- n
			}
		}
	})
	if d.approve(t, refund) == 0 || len(died) != 1 {
		t.Fatalf("the refund needed no approval, or %d nodes died", len(died))
	}
	(<-died).Launch(t)
	d.cluster.AwaitVoters(t, 3)
	if got := d.reply(t, refund); got != "You have your money back." || d.shop.paid(4711) != 1 {
		t.Errorf("%s It was paid %d times.", got, d.shop.paid(4711))
	}
	if !harness.Poll(bound, 100*time.Millisecond, func() bool { return strings.Contains(strings.Join(d.shop.told(), "\n"), refund) }) {
		t.Errorf("the shop isn't told of the refund's end: %s", d.shop.told())
	}
}

// night has a run created at a minute of the day, and kills the leader as that begins. There is one run all the same.
// The short form doesn't wait for the minute, but triggers the schedule.
func (d *team) night(t *testing.T) {
	t.Helper()
	at := time.Now().UTC().Add(70 * time.Second).Truncate(time.Minute) // in 10 s at the earliest
	if !form.Long() {
		at = at.Add(12 * time.Hour)
	}
	d.Want(t, 201, "PUT", "/v1/schedules/sch_night", map[string]any{"schedule": map[string]any{
		"cron": fmt.Sprintf("%d %d * * *", at.Minute(), at.Hour()),
		"run_request": map[string]any{
			"agent_id": d.Agent, "input": map[string]any{"type": "text", "text": "Is all well?"}, "context": map[string]any{"labels": map[string]string{"time": "night"}},
		},
	}})
	leader := d.cluster.Leader(t)
	if form.Long() {
		<-time.After(time.Until(at))
	} else {
		d.Want(t, 201, "POST", "/v1/schedules/sch_night:trigger", nil)
	}
	leader.Kill(t)
	d.Client = d.cluster.Follower(t).Client(d.Key)
	var runs []any
	created := func() bool {
		runs, _ = d.Do(t, "GET", "/v1/runs?label=time:night", nil).At("runs").([]any)
		return len(runs) > 0
	}
	if !harness.Poll(bound, 100*time.Millisecond, created) {
		t.Fatal("there is no nightly run")
	}
	leader.Launch(t)
	d.cluster.AwaitVoters(t, 3)
	runID, _ := harness.At(runs[0], "run_id").(string)
	if got := d.reply(t, runID); got != "All is well." || !created() || len(runs) != 1 {
		t.Errorf("%d nightly runs; the first says: %s", len(runs), got)
	}
}
