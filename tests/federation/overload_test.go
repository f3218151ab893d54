package federation_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestOverload_Fees checks who pays for a timeout at a seller with one worker, and that the ledger of
// the latest release agrees.
func TestOverload_Fees(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()

	for name, buyer := range map[string]string{"today": suite.Binary(t), "release": harness.ReleasedBinary(t, harness.LatestRelease)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			overloadFees(t, pairOf(t, buyer, suite.Binary(t), 1))
		})
	}
}

func overloadFees(t *testing.T, c *couple) {
	const timeout = 12 * time.Second

	var payments atomic.Int64
	bank := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		payments.Add(1)
		body, _ := io.ReadAll(r.Body)
		_, text, _ := strings.Cut(string(body), "take ")
		text, _, _ = strings.Cut(text, `"`)
		took, _ := time.ParseDuration(text)
		select {
		case <-time.After(took):
		case <-r.Context().Done():
		}
		fmt.Fprint(w, `{}`)
	}))
	defer bank.Close()

	seller := c.globex.Nodes[0]
	seller.Stop(t)
	seller.Readdress(seller.Host, "--federation-advertise="+c.proxy.Addr(), "--tool-networks=127.0.0.1", "--workers=1")
	seller.Launch(t)
	seller.AwaitReady(t)

	m := c.market(t)
	m.sellTool(t, "agt_pay", "http", fmt.Sprintf(`{"url":%q}`, bank.URL))
	order := func(takes, timeout time.Duration) string {
		return m.buyer.Ask(t, "agt_pay", fmt.Sprintf(`{"work":"take %v"}`, takes),
			fmt.Sprintf(`"run_options":{"timeout_ms":%d}`, timeout.Milliseconds()))
	}

	// The slowest completed run tells the seller how much time the next one needs.
	for _, row := range []struct {
		name           string
		waits, takes   time.Duration
		code           string
		payments, owes int64
	}{
		{"a timeout without a wait", 0, time.Minute, "timeout", 1, quarter},
		{"a completed run after a wait", 3500 * time.Millisecond, 0, "", 1, quarter},
		{"a timeout after a wait", 3500 * time.Millisecond, time.Minute, "timeout", 1, 0},
		{"too little time", 9 * time.Second, 0, "rate_limited", 0, 0},
	} {
		before := payments.Load() + 1
		ahead := order(row.waits, time.Minute)
		if !harness.Poll(bound, 5*time.Millisecond, func() bool { return payments.Load() == before }) {
			t.Fatalf("%s: the run ahead has made no payment", row.name)
		}

		runID := order(row.takes, timeout)
		ended := await(t, m.buyer.Client, runID, final)
		if got := payments.Load() - before; ended.Str("run.error.code") != row.code || got != row.payments {
			t.Errorf("%s: got %d payments and %s, want %d and the code %q", row.name, got, ended.Body, row.payments, row.code)
		}
		signedLine(t, m.buyer, runID, "agreed", row.owes)
		signedLine(t, m.buyer, ahead, "agreed", quarter)
	}
	m.balanced(t)
}

// TestGrants_Many checks that the 200 grants of a peering don't make each of them much slower.
func TestGrants_Many(t *testing.T) {
	form.RequireLong(t)

	few, many := grantCosts(t, 20), grantCosts(t, 200)
	for i, what := range []string{"apply", "diff"} {
		t.Logf("%s: %v for each of 20 grants, %v for each of 200", what, few[i], many[i])
		if many[i] > 4*few[i] {
			t.Errorf("%s: got %v for each of 200 grants, want at most four times the %v of 20", what, many[i], few[i])
		}
	}
}

// grantCosts returns the node's CPU time for each grant in an apply, and in a diff without changes.
func grantCosts(t *testing.T, count int) (costs [2]time.Duration) {
	const diffs = 200

	s := newSalesFiles(t, pairUp(t, 1))
	for i := range count {
		s.writeFile(t, fmt.Sprint(i, ".yaml"), fmt.Sprintf(
			"grant: {grant_id: acme/tnt_%d, offers: [{agent_id: agt_x, terms: {per_run_usd: 0.25}}]}\n", i))
	}

	measure := func(verb string, times int) time.Duration {
		before, _ := harness.CPU(s.globex.Nodes[0].Pid())
		for range times {
			s.run(t, 0, verb)
		}
		after, _ := harness.CPU(s.globex.Nodes[0].Pid())
		return (after - before) / time.Duration(times*count)
	}
	return [2]time.Duration{measure("apply", 1), measure("diff", diffs/count)}
}
