package federation_test

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const (
	quarter = 250_000_000 // the fee of most offers here, in nano-dollars
	// twoCalls takes five steps.
	twoCalls  = "/call tool.echo {}\n/call tool.echo {}\n/say done"
	longWait  = `"run_options":{"timeout_ms":300000,"max_wait_ms":600000}`
	fewSteps  = `"run_options":{"max_steps":2}`
	misfitted = `"output_schema":{"type":"object","required":["never"]}`
)

// offerPriced offers an agent with two tools, and lets the buyer use it.
func (m *market) offerPriced(t *testing.T, terms ...string) {
	t.Helper()
	m.seller.Want(t, 201, "PUT", "/v1/agents/"+pricedAgent, harness.JSON(
		`{"agent":{"description":"Works.","tool_ids":["tool.echo","tool.ask"],"run_defaults":{"max_steps":4,"timeout_ms":300000,"max_wait_ms":600000}}}`))
	m.add(t, true, append([]string{pricedAgent}, terms...)...)
	m.offers(t, true, "use", "globex/"+pricedAgent)
}

// order returns the id of a run of the buyer that has ended with a status.
func (m *market) order(t *testing.T, want, text string, members ...string) string {
	t.Helper()
	runID := m.buyer.Ask(t, pricedAgent, text, members...)
	if a := await(t, m.buyer.Client, runID, final); a.Str("run.status") != want {
		t.Fatalf("want a run that is %s: %s", want, a.Body)
	}
	return runID
}

// signedLine waits until both sides have signed a run's line, and checks its state and its amount.
// A negative amount stands for any.
func signedLine(t *testing.T, tn *harness.Tenant, runID, state string, amount int64) (a harness.Answer) {
	t.Helper()
	harness.Poll(bound, 50*time.Millisecond, func() bool {
		a = tn.Do(t, "GET", "/v1/runs/"+runID+"/receipt", nil)
		return a.Status == 200 && a.Str("receipt.state") != "unsettled"
	})
	if a.Str("receipt.state") != state || amount >= 0 && nanoDollars(decoded[billedUsage](t, a, "receipt").CostUSD) != amount {
		t.Fatalf("want a line that is %s, for %d: %s", state, amount, a.Body)
	}
	return a
}

// balanced waits until the buyer's usage, the seller's sales and both statements show one amount, which
// it returns, and nothing is disputed or unsettled.
func (m *market) balanced(t *testing.T) int64 {
	t.Helper()
	var figures [4]int64
	var others int64
	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		figures, others = [4]int64{}, 0
		_, figures[0] = spending(t, m.buyer, "peer/globex")
		for _, sale := range decoded[struct {
			Sales []struct {
				ChargedUSD float64 `json:"charged_usd"`
			}
		}](t, m.seller.Want(t, 200, "GET", "/v1/usage", nil), "usage").Sales {
			figures[1] += nanoDollars(sale.ChargedUSD)
		}
		for i, admin := range []*harness.Client{m.buyer.Root, m.seller.Root} {
			a := admin.Want(t, 200, "GET", "/v1/federation/peerings/"+m.peering+"/statements?month="+thisMonth(), nil)
			for _, s := range decoded[[]standing](t, a, "statements") {
				for _, row := range s.Statement.Rows {
					switch {
					case row.OriginTenant != m.buyer.ID || row.State == "void":
					case row.State == "agreed":
						figures[2+i] += row.Amount
					default:
						others += row.Runs
					}
				}
			}
		}
		return others == 0 && figures == [4]int64{figures[0], figures[0], figures[0], figures[0]}
	}) {
		t.Fatalf("usage, sales and the statements have %d; %d rows' runs are neither agreed nor void", figures, others)
	}
	return figures[0]
}

// TestBilling checks what is owed for runs that don't simply complete. The subtests share one peering.
//
// Requirements: P8, P11.
func TestBilling(t *testing.T) {
	t.Parallel()
	c := pairUp(t, 1)
	t.Run("begun work", func(t *testing.T) { billsBegunWork(t, c.market(t)) })
	t.Run("seller's limits", func(t *testing.T) { billsNoSellersLimit(t, c.market(t)) })
	t.Run("buyer ends", func(t *testing.T) { billsBuyersEnd(t, c.market(t)) })
	t.Run("reported cost", func(t *testing.T) { billsNoReportedCost(t, c.market(t)) })
}

