package federation_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/a2aserver"
	"github.com/nexixai/agentos/tests/harness"
)

// TestOffers_OutsideAgent resells an outside agent. Its questions and cancels cross the link, and its
// address, price and contexts don't.
//
// Requirements: P10.
func TestOffers_OutsideAgent(t *testing.T) {
	t.Parallel()
	m, remote := pairUp(t, 1).market(t), a2aserver.Start(t)
	m.reachLoopback(t)
	commandAs(t, m.globex, m.seller.Key, true,
		"agents", "connect", "agt_travel", "--a2a", remote.URL, "--max-class", "internal", "--per-call", "0.013")
	m.add(t, true, "agt_travel", "--per-run", "0.02")
	m.offers(t, true, "use", "globex/agt_travel")
	const conversation = `"conversation":{"id":"one"}`
	m.seller.Journal(t, m.seller.Ask(t, "agt_travel", "say mine", conversation))

	runID := m.buyer.Ask(t, "agt_travel", "ask", conversation)
	for _, question := range []string{"Where to?", "When?"} {
		var calls harness.Answer
		await(t, m.buyer.Client, runID, func(harness.Answer) bool {
			calls = m.buyer.Want(t, 200, "GET", "/v1/calls?needs=answer&run_id="+runID, nil)
			return calls.Str("calls.0.input.question") == question
		})
		path := "/v1/runs/" + runID + "/calls/" + calls.Str("calls.0.tool_call_id") + ":resolve"
		answer := harness.JSON(`{"resolve":{"output":"Oslo"}}`)
		if question == "When?" { // without a key, this may be a repetition of the first answer
			m.buyer.Want(t, 409, "POST", path, answer)
		}
		m.buyer.Want(t, 200, "POST", path, answer, "Idempotency-Key", strings.Fields(question)[0])
	}
	run := await(t, m.buyer.Client, runID, final)
	if run.Str("run.output.text") != "Oslo Oslo" || fmt.Sprint(run.At("run.usage.cost_usd")) != "0.02" {
		t.Errorf("the run ended as %s", run.Body)
	}
	for _, e := range tell(t, m.buyer.Client, runID) {
		if strings.Contains(e.Raw, "0.013") || strings.Contains(e.Raw, "tool.travel") || strings.Contains(e.Raw, remote.URL) {
			t.Errorf("the buyer sees %s", e.Raw)
		}
	}
	if got := remote.Messages(); len(got) != 4 || got[1].ContextID != "" {
		t.Errorf("the buyer's first message must not have the seller's context: %+v", got)
	}

	runID = m.buyer.Ask(t, "agt_travel", "work")
	await(t, m.buyer.Client, runID, func(a harness.Answer) bool { return a.Str("run.waiting.for") == "call" })
	m.buyer.Do(t, "POST", "/v1/runs/"+runID+":cancel", harness.JSON("{}"))
	await(t, m.buyer.Client, runID, status("canceled"))
	await(t, m.seller.Client, runID, status("canceled"))
	if remote.Count("CANCELED") != 1 {
		t.Error("the task wasn't canceled")
	}
}
