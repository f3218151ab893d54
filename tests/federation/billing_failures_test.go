package federation_test

import (
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// sellWorkerTool offers pricedAgent, which only calls a tool that no worker serves.
func (m *market) sellWorkerTool(t *testing.T) {
	t.Helper()
	m.seller.Want(t, 201, "PUT", "/v1/tools/tool.stock", harness.JSON(`{"tool":{"kind":"worker","config":{"queue":"stock"}}}`))
	m.seller.Want(t, 201, "PUT", "/v1/agents/"+pricedAgent, harness.JSON(`{"agent":{"only_tool":"tool.stock"}}`))
	m.add(t, true, pricedAgent, "--per-run", "0.25")
	m.offers(t, true, "use", "globex/"+pricedAgent)
}

// TestBilling_BuyerFaults checks that an undelivered call is free only if both sides have the feature,
// and that neither rule causes a dispute.
//
// Requirements: P8, P11.
func TestBilling_BuyerFaults(t *testing.T) {
	t.Parallel()
	today, released := suite.Binary(t), harness.ReleasedBinary(t, harness.LatestRelease)
	for name, c := range map[string]struct {
		buyer, seller string
		owed          int64
	}{"both have it": {today, today, 0}, "a release sells": {today, released, quarter}, "a release buys": {released, today, quarter}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := pairOf(t, c.buyer, c.seller, 1).market(t)
			m.sellWorkerTool(t)
			runID := m.buyer.Ask(t, pricedAgent, "{}")
			await(t, m.buyer.Client, runID, func(a harness.Answer) bool { return a.Str("run.waiting.for") == "call" })
			m.buyer.Do(t, "POST", "/v1/runs/"+runID+":cancel", harness.JSON("{}"))
			signedLine(t, m.buyer, runID, "agreed", c.owed)
			m.balanced(t)
		})
	}
}

// TestBilling_UnreportedTokens checks that the buyers of the releases with prices agree with a line
// that leaves out the tokens of a call that was stopped before any usage was reported.
func TestBilling_UnreportedTokens(t *testing.T) {
	t.Parallel()
	for _, commit := range harness.Releases()[2:] {
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			m := pairOf(t, harness.ReleasedBinary(t, commit), suite.Binary(t), 1).market(t)
			m.offerPriced(t, "--per-run", "0.25", "--per-million-in", "3")
			runID := m.buyer.Ask(t, pricedAgent, "/wait 200s\n/say late")
			await(t, m.seller.Client, runID, modelAsked)
			m.seller.Do(t, "POST", "/v1/runs/"+runID+":cancel", harness.JSON("{}"))
			signedLine(t, m.buyer, runID, "agreed", 0)
		})
	}
}
