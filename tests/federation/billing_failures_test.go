package federation_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/nexixai/agentos/tests/fake/a2aserver"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// reachLoopback restarts the seller's node so that it may call tools on loopback.
func (c *couple) reachLoopback(t *testing.T) {
	t.Helper()
	seller := c.globex.Nodes[0]
	seller.Stop(t)
	seller.Readdress(seller.Host, "--federation-advertise="+c.proxy.Addr(), "--tool-networks=127.0.0.1")
	seller.Launch(t)
	seller.AwaitReady(t)
}

// sellTool offers an agent that only calls a tool, for a quarter.
func (m *market) sellTool(t *testing.T, agentID, kind, config string) {
	t.Helper()
	m.seller.Want(t, 201, "PUT", "/v1/tools/tool."+agentID, harness.JSON(`{"tool":{"kind":%q,"config":%s}}`, kind, config))
	m.seller.Want(t, 201, "PUT", "/v1/agents/"+agentID, harness.JSON(`{"agent":{"only_tool":"tool.%s"}}`, agentID))
	m.add(t, true, agentID, "--per-run", "0.25")
	m.offers(t, true, "use", "globex/"+agentID)
}

// failureFees are the amounts that a release's rules give to the failures of billsFailures.
type failureFees struct{ unauthorized, timedOut, canceled int64 }

// TestBilling_BuyerFaults checks that a seller's failure is free between today's nodes.
//
// Requirements: P8, P11.
func TestBilling_BuyerFaults(t *testing.T) {
	t.Parallel()
	billsFailures(t, pairUp(t, 1), failureFees{})
}

// TestBilling_FailuresWithReleases checks that today's nodes buy from and sell to every release. A
// seller's failure is free only if both sides have the feature, and no release's rules cause a dispute.
// The long form also checks that two nodes of a release charge the amounts that are expected here.
//
// Requirements: P8, P11.
func TestBilling_FailuresWithReleases(t *testing.T) {
	t.Parallel()
	feesOf := map[string]failureFees{ // later releases charge none
		harness.ThirdRelease:  {canceled: quarter},
		harness.FourthRelease: {unauthorized: quarter, timedOut: quarter, canceled: quarter},
	}
	for _, commit := range harness.Releases() {
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			tradesFailures(t, commit, feesOf[commit])
		})
	}
}

// tradesFailures lets a release buy from today's node and sell to it.
func tradesFailures(t *testing.T, commit string, releaseFees failureFees) {
	today, released := suite.Binary(t), harness.ReleasedBinary(t, commit)
	hasPrices := slices.Contains(harness.ReleasesSince(harness.ThirdRelease), commit)
	pairs := map[string][2]string{"sells": {today, released}, "buys": {released, today}}
	if form.Long() {
		pairs["alone"] = [2]string{released, released}
	}

	for name, binaries := range pairs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := pairOf(t, binaries[0], binaries[1], 1)
			completes(t, c.here, c.create(t, 0, "/say hello"), "hello")

			fees := releaseFees
			if binaries[1] == today { // it reports dependency_unavailable, which no release bills
				fees.unauthorized = 0
			}
			if hasPrices {
				billsFailures(t, c, fees)
			}
		})
	}
}

func billsFailures(t *testing.T, c *couple, fees failureFees) {
	expired := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer expired.Close()
	outside := new(a2aserver.Agent)
	dying := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(outside.Messages()) > 0 { // it dies with its first task
			panic(http.ErrAbortHandler)
		}
		outside.ServeHTTP(w, r)
	}))
	defer dying.Close()
	c.reachLoopback(t)
	m := c.market(t)
	m.offerPriced(t, "--per-run", "0.25")
	m.sellTool(t, "agt_expired", "http", fmt.Sprintf(`{"url":%q}`, expired.URL))
	m.sellTool(t, "agt_unserved", "worker", `{"queue":"unserved"}`)
	m.sellTool(t, "agt_dying", "a2a", fmt.Sprintf(`{"url":%q,"max_data_classification":"internal"}`, dying.URL))

	completed, canceled := m.order(t, "completed", "hi"), m.buyer.Ask(t, "agt_unserved", "{}")
	await(t, m.buyer.Client, canceled, func(a harness.Answer) bool { return a.Str("run.waiting.for") == "call" })
	m.buyer.Want(t, 200, "POST", "/v1/runs/"+canceled+":cancel", nil)
	const timeout = `"run_options":{"timeout_ms":5000}`
	var sum int64
	for _, want := range []struct {
		name, runID, status string
		amount              int64
	}{
		{"success", completed, "completed", quarter},
		{"cancel", canceled, "canceled", fees.canceled},
		{"401", m.buyer.Ask(t, "agt_expired", "{}"), "failed", fees.unauthorized},
		{"no worker", m.buyer.Ask(t, "agt_unserved", "{}", timeout), "failed", fees.timedOut},
		{"dead agent", m.buyer.Ask(t, "agt_dying", "work", timeout), "failed", fees.timedOut},
	} {
		t.Run(want.name, func(t *testing.T) {
			if a := await(t, m.buyer.Client, want.runID, final); a.Str("run.status") != want.status {
				t.Errorf("got %s, want a run that is %s", a.Body, want.status)
			}
			m.agreed(t, want.runID)
			signedLine(t, m.buyer, want.runID, "agreed", want.amount)
		})
		sum += want.amount
	}
	if got := len(outside.Messages()); got != 1 {
		t.Errorf("got %d messages at the outside agent, want 1", got)
	}
	if got := m.balanced(t); got != sum {
		t.Errorf("got %d owed, want %d", got, sum)
	}
}

// TestBilling_UnreportedTokensAtReleases checks that the buyers of the releases with prices agree with a line
// that leaves out the tokens of a call that was stopped before any usage was reported.
func TestBilling_UnreportedTokensAtReleases(t *testing.T) {
	t.Parallel()
	for _, commit := range harness.ReleasesSince(harness.ThirdRelease) {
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
