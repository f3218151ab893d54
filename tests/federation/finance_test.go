package federation_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// meteredMarket sells agt_x for a fee and by tokens.
func meteredMarket(t *testing.T, c *couple) *market {
	t.Helper()
	m := c.market(t)
	putAgent(t, m.seller, "agt_x", offeredAgent{Instructions: "Answer."})
	m.add(t, true, "agt_x", "--per-run", "0.25", "--per-million-in", "3", "--per-million-out", "15", "--cap", "1")
	m.offers(t, true, "use", "globex/agt_x")
	return m
}

// buyMixed makes two runs that complete and one that fails at the seller, and waits for their receipts.
func (m *market) buyMixed(t *testing.T) (runIDs []string) {
	t.Helper()
	for _, text := range []string{"/say one", "/say two words", "/error invalid_request"} {
		runIDs = append(runIDs, m.buyer.Ask(t, "agt_x", text))
	}
	m.agreed(t, runIDs...)
	return runIDs
}

// unknownRun lets globex execute a priced run of which acme has no record, so that acme will dispute it.
func (m *market) unknownRun(t *testing.T) string {
	t.Helper()
	f, runID := forge(t, m.acme, m.globex), newRun()
	f.tenant, f.origin, f.agent = m.seller.ID, m.buyer.ID, "agt_x"
	body := f.forwarded(runID, "/say unknown")
	origin := body["forward"].(map[string]any)["origin"].(map[string]any)
	origin["receipt_salt"], origin["settlement"] = make([]byte, 32), true
	origin["terms"] = json.RawMessage(`{"per_run_usd":0.25,"per_million_input_usd":3,"per_million_output_usd":15,"cap_usd":1}`)
	if a, err := f.call("POST", "/v1/federation/runs:forward", f.token(), body, "corr_unknown"); err != nil || a.Status != 200 {
		t.Fatalf("forward: %v %d %s", err, a.Status, a.Body)
	}
	awaitReceipt(t, m.seller.Client, runID, "unsettled")
	return runID
}

func finance(t *testing.T, at *harness.Cluster, args ...string) string {
	t.Helper()
	return commandAs(t, at, at.AdminKey(t), true, args...)
}

