package federation_test

import (
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// TestOffers_StoredOmissions checks that fixed_schema and lower_cap, which Preview 9 has stored as omitted,
// are on after the upgrade.
//
// Requirements: N5, P11, B6.
func TestOffers_StoredOmissions(t *testing.T) {
	t.Parallel()
	released := harness.ReleasedBinary(t, harness.NinthRelease)
	m := pairOf(t, suite.Binary(t), released, 1).market(t)
	other := m.couple.market(t)

	m.seller.Want(t, 201, "PUT", "/v1/agents/agt_check", harness.JSON(
		`{"agent":{"output_schema":{"type":"object","properties":{"eligible":{}},"additionalProperties":false}}}`))
	other.seller.Want(t, 201, "PUT", "/v1/agents/agt_tokens", harness.JSON(`{"agent":{"instructions":"Answer."}}`))
	m.add(t, true, "agt_check", "--per-run", "0.02")
	other.add(t, true, "agt_tokens", "--per-million-out", "15", "--budget", "1/month")
	m.offers(t, true, "use", "globex/agt_check")
	other.offers(t, true, "use", "globex/agt_tokens")
	await(t, other.buyer.Client, other.buyer.Ask(t, "agt_tokens", "hi"), status("completed"))

	wantOn := func(want bool) {
		t.Helper()
		scored := m.buyer.Ask(t, "agt_check", `/say {"score":7}`, `"output_schema":{"type":"object"}`)
		if got := await(t, m.buyer.Client, scored, final); (got.Str("run.status") == "failed") != want {
			t.Errorf("got the run %s, want the seller's schema to bind: %v", got.Body, want)
		}
		if got := other.answer(t, "agt_tokens", "hi"); (got != "") != want {
			t.Errorf("got the answer %q, want the rest of the budget to pay for one: %v", got, want)
		}
	}

	wantOn(false)

	n := m.globex.Nodes[0]
	n.Stop(t)
	n.Binary = suite.Binary(t)
	n.Launch(t)
	n.AwaitReady(t)
	eventuallySays(t, "eligible", func() string { return m.answer(t, "agt_check", `/say {"eligible":true}`) })
	eventuallySays(t, "hi", func() string { return other.answer(t, "agt_tokens", "hi") })
	wantOn(true)
}
