package cluster_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

type object = map[string]any

// notification is what a webhook has received about a run.
type notification struct {
	Timestamp time.Time `json:"timestamp"`
	Data      struct {
		RunID string `json:"run_id"`
	} `json:"data"`
	arrived time.Time
}

// receiver keeps the notifications that are sent to /quiet, by run. It never answers at /silent,
// and accepts everything else.
type receiver struct {
	*httptest.Server
	got sync.Map
}

func newReceiver(t *testing.T) *receiver {
	r := new(receiver)
	r.Server = httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		n := notification{arrived: time.Now()}
		body, _ := io.ReadAll(req.Body)
		switch {
		case req.URL.Path == "/silent":
			<-req.Context().Done()
		case req.URL.Path == "/quiet" && json.Unmarshal(body, &n) == nil:
			r.got.LoadOrStore(n.Data.RunID, n)
		}
	}))
	t.Cleanup(r.Close) // after the nodes have ended, and with them their requests
	return r
}

func (r *receiver) await(t *testing.T, at *harness.Client, runID string) notification {
	t.Helper()
	var n any
	if !harness.Poll(2*bound, 20*time.Millisecond, func() (ok bool) { n, ok = r.got.Load(runID); return ok }) {
		t.Fatalf("the quiet tenant's webhook isn't notified of the end of %s", at.Do(t, "GET", "/v1/runs/"+runID, nil).Body)
	}
	return n.(notification)
}

// longLabels returns labels of the greatest length, of a character that JSON writes with six bytes.
func longLabels(count int) object {
	labels := object{}
	for i := range count {
		labels[fmt.Sprintf("%02d", i)+strings.Repeat("&", 126)] = strings.Repeat("&", 256)
	}
	return labels
}

// noisy is a tenant that uses all that it may.
type noisy struct {
	*harness.Tenant
	url string
}

// maxInput is the size of the largest input, less the JSON or the directives around it.
const maxInput = 255 << 10

// request returns the members of a run's request beside its input.
func (noisy) request() object {
	options := object{"timeout_ms": 600_000, "max_parallel_calls": 16}
	return object{"context": object{"labels": longLabels(32)}, "run_options": options}
}

// putWebhooks puts 50 webhooks of the greatest size that select all of the tenant's runs. Every
// second one never answers.
func (n noisy) putWebhooks(t *testing.T) {
	agents := []string{n.Agent}
	for i := range 99 {
		agents = append(agents, fmt.Sprintf("%0128d", i))
	}
	for i := range 50 {
		url := n.url + []string{"/silent?", "/fast?"}[i%2]
		n.Want(t, 201, "PUT", fmt.Sprintf("/v1/webhooks/%0128d", i), object{"webhook": object{
			"url": url + strings.Repeat("&", 2048-len(url)), "agent_ids": agents, "labels": longLabels(16),
		}})
	}
}

// putSchedules puts schedules for each minute, with requests of the greatest size.
func (n noisy) putSchedules(t *testing.T, count int) {
	const labels = 73 << 10 // as JSON
	request := harness.Body("/wait 170s\n/say "+strings.Repeat("x", maxInput-labels), n.request())
	request["agent_id"] = n.Agent
	for i := range count {
		n.Want(t, 201, "PUT", fmt.Sprint("/v1/schedules/sch_", i), object{"schedule": object{
			"run_request": request, "cron": "* * * * *", "overlap": "cancel",
		}})
	}
}

// askApprovals creates runs whose approvals all expire at about the same time. They have one call
// of the greatest size or the greatest number of calls, in turn.
func (n noisy) askApprovals(t *testing.T, count int, expire time.Time) (runs []string) {
	for i := range count {
		status := n.Do(t, "PUT", "/v1/tools/tool.pay", object{"tool": object{
			"kind": "http", "approval": "always", "wait_ms": max(time.Until(expire).Milliseconds(), 1000),
			"input_schema": object{"type": "object"}, "config": object{"url": n.url + "/pay"},
		}}).Status
		if status/100 != 2 {
			t.Fatalf("the put of the tool got %d", status)
		}
		text := "/call tool.pay {}" + strings.Repeat("\n/and tool.pay {}", 15)
		if i%2 == 0 {
			text = `/call tool.pay {"text":"` + strings.Repeat("x", maxInput) + `"}`
		}
		runs = append(runs, n.Create(t, text+"\n/say done", n.request()))
	}
	return runs
}