// TestBilling_Outages is TestBilling for a seller that fails.
//
// Requirements: P8, P11.
func TestBilling_Outages(t *testing.T) {
	t.Parallel()
	c := pairUp(t, 1)
	restart := func() { // the process has to outlive the subtest
		c.globex.Nodes[0].Kill(t)
		c.globex.Nodes[0].Launch(t)
		c.globex.Nodes[0].AwaitReady(t)
	}
	t.Run("guessed tokens", func(t *testing.T) { billsNoGuess(t, c.market(t), restart) })
	t.Run("lost runs", func(t *testing.T) { billsNoLostRun(t, c.market(t), restart) })
	t.Run("revocation", func(t *testing.T) { billsNoRevokedRun(t, c.market(t)) })
}

func billsBegunWork(t *testing.T, m *market) {
	m.offerPriced(t, "--per-run", "0.25", "--budget", "1/month")
	owed := map[string]int64{
		m.order(t, "failed", twoCalls, fewSteps):                                           quarter,
		m.order(t, "failed", "/call tool.echo {}\n/say no", misfitted):                     quarter,
		m.order(t, "failed", "/wait 200s\n/say late", `"run_options":{"timeout_ms":3000}`): quarter,
		m.order(t, "failed", "/call tool.echo {}\n/error internal_error"):                  0,
		m.order(t, "failed", twoCalls):                                                     0, // the seller's limit, but counted
	}
	for runID, amount := range owed {
		line := signedLine(t, m.buyer, runID, "agreed", amount).Str("proof.line")
		mentions(t, line, map[int64]string{quarter: `"fee":"due"`, 0: `"fee":"not_due"`}[amount])
	}
	if got := m.balanced(t); got != 3*quarter {
		t.Errorf("%d is owed", got)
	}
	mentions(t, string(m.ask(t, pricedAgent, "hi").Body), "grant's budget")
}

func billsNoSellersLimit(t *testing.T, m *market) {
	m.offerPriced(t, "--per-run", "0.02", "--per-million-in", "3", "--cap", "0.05")
	signedLine(t, m.buyer, m.order(t, "failed", strings.Repeat("word ", 12_000)), "agreed", 0)
	mentions(t, m.add(t, false, pricedAgent, "--max-run-cost", "0.02"), "every run would exceed the per-run cost limit")
	mentions(t, m.add(t, false, pricedAgent, "--per-run", "0.02", "--per-million-in", "3", "--cap", "0.02"), "every run would exceed the per-run cost limit")
}

func billsBuyersEnd(t *testing.T, m *market) {
	m.offerPriced(t, "--per-run", "0.25", "--per-million-out", "15")
	user, revoke := m.buyer.Revocable(t, "usr_leaves")
	runID := user.Ask(t, pricedAgent, asking, longWait)
	awaitListed(t, m.buyer, runID, "answer")
	revoke()
	signedLine(t, m.buyer, runID, "agreed", -1)
	owed := m.balanced(t)
	cost := decoded[struct{ Usage billedUsage }](t, m.buyer.Want(t, 200, "GET", "/v1/runs/"+runID, nil), "run").Usage.CostUSD
	if owed <= quarter || nanoDollars(cost) != owed {
		t.Errorf("%d is owed for a run that has cost %v", owed, cost)
	}

	runID = m.buyer.Ask(t, pricedAgent, asking, longWait)
	awaitListed(t, m.buyer, runID, "answer")
	m.buyer.Root.Want(t, 200, "POST", "/v1/admin/tenants/"+m.buyer.ID+":disable", nil)
	m.buyer.Root.Want(t, 202, "DELETE", "/v1/admin/tenants/"+m.buyer.ID, nil)
	signedLine(t, m.seller, runID, "agreed", owed)
}

func modelAsked(a harness.Answer) bool { return a.Int("run.summary.model_calls_total") > 0 }

