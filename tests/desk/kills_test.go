package desk_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/seed"
)

// TestDesk_Kills lets all kinds of work go on at two organisations while something breaks at a random moment: a node is killed or frozen, the
// connection between the organisations is cut, a tool worker dies. Every run ends and has a whole journal. No effect happens twice, and what was
// promised happens: refunds are paid, schedules fire, the shop is told. The full form has 200 faults.
//
// Requirements: A2, N6, P5.
func TestDesk_Kills(t *testing.T) {
	t.Parallel()
	chance := seed.Rand(t)
	rounds := form.Pick(2, 200)
	w := newWorld(t)
	began := time.Now()
	for round := range rounds {
		order := 1000 + round
		f, after, lasts := w.fault(t, chance), time.Duration(chance.IntN(800))*time.Millisecond, time.Duration(chance.IntN(3000))*time.Millisecond
		over := f.happen(after, lasts)
		refund := w.begin(t, order)
		w.approve(t, refund)
		<-over
		t.Logf("order %d, %v: %s after %v, for %v", order, time.Since(began).Round(time.Second), f.what, after, lasts)
		if n := w.shop.paid(order); n != 1 {
			t.Fatalf("order %d was paid back %d times", order, n)
		}
	}
	w.cluster.AwaitVoters(t, 3) // a node that was frozen may not know the leader yet
	w.check(t, began)
}

// begin creates the runs of a round, and returns the one that waits for an approval.
func (w *world) begin(t *testing.T, order int) (refund string) {
	t.Helper()
	customer := fmt.Sprint("C", order)
	talk := map[string]any{"conversation": map[string]any{"id": "cnv_" + customer, "if_busy": "enqueue"}, "context": map[string]any{"user_id": customer}}
	refund = w.ask(t, w.Agent, fmt.Sprintf("I'm %s. I want my money back for order %d.", customer, order), talk)
	w.runs[refund] = "You have your money back."
	w.runs[w.ask(t, w.Agent, "What is my name?", talk)] = "You are " + customer + "."
	for agent, text := range map[string]string{
		"agt_clerk": fmt.Sprintf("/call tool.stock {\"order\":%d}\n/call tool.crm.charge {\"order\":%[1]d}\n/say done", order),
		"agt_chief": "/call tool.near {\"text\":\"/wait 300ms\\n/say near\"}\n/and tool.far {\"text\":\"/wait 300ms\\n/say far\"}\n/say done",
	} {
		w.runs[w.ask(t, agent, text, map[string]any{"run_options": map[string]any{"max_parallel_calls": 2, "timeout_ms": 1_800_000}})] = "done"
	}
	return refund
}

// ask sends a message to whichever node answers, and returns the id of its run.
func (d *team) ask(t *testing.T, agent, text string, extra map[string]any) (runID string) {
	t.Helper()
	clients, key := d.cluster.Clients(d.Key), agent+" "+fmt.Sprint(time.Now().UnixNano())
	var last harness.Answer
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		for _, c := range clients {
			a, err := soon(t, c, "POST", "/v1/agents/"+agent+"/runs", harness.Body(text, extra), "Idempotency-Key", key)
			if err == nil && (a.Status == 201 || a.Status == 200) {
				runID = a.Str("run.run_id")
				return true
			}
			last = a
		}
		return false
	}) {
		t.Fatalf("no node takes the run: %s", last.Body)
	}
	return runID
}
