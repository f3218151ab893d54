package federation_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestBilling_RefinedFeesWithRelease checks that the rules of refined_fees apply if the seller has the
// feature, and that both sides sign each line either way.
//
// Requirements: P8, P11.
func TestBilling_RefinedFeesWithRelease(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()

	today := suite.Binary(t)
	released := harness.ReleasedBinary(t, harness.LatestRelease)
	withoutFeature := harness.StampedRelease(t, 18)

	for name, c := range map[string]struct {
		buyer, seller string
		fee           int64
	}{
		"the release buys":             {released, today, 0},
		"the release sells":            {today, released, 0},
		"the buyer lacks the feature":  {withoutFeature, today, 0},
		"the seller lacks the feature": {today, withoutFeature, quarter},
		"both are today's":             {today, today, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			billsRefinedFees(t, pairOf(t, c.buyer, c.seller, 1), c.fee)
		})
	}
}

func billsRefinedFees(t *testing.T, c *couple, fee int64) {
	unpaid := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusPaymentRequired)
	}))
	defer unpaid.Close()

	c.reachLoopback(t)
	m := c.market(t)
	m.offerPriced(t, "--per-run", "0.25", "--stream")
	m.sellTool(t, "agt_unpaid", "http", fmt.Sprintf(`{"url":%q}`, unpaid.URL))

	for runID, amount := range map[string]int64{
		m.order(t, "completed", "hi"):                                   quarter,
		m.order(t, "failed", strings.Repeat("/call tool.echo {}\n", 6)): fee,
		m.buyer.Ask(t, "agt_unpaid", "{}"):                              fee,
	} {
		await(t, m.buyer.Client, runID, final)
		m.agreed(t, runID)
		signedLine(t, m.buyer, runID, "agreed", amount)
	}

	if got, want := m.balanced(t), quarter+2*fee; got != want {
		t.Errorf("got %d owed, want %d", got, want)
	}
}