// recompute runs the script of docs/how-to/settle.md on the CSV that "peerings statement" writes.
func recompute(t *testing.T, at *harness.Cluster, args ...string) string {
	t.Helper()
	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}
	doc, err := os.ReadFile(filepath.Join(root, "docs", "how-to", "settle.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, script, _ := strings.Cut(string(doc), "```awk\n")
	script, _, _ = strings.Cut(script, "```")
	dir := t.TempDir()
	finance(t, at, append([]string{"peerings", "statement", "--csv", filepath.Join(dir, "runs.csv")}, args...)...)
	out := harness.Command(t, bound, dir, nil, "awk", script, "runs.csv")
	if out.Code != 0 {
		t.Fatalf("the script: %+v", out)
	}
	return out.Stdout
}

func onlyStatement(t *testing.T, a harness.Answer) *ledgerStatement {
	t.Helper()
	all := decoded[[]struct{ Statement ledgerStatement }](t, a, "statements")
	if len(all) != 1 {
		t.Fatalf("want one statement: %s", a.Body)
	}
	return &all[0].Statement
}

// owed returns the agreed total of a side's only statement as the script prints it, and the statement.
func owed(t *testing.T, at *harness.Cluster, partner, month string) (string, harness.Answer) {
	t.Helper()
	a := at.Admin(t, 0).Want(t, 200, "GET", "/v1/federation/peerings/"+partner+"/statements?month="+month, nil)
	total := onlyStatement(t, a).total("agreed")
	return fmt.Sprintf("%s %d.%09d\n", a.Str("statements.0.statement.ledger"), total.Amount/1e9, total.Amount%1e9), a
}

// closed checks that both sides hold the same agreed statement for a month, that their exports
// verify, and that the script gets its total from the lines and from the rows.
func (m *market) closed(t *testing.T, expect []string, month string, runs int64) {
	t.Helper()
	var texts [][]byte
	for at, partner := range map[*harness.Cluster]string{m.acme: "globex", m.globex: "acme"} {
		var want string
		var last harness.Answer
		if !harness.Poll(bound, 50*time.Millisecond, func() bool {
			want, last = owed(t, at, partner, month)
			return last.Str("statements.0.state") == "agreed"
		}) {
			t.Fatalf("%s has not closed %s: %s", at.Organization, month, last.Body)
		}
		if s := onlyStatement(t, last); s.total("agreed").Runs != runs || s.total("disputed").Runs > 0 {
			t.Errorf("want %d agreed runs and no dispute: %s", runs, last.Body)
		}
		dir := filepath.Join(t.TempDir(), "export")
		for _, args := range [][]string{{"--all", "--lines"}, {partner, "--export", dir}} {
			if got := recompute(t, at, append(args, "--month", month)...); got != want {
				t.Errorf("with %v the script gives %q, and the statement %q", args, got, want)
			}
		}
		mentions(t, finance(t, at, append([]string{"receipts", "verify", dir}, expect...)...), "both sides have signed")
		text, err := os.ReadFile(filepath.Join(dir, last.Str("statements.0.statement.ledger"), "statement.json"))
		if err != nil {
			t.Fatal(err)
		}
		texts = append(texts, text)
	}
	if !bytes.Equal(texts[0], texts[1]) {
		t.Errorf("the statements differ:\n%s\n%s", texts[0], texts[1])
	}
}

// TestFinance checks a month as an accountant does. The steps build on each other.
//
// Requirements: P8.
func TestFinance(t *testing.T) {
	t.Parallel()
	m := meteredMarket(t, pairUp(t, 1))
	expect, runs := m.fingerprints(t), m.buyMixed(t)
	t.Run("quantity times price is the amount", func(t *testing.T) {
		if want, _ := owed(t, m.acme, "globex", thisMonth()); recompute(t, m.acme, "globex") != want {
			t.Errorf("the rows don't give %s%s", want, finance(t, m.acme, "peerings", "statement", "globex"))
		}
	})
	t.Run("the statement lists its runs", func(t *testing.T) {
		mentions(t, finance(t, m.acme, "peerings", "statement", "--all", "--lines"), append(runs, "no fee was due")...)
		mentions(t, finance(t, m.globex, "peerings", "statement", "acme", "--lines", "--output", "json"), runs...)
	})
	t.Run("receipts have filters", func(t *testing.T) {
		list := []string{"receipts", "list", "--tenant", m.buyer.ID}
		mentions(t, finance(t, m.acme, append(list,
			"--partner", "globex", "--agent", "agt_x", "--month", thisMonth(), "--state", "agreed", "--role", "origin")...), runs...)
		for _, filter := range []string{"organization=initech", "agent_id=agt_y", "month=2020-01", "state=disputed", "role=executor"} {
			if a := m.buyer.Want(t, 200, "GET", "/v1/federation/receipts?"+filter, nil); a.At("receipts.0") != nil {
				t.Errorf("%s selects %s", filter, a.Body)
			}
		}
		m.here.Want(t, 404, "GET", "/v1/federation/receipts?tenant_id="+m.buyer.ID, nil)
	})
	t.Run("a revocation closes the month", func(t *testing.T) {
		mentions(t, finance(t, m.acme, "peerings", "delete", "globex", "--yes-really"), "signed the closing statement")
		if !t.Failed() {
			m.closed(t, expect, thisMonth(), 3)
		}
	})
}

// Without it, a run that can no longer be signed would be in no list, and nothing would warn of its month.
func TestFinance_PartnerGone(t *testing.T) {
	t.Parallel()
	m := pricedMarket(t, pairUp(t, 1))
	open := m.begin(t)
	m.agreed(t, m.buy(t))
	m.globex.Nodes[0].Kill(t)
	mentions(t, finance(t, m.acme, "peerings", "delete", "globex", "--yes-really"), "warning", "stays provisional")
	says(t, m.acme, "receipts list --state unsettled --tenant "+m.buyer.ID, open, "unsettled")
}

// TestTwoMonths closes a month with a resolved dispute, and the next by the seller's revocation. Only
// the ledgers' clock moves, so the second month's runs are corrections of the first.
//
// Requirements: P8.
func TestTwoMonths(t *testing.T) {
	t.Parallel()
	binary := harness.LedgerClockBinary(t)
	m := meteredMarket(t, pairOf(t, binary, binary, 1, onlyDialsOut))
	expect, first, disputed := m.fingerprints(t), thisMonth(), m.unknownRun(t)
	runs := m.buyMixed(t)
	awaitReceipt(t, m.seller.Client, disputed, "disputed")
	mentions(t, commandAs(t, m.acme, m.acme.AdminKey(t), false, "peerings", "adjust", "globex", runs[0], "--amount", "0"), "do not list run "+runs[0]+" as disputed")
	finance(t, m.globex, "peerings", "adjust", "acme", disputed, "--amount", "0.10")
	mentions(t, finance(t, m.globex, "peerings", "statement", "acme"), disputed+" to $0.10 is pending")
	finance(t, m.acme, "peerings", "adjust", "globex", disputed, "--amount", "0.10")
	awaitReceipt(t, m.seller.Client, disputed, "agreed")
	file := filepath.Join(t.TempDir(), "receipt.json")
	commandAs(t, m.globex, m.seller.Key, true, "receipts", "get", disputed, "--out", file)
	mentions(t, finance(t, m.acme, append([]string{"receipts", "verify", file}, expect...)...), "$0.10", "agreed (adjusted)")
	m.balanced(t)

	ahead := harness.UntilStatement()
	for _, at := range []*harness.Cluster{m.globex, m.acme} {
		awaitProblems(t, at.Nodes[0])
		at.Nodes[0].ShiftLedgerClock(t, ahead)
	}
	m.closed(t, expect, first, 4)
	mentions(t, consolePage(t, m.acme.Admin(t, 0), "/console/peerings/globex/statements?month="+first),
		"Both sides have signed these totals", "4 agreed runs")

	m.buyMixed(t)
	mentions(t, finance(t, m.globex, "peerings", "delete", "acme", "--yes-really"), "signed the closing statement")
	m.closed(t, expect, time.Now().Add(ahead).UTC().Format("2006-01"), 3)
}

// Without it, a restore would forget the runs after its backup, and a budget could be spent twice.
//
// Requirements: N7, P8.
func TestRestore_UsageAndBudgets(t *testing.T) {
	t.Parallel()
	m := pricedMarket(t, pairUp(t, 1))
	restore := func(c, other *harness.Cluster, tenant *harness.Tenant, runs int64) {
		m.agreed(t, m.buy(t))
		saved := backUp(t, c)
		lost := m.buy(t)
		m.agreed(t, lost)
		saved.replace(t, c, []*harness.Tenant{tenant})
		says(t, other, "peerings list", "--cluster "+clusterOf(t, c))
		reattach(t, other, c)
		m.agreed(t, lost)
		if got, b := m.balanced(t), m.budget(t); got != runs*20_000_000 || nanoDollars(b.Spent) != got {
			t.Fatalf("after the restore of %s, %d runs cost %d, and the grant's budget is %+v", c.Organization, runs, got, b)
		}
		awaitPeer(t, m.acme, m.globex)
	}
	restore(m.globex, m.acme, m.seller, 2)
	restore(m.acme, m.globex, m.buyer, 4)
}

// A run that waits for the restored seller must not get there before the runs that have used up its budget.
//
// Requirements: N7, P8.
func TestRestore_RunWaitsForBudget(t *testing.T) {
	t.Parallel()
	m := pairUp(t, 1).market(t)
	putAgent(t, m.seller, "agt_x", offeredAgent{Instructions: "Answer."})
	m.add(t, true, "agt_x", "--per-run", "0.02", "--budget", "0.04/month")
	m.offers(t, true, "use", "globex/agt_x")
	saved := backUp(t, m.globex)
	m.agreed(t, m.buy(t), m.buy(t))
	saved.replace(t, m.globex, []*harness.Tenant{m.seller})
	says(t, m.acme, "peerings list", "--cluster "+clusterOf(t, m.globex))
	reattach(t, m.acme, m.globex)
	var created harness.Answer
	harness.Poll(time.Minute, 10*time.Millisecond, func() bool { // until a node of the seller has answered
		created = m.buyer.Do(t, "POST", "/v1/agents/agt_x/runs", harness.Question("/say hello"))
		return created.Status != 409
	})
	if a := await(t, m.buyer.Client, created.Str("run.run_id"), final); a.Str("run.error.code") != "quota_exceeded" {
		t.Errorf("a run beyond the budget: %s", a.Body)
	}
}
