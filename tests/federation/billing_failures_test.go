package federation_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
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

// TestBilling_BuyerFaults checks that a seller's failure is free between today's nodes.
//
// Requirements: P8, P11.
func TestBilling_BuyerFaults(t *testing.T) {
	t.Parallel()
	billsFailures(t, pairUp(t, 1), 0)
}

// TestBilling_FailuresWithRelease checks that today's nodes buy from and sell to the latest release.
// Neither bills its own failures, and both sides agree on each line.
//
// Requirements: P8, P11.
func TestBilling_FailuresWithRelease(t *testing.T) {
	t.Parallel()
	tradesFailures(t, harness.ReleasedBinary(t, harness.LatestRelease), 0)
}

// TestBilling_FailuresWithoutFeature checks that a peer without buyer_faults bills its own failures, and
// isn't billed for those of today's nodes.
//
// Requirements: P8, P11.
func TestBilling_FailuresWithoutFeature(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	tradesFailures(t, harness.StampedRelease(t, 14), quarter)
}

// tradesFailures lets runs fail in both directions. peersFee is what the peer bills for its own failure.
func tradesFailures(t *testing.T, peer string, peersFee int64) {
	for name, c := range map[string]struct {
		buyer, seller string
		fee           int64
	}{
		"it buys":  {peer, suite.Binary(t), 0},
		"it sells": {suite.Binary(t), peer, peersFee},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			pair := pairOf(t, c.buyer, c.seller, 1)
			completes(t, pair.here, pair.create(t, 0, "/say hello"), "hello")
			billsFailures(t, pair, c.fee)
		})
	}
}

// billsFailures buys runs that the seller fails to serve. fee is the amount of one that is canceled or times out.
func billsFailures(t *testing.T, c *couple, fee int64) {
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
		{"cancel", canceled, "canceled", fee},
		{"401", m.buyer.Ask(t, "agt_expired", "{}"), "failed", 0},
		{"no worker", m.buyer.Ask(t, "agt_unserved", "{}", timeout), "failed", fee},
		{"dead agent", m.buyer.Ask(t, "agt_dying", "work", timeout), "failed", fee},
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

// TestBilling_UnreportedTokensAtRelease checks that a buyer of the latest release agrees with a line
// that leaves out the tokens of a call that was stopped before any usage was reported.
func TestBilling_UnreportedTokensAtRelease(t *testing.T) {
	t.Parallel()
	m := pairOf(t, harness.ReleasedBinary(t, harness.LatestRelease), suite.Binary(t), 1).market(t)
	m.offerPriced(t, "--per-run", "0.25", "--per-million-in", "3")

	runID := m.buyer.Ask(t, pricedAgent, "/wait 200s\n/say late")
	await(t, m.seller.Client, runID, modelAsked)
	m.seller.Do(t, "POST", "/v1/runs/"+runID+":cancel", harness.JSON("{}"))
	signedLine(t, m.buyer, runID, "agreed", 0)
}