// TestNoisyNeighbour lets one tenant fill the limits of approvals, labels, webhooks and schedules.
// Another tenant's timers, schedule and webhook are at most 2 s late, and its run is reclaimed
// after a kill. The short form has fewer approvals and schedules, doesn't wait for a schedule's
// minute, and allows for a busy machine.
//
// Requirements: N6.
func TestNoisyNeighbour(t *testing.T) {
	form.RequireLong(t) // too slow for CI
	full, allowed := form.Long(), bound
	if full {
		allowed = 2 * time.Second
	} else {
		t.Parallel() // the full form measures, and has the machine to itself
	}
	r := newReceiver(t)
	// With the standard timing, there are no elections just because the machine is busy.
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3, "--timing=standard", "--tool-networks="+r.Listener.Addr().String())
	loud := noisy{harness.NewTenant(t, c.Admin(t, 0), nil), r.URL}
	quiet := harness.NewTenant(t, c.Admin(t, 0), nil) // its id sorts later
	for tn, tool := range map[*harness.Tenant]string{loud.Tenant: "tool.pay", quiet: "tool.wait"} {
		tn.Want(t, 200, "PUT", "/v1/agents/"+tn.Agent, object{"agent": object{"model_ref": "tier:fast", "tool_ids": []string{tool}}})
	}
	quiet.Want(t, 201, "PUT", "/v1/webhooks/whk_quiet", object{"webhook": object{"url": r.URL + "/quiet", "events": []string{"agentos.run.completed"}}})
	quiet.Want(t, 201, "PUT", "/v1/schedules/sch_quiet", object{"schedule": object{
		"run_request": harness.Body("x", object{"agent_id": quiet.Agent, "context": object{"labels": object{"by": "schedule"}}}), "cron": "* * * * *",
	}})
	loud.putWebhooks(t)

	// At peak the approvals expire, and in the full form all schedules fire as well.
	peak := time.Now().Add(5 * time.Second)
	if full {
		peak = time.Now().Add(100 * time.Second).Truncate(time.Minute)
	}
	timers := map[string]time.Time{}
	for i := range form.Pick(8, 120) {
		until := peak.Add(time.Duration(i) * 250 * time.Millisecond)
		text := fmt.Sprintf(`/call tool.wait {"until":%q}`, until.Format(time.RFC3339Nano))
		timers[quiet.Create(t, text, object{"run_options": object{"timeout_ms": 600_000}})] = until
	}
	approvals := loud.askApprovals(t, form.Pick(8, 100), peak)
	loud.putSchedules(t, form.Pick(2, 100))
	if full && time.Now().After(peak) {
		t.Fatal("the machine was too slow to fill the limits before the peak")
	}
	<-time.After(time.Until(peak))

	late := map[string]time.Duration{}
	for runID, until := range timers {
		n := r.await(t, quiet.Client, runID)
		late["webhooks"] = max(late["webhooks"], n.arrived.Sub(n.Timestamp))
		for _, e := range quiet.Journal(t, runID) {
			if e.Type == "agentos.run.started" { // a timer has had its effect when a worker goes on
				late["timers"] = max(late["timers"], timeAt(t, e.Time).Sub(until))
			}
		}
	}
	for _, runID := range approvals {
		awaitRun(t, loud.Client, runID, "complete", func(a harness.Answer) bool { return a.Str("run.status") == "completed" })
	}
	if full {
		late["schedules"] = firstScheduled(t, quiet, peak).Sub(peak)
	}
	for what, by := range late {
		if t.Logf("%s were at most %v late", what, by.Round(time.Millisecond)); by > allowed {
			t.Errorf("%s may be %v late", what, allowed)
		}
	}
	killAndReclaim(t, c, loud, quiet)
}

func timeAt(t *testing.T, v any) time.Time {
	t.Helper()
	at, err := time.Parse(time.RFC3339, fmt.Sprint(v))
	if err != nil {
		t.Fatal(err)
	}
	return at
}

func awaitRun(t *testing.T, at *harness.Client, runID, what string, done func(harness.Answer) bool) (last harness.Answer) {
	t.Helper()
	if !harness.Poll(2*bound, 100*time.Millisecond, func() bool { last = at.Do(t, "GET", "/v1/runs/"+runID, nil); return done(last) }) {
		t.Fatalf("run %s doesn't %s: it is %s at %s, %v", runID, what, last.Str("run.status"), last.Str("run.placement.stack_id"), last.At("run.error"))
	}
	return last
}

// firstScheduled returns when the tenant's schedule created its first run from minute on.
func firstScheduled(t *testing.T, tn *harness.Tenant, minute time.Time) (first time.Time) {
	t.Helper()
	if !harness.Poll(2*bound, 200*time.Millisecond, func() bool {
		runs, _ := tn.Do(t, "GET", "/v1/runs?label=by:schedule", nil).At("runs").([]any)
		for _, run := range runs { // the newest first
			if created := timeAt(t, harness.At(run, "created_at")); !created.Before(minute) {
				first = created
			}
		}
		return !first.IsZero()
	}) {
		t.Fatalf("the quiet tenant's schedule has no run for %v", minute)
	}
	return first
}

// killAndReclaim kills a node that executes a run of each tenant, of which the noisy one's is being
// canceled. That one ends, and the quiet one's goes on at another node. The tenants' clients use a
// surviving node afterwards.
func killAndReclaim(t *testing.T, c *harness.Cluster, loud noisy, quiet *harness.Tenant) {
	t.Helper()
	start := func(tn *harness.Tenant, request object) (runID, stackID string) {
		runID = tn.Create(t, "/wait 9m\n/say done", request)
		a := awaitRun(t, tn.Client, runID, "start", func(a harness.Answer) bool { return a.Str("run.status") == "running" })
		return runID, a.Str("run.placement.stack_id")
	}
	leader := c.Leader(t)
	quiet.Client = leader.Client(quiet.Key) // a node with a free worker executes the runs that it creates
	working, stackID := start(quiet, object{"run_options": object{"timeout_ms": 600_000}})
	var victim, survivor *harness.Node
	for _, n := range c.Nodes {
		if n.Name == stackID {
			victim = n
		} else {
			survivor = n
		}
	}
	loud.Client = victim.Client(loud.Key)
	canceled, _ := start(loud.Tenant, loud.request())
	loud.Want(t, 200, "POST", "/v1/runs/"+canceled+":cancel", nil)
	victim.Kill(t)
	killed := time.Now()
	loud.Client, quiet.Client = survivor.Client(loud.Key), survivor.Client(quiet.Key)
	awaitRun(t, quiet.Client, working, "go on", func(a harness.Answer) bool {
		at := a.Str("run.placement.stack_id")
		return a.Str("run.status") == "running" && at != "" && at != victim.Name
	})
	t.Logf("the run was reclaimed %v after the kill", time.Since(killed).Round(time.Millisecond))
	awaitRun(t, loud.Client, canceled, "end", func(a harness.Answer) bool { return a.Str("run.status") == "canceled" })
}