func billsNoGuess(t *testing.T, m *market, restart func()) {
	m.offerPriced(t, "--per-million-in", "3", "--per-million-out", "15")
	const text = "/wait 2s\n/say done"
	undisturbed, runID := m.order(t, "completed", text), m.buyer.Ask(t, pricedAgent, text, longWait)
	await(t, m.seller.Client, runID, modelAsked)
	restart()
	price := decoded[billedUsage](t, signedLine(t, m.buyer, undisturbed, "agreed", -1), "receipt").CostUSD
	signedLine(t, m.buyer, runID, "agreed", nanoDollars(price))

	runID = m.buyer.Ask(t, pricedAgent, "/wait 200s\n/say never", longWait)
	await(t, m.seller.Client, runID, modelAsked)
	m.buyer.Want(t, 200, "POST", "/v1/runs/"+runID+":cancel", nil)
	signedLine(t, m.buyer, runID, "agreed", 0)
	m.balanced(t)
}

func billsNoLostRun(t *testing.T, m *market, restart func()) {
	m.offerPriced(t, "--per-run", "0.02", "--per-million-out", "15")
	runCLI(t, m.buyer, "routes", "put", "rte_globex_"+pricedAgent, "--lost-after", "3s")
	begun := m.buyer.Ask(t, pricedAgent, "/call tool.echo {}\n/wait 200s\n/say never", longWait)
	await(t, m.seller.Client, begun, func(a harness.Answer) bool { return a.Int("run.summary.model_calls_total") > 1 })
	m.globex.Nodes[0].Signal(t, syscall.SIGSTOP)
	m.order(t, "failed", "never arrives", longWait)
	await(t, m.buyer.Client, begun, status("failed"))
	restart()
	signedLine(t, m.buyer, begun, "void", -1)
	if owed := m.balanced(t); owed != 0 {
		t.Errorf("%d is owed", owed)
	}
	for _, admin := range []*harness.Client{m.buyer.Root, m.seller.Root} {
		if a := admin.Want(t, 200, "GET", "/v1/federation/peerings/"+m.peering+"/statements?month="+thisMonth(), nil); a.At("statements.0.problems.0") != nil {
			t.Errorf("a lost run is a problem: %s", a.Body)
		}
	}
}

// billsNoRevokedRun revokes the peering, so it is the last subtest.
func billsNoRevokedRun(t *testing.T, m *market) {
	m.offerPriced(t, "--per-run", "0.25", "--per-million-out", "15")
	runID := m.buyer.Ask(t, pricedAgent, asking, longWait)
	awaitListed(t, m.buyer, runID, "answer")
	working := m.buyer.Ask(t, pricedAgent, "/wait 200s\n/say late", longWait)
	await(t, m.seller.Client, working, modelAsked)
	commandAs(t, m.globex, m.globex.AdminKey(t), true, "peerings", "delete", "acme", "--yes-really")
	mentions(t, string(await(t, m.buyer.Client, runID, final).Body), "forbidden")
	commandAs(t, m.acme, m.acme.AdminKey(t), true, "peerings", "delete", "globex", "--yes-really")
	await(t, m.buyer.Client, working, final)
	if _, cost := spending(t, m.buyer, "peer/globex"); cost >= quarter {
		t.Errorf("the buyer's usage has %d", cost)
	}
}

