package desk_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestManyWaiting has many runs wait for people at once. They need neither workers nor slots, and
// little memory; when all questions are answered together, each run goes on once. The full form has
// 10,000 runs.
//
// Requirements: A2, N6.
func TestManyWaiting(t *testing.T) {
	count := form.Pick(80, 10_000)
	const slots = 50
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3)
	quotas := harness.UnlimitedQuotas()
	quotas["runs"] = map[string]any{"max_concurrent_runs": slots, "max_waiting_runs": nil, "run_create_qps": nil, "run_create_burst": nil}
	tn := harness.NewTenant(t, c.Admin(t, 0), quotas)
	tn.Want(t, 200, "PUT", "/v1/agents/"+tn.Agent, map[string]any{"agent": map[string]any{"name": "asks", "model_ref": "tier:fast", "tool_ids": []string{"tool.ask"}}})
	clients := c.Clients(tn.Key)

	body := harness.Body(`/call tool.ask {"question":"Well?"}`, map[string]any{"run_options": map[string]any{"max_wait_ms": 3_600_000}})
	create := func(i int) {
		if !harness.Poll(bound, 20*time.Millisecond, func() bool { // creates are refused while all slots are taken
			a, err := clients[i%3].Try(t.Context(), "POST", "/v1/agents/"+tn.Agent+"/runs", body, "Idempotency-Key", fmt.Sprint("run ", i))
			return err == nil && a.Status < 300
		}) {
			t.Errorf("run %d is refused", i)
		}
	}
	// Any load fills the write buffers and the garbage collector's headroom, which is no cost of waiting.
	warm := count / 4
	together(warm, create)
	before := memory(t, c)
	together(count-warm, func(i int) { create(warm + i) })
	var calls []string
	if !harness.Poll(2*bound, 200*time.Millisecond, func() bool { calls = waiting(t, tn.Client); return len(calls) == count }) {
		t.Fatalf("%d of %d runs wait", len(calls), count)
	}
	each := float64(memory(t, c)-before) / float64(count-warm) / 1024
	t.Logf("%d runs wait; a member needs %.1f KiB for each", count, each)
	if count >= 10_000 && each > 16 {
		t.Errorf("a member needs %.1f KiB for each run that waits", each)
	}

	began := time.Now()
	together(count, func(i int) {
		var a harness.Answer
		var err error
		harness.Poll(bound, 50*time.Millisecond, func() bool { // beside other tests, the cluster may lose its leader
			a, err = clients[i%3].Try(t.Context(), "POST", calls[i], `{"resolve":{"output":"fine"}}`)
			return form.Long() || a.Status != 503
		})
		if err != nil || a.Status != 200 {
			t.Errorf("answer %d: %v %d %s", i, err, a.Status, a.Body)
		}
	})
	ended := 0
	if !harness.Poll(2*bound, 200*time.Millisecond, func() bool { ended = completed(t, tn.Client); return ended == count }) {
		others := tn.Want(t, 200, "GET", "/v1/runs?status=failed&limit=3", nil)
		t.Fatalf("%d of %d runs were completed: %s", ended, count, others.Body)
	}
	took := time.Since(began)
	t.Logf("all were answered and completed within %v", took.Round(time.Millisecond))
	if form.Long() && took > time.Minute {
		t.Errorf("it took %v until all runs were completed", took)
	}
}

// together calls do for 0 to n-1, by 24 goroutines.
func together(n int, do func(i int)) {
	var next atomic.Int64
	var all sync.WaitGroup
	for range 24 {
		all.Go(func() {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				do(i)
			}
		})
	}
	all.Wait()
}

// memory returns the resident memory of the cluster's largest node, in bytes.
func memory(t *testing.T, c *harness.Cluster) (most int64) {
	t.Helper()
	for _, n := range c.Nodes {
		size, err := harness.RSS(n.Pid())
		if err != nil {
			t.Fatal(err)
		}
		most = max(most, size)
	}
	return most
}

// pages returns what one yields for each item of a list.
func pages[T any](t *testing.T, c *harness.Client, path, list string, one func(item any) T) (all []T) {
	t.Helper()
	for cursor := ""; ; {
		a := c.Want(t, 200, "GET", path+cursor, nil)
		items, _ := a.At(list).([]any)
		for _, item := range items {
			all = append(all, one(item))
		}
		next, _ := a.At("next_cursor").(string)
		if next == "" {
			return all
		}
		cursor = "&cursor=" + next
	}
}

// waiting returns the paths that resolve the calls that wait.
func waiting(t *testing.T, c *harness.Client) []string {
	t.Helper()
	return pages(t, c, "/v1/calls?limit=500", "calls", func(call any) string {
		return fmt.Sprintf("/v1/runs/%s/calls/%s:resolve", harness.At(call, "run_id"), harness.At(call, "tool_call_id"))
	})
}

// completed returns how many runs were completed, and checks that each went on once.
func completed(t *testing.T, c *harness.Client) int {
	t.Helper()
	return len(pages(t, c, "/v1/runs?status=completed&limit=500", "runs", func(run any) struct{} {
		if did := fmt.Sprint(harness.At(run, "summary.steps_total"), " ", harness.At(run, "summary.tool_calls_total")); did != "3 1" {
			t.Errorf("a run took %s steps and tool calls: %v", did, run)
		}
		return struct{}{}
	}))
}
