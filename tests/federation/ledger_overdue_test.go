package federation_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// TestLedger_overdue checks what a seller's operator sees when the buyer doesn't countersign, and
// that priced runs are refused until it does. Without it, a buyer could run up a bill that it never signs.
//
// Requirements: P8.
func TestLedger_overdue(t *testing.T) {
	t.Parallel()
	binary := harness.LedgerClockBinary(t)
	m := pairOf(t, binary, binary, 1).market(t)
	putAgent(t, m.seller, "agt_x", offeredAgent{Instructions: "Answer."})
	m.add(t, true, "agt_x", "--per-run", "0.02")
	m.offers(t, true, "use", "globex/agt_x")
	buyer, seller, key := m.acme.Nodes[0], m.globex.Nodes[0], m.globex.AdminKey(t)
	until := func(want string, read func() string) {
		t.Helper()
		var got string
		if !harness.Poll(bound, 200*time.Millisecond, func() bool { got = read(); return strings.Contains(got, want) }) {
			t.Fatalf("%q is missing in: %s", want, got)
		}
	}
	admin := harness.NewClient(seller.AdminURL(), "")
	defer admin.Close()
	metrics := func() string { return string(admin.Want(t, 200, "GET", "/metrics", nil).Body) }
	check := func() string { return tryOperate(t, seller, key, "peers", "check", "acme").Stdout }

	m.ask(t, "agt_x", "one")
	until("ledger of runs from acme: page 1, countersigned 1, 0 disputed, 0 missing", check)
	mentions(t, tryOperate(t, buyer, m.acme.AdminKey(t), "peers", "check", "globex").Stdout, "ledger of runs sent to globex: page 1 of 1")

	late := harness.UntilStatement() + 8*24*time.Hour
	seller.ShiftLedgerClock(t, late) // the buyer doesn't ask for its statement
	until(`agentos_ledger_problems{problem="overdue"} 1`, metrics)
	const problem = "ledger of runs from acme has a page or statement that still lacks a signature"
	mentions(t, operate(t, seller, key, 0, "cluster", "status"), problem)
	mentions(t, operate(t, seller, key, 1, "peers", "check", "acme"), problem)
	mentions(t, string(m.ask(t, "agt_x", "two").Body), `"failed"`, "have not been countersigned")

	buyer.ShiftLedgerClock(t, late)
	until(`agentos_ledger_problems{problem="overdue"} 0`, metrics)
	if run := m.ask(t, "agt_x", "three"); run.Str("run.status") != "completed" {
		t.Errorf("after the statement is signed: %s", run.Body)
	}
}