// TestBilling_Chain checks that each hop is billed by itself: a supplier's limit earns the reseller no
// fee, and a silent buyer keeps neither of them from their receipt.
//
// Requirements: P8, P11.
func TestBilling_Chain(t *testing.T) {
	t.Parallel()
	m := pairUp(t, 1).market(t)
	initech := newCompany(t, suite.Binary(t), "initech")
	supplier := harness.NewTenant(t, initech.Admin(t, 0), nil)
	invite(t, m.globex.Admin(t, 0), initech.Admin(t, 0))
	putAgent(t, supplier, pricedAgent, offeredAgent{ToolIDs: []string{"tool.echo"}})
	commandAs(t, initech.Cluster, initech.AdminKey(t), true, "offers", "put", pricedAgent, "--tenant", supplier.ID,
		"--to", "globex/"+m.seller.ID, "--per-run", "0.02", "--per-million-in", "3", "--cap", "0.05")
	commandAs(t, m.globex, m.seller.Key, true, "offers", "use", "initech/"+pricedAgent)
	m.offerPriced(t, "--per-run", "0.25", "--subcontracts")

	t.Run("limits", func(t *testing.T) {
		signedLine(t, m.buyer, m.order(t, "failed", strings.Repeat("word ", 12_000)), "agreed", 0)
		signedLine(t, m.buyer, m.order(t, "failed", twoCalls, fewSteps), "agreed", quarter)
		m.balanced(t)
	})
	t.Run("silent buyer", func(t *testing.T) {
		runID := m.buyer.Ask(t, pricedAgent, "/wait 2s\n/say done", longWait)
		await(t, supplier.Client, runID, modelAsked)
		m.proxy.Cut()
		signedLine(t, supplier, runID, "agreed", -1)
		m.proxy.Heal()
		signedLine(t, m.buyer, runID, "agreed", quarter)
	})
}

// TestBilling_WithoutSettlement checks that the rules for a peer without settlement cause no disputes,
// and that the work which they leave unpaid counts against the grant's budget.
func TestBilling_WithoutSettlement(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	today, peer := suite.Binary(t), harness.StampedRelease(t, 9)
	for name, binaries := range map[string][2]string{"it sells": {today, peer}, "it buys": {peer, today}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := pairOf(t, binaries[0], binaries[1], 1).market(t)
			m.offerPriced(t, "--per-run", "0.25", "--budget", "0.75/month")
			signedLine(t, m.buyer, m.order(t, "failed", twoCalls, fewSteps), "agreed", 0)
			signedLine(t, m.buyer, m.order(t, "completed", "hi"), "agreed", quarter)
			signedLine(t, m.buyer, m.order(t, "failed", "hi", `"run_options":{"max_tokens":1}`), "agreed", quarter)
			m.balanced(t)
			if binaries[1] != today {
				return
			}

			if a := m.ask(t, pricedAgent, "hi"); a.Str("run.status") != "failed" {
				t.Errorf("got %s, want that the budget refuses the fourth run", a.Body)
			}
		})
	}
}

// TestBilling_EarlyLine checks that the line of a run whose end the buyer can't fetch ends that run.
// Otherwise it would hold up the ledger, and with it all priced runs, until the run's deadline.
//
// Requirements: P8.
func TestBilling_EarlyLine(t *testing.T) {
	t.Parallel()
	binary := harness.LedgerClockBinary(t)
	c := pairOf(t, binary, binary, 1)
	m, other := c.market(t), c.market(t)
	m.offerPriced(t, "--per-run", "0.25")
	other.offerPriced(t, "--per-run", "0.25")
	runID := m.buyer.Ask(t, pricedAgent, asking, longWait)
	awaitListed(t, m.buyer, runID, "answer")
	_, kept := other.grants(t)
	m.export(t, 200, []exportedGrant{*kept})
	c.proxy.Cut() // or an open stream would bring the run's end
	m.seller.Want(t, 200, "POST", "/v1/runs/"+runID+":cancel", nil)
	c.proxy.Heal()
	signedLine(t, other.buyer, other.order(t, "completed", "hi"), "agreed", quarter)

	// The buyer asks only once a day, so the seller must have signed the line by then.
	const week = 7*24*time.Hour + 2*time.Hour
	c.globex.Nodes[0].ShiftLedgerClock(t, week)
	isSigned := func() bool { return m.seller.Do(t, "GET", "/v1/runs/"+runID+"/receipt", nil).At("signatures.0") != nil }
	if !harness.Poll(bound, 50*time.Millisecond, isSigned) {
		t.Fatal("the seller has not signed the line")
	}
	c.acme.Nodes[0].ShiftLedgerClock(t, week)

	await(t, m.buyer.Client, runID, status("failed"))
	signedLine(t, m.buyer, runID, "void", 0)
	signedLine(t, other.buyer, other.order(t, "completed", "hi"), "agreed", quarter)
}
