package federation_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const askingText = `/call tool.ask {"question":"Go on?"}` + "\n/say done"

// booksAgree waits until a customer's usage, the seller's sales and both copies of the statement have
// the same number of runs at $0.25. It reads at n.
func (s *storefront) booksAgree(t *testing.T, n *harness.Node, c *harness.Tenant, month, state string, runs int) {
	t.Helper()
	buyer, seller, root := n.Client(c.Key), n.Client(s.seller.Key), n.Client(s.root.Key)
	const format = "usage %v, sales %v, statement %v of %v, equal copies %v"
	usd := 0.25 * float64(runs)
	got, want := "", fmt.Sprintf(format, usd, usd, state, runs*250_000_000, true)
	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		ours := buyer.Do(t, "GET", "/v1/federation/peerings/prg_local/statements?month="+month, nil)
		theirs := root.Do(t, "GET", "/v1/federation/peerings/"+c.ID+"/statements?month="+month, nil)
		var sold any
		sales, _ := seller.Do(t, "GET", "/v1/usage", nil).At("usage.sales").([]any)
		for _, sale := range sales {
			if harness.At(sale, "partner_tenant_id") == c.ID {
				sold = harness.At(sale, "charged_usd")
			}
		}
		got = fmt.Sprintf(format, buyer.Do(t, "GET", "/v1/usage", nil).At("usage.rows.0.cost_usd"), sold,
			theirs.Str("statements.0.state"), ours.Str("statements.0.totals.agreed.amount"),
			ours.Str("statements.0.sha256") == theirs.Str("statements.0.sha256") && theirs.At("statements.1") == nil)
		return got == want
	}) {
		t.Fatalf("%s: got %s\nwant %s", c.ID, got, want)
	}
}

// Without it, a fault could bill a customer twice or not at all, or a restore could fail its open runs.
//
// Requirements: P11.
func TestCustomers_Faults(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	s, month := openStorefront(t, harness.NewCluster(t, harness.LedgerClockBinary(t), &starter, 3)), thisMonth()
	ann, bob := s.seller.Customer(t, "tnt_ann"), s.seller.Customer(t, "tnt_bob")
	runs := 0 // of each
	for range 4 {
		leader, survivor := s.Leader(t), s.Follower(t)
		open := map[string]*harness.Tenant{}
		for i := range 15 {
			for _, c := range []*harness.Tenant{ann, bob} {
				open[s.Nodes[i%3].Client(c.Key).Ask(t, c.Agent, fmt.Sprintf("/wait %dms\n/say done", 70*i))] = c
			}
			runs++
		}
		leader.Kill(t)
		leader.Launch(t)
		leader.AwaitReady(t)
		for runID, c := range open {
			awaitTextAt(t, survivor.Client(c.Key), "/v1/runs/"+runID, `"status":"completed"`)
		}
	}

	// A revoked key ends its run, whose work is owed.
	revoked := s.root.Want(t, 201, "POST", "/v1/admin/tenants/tnt_bob/keys",
		harness.JSON(`{"principal_id":"svc_old","roles":["tenant_customer"]}`))
	bobsRun := "/v1/runs/" + s.root.As(revoked.Str("key.secret")).Ask(t, bob.Agent, askingText)
	annsRun := "/v1/runs/" + ann.Ask(t, ann.Agent, askingText)
	awaitTextAt(t, bob.Client, bobsRun, `"needs":"answer"`)
	awaitTextAt(t, ann.Client, annsRun, `"needs":"answer"`)
	s.root.Want(t, 204, "DELETE", "/v1/admin/tenants/tnt_bob/keys/"+revoked.Str("key.key_id"), nil)
	awaitTextAt(t, bob.Client, bobsRun, `"status":"failed"`)
	s.booksAgree(t, s.Nodes[0], ann, month, "provisional", runs)
	s.booksAgree(t, s.Nodes[1], bob, month, "provisional", runs+1)

	saved := backUp(t, s.Cluster)
	for _, n := range s.Nodes {
		n.Kill(t)
	}
	n, printed := saved.restoreTo(t, s.Cluster)
	wantNoTexts(t, printed, "reattach")
	ann.Client = n.Client(ann.Key)
	callID := ann.Want(t, 200, "GET", annsRun, nil).Str("run.waiting.calls.0.tool_call_id")
	ann.Want(t, 200, "POST", annsRun+"/calls/"+callID+":resolve", harness.JSON(`{"resolve":{"output":"yes"}}`))
	awaitTextAt(t, ann.Client, annsRun, `"status":"completed"`)
	billed := buys(t, ann, "hi", "echo: hi")
	s.booksAgree(t, n, ann, month, "provisional", runs+2)

	n.ShiftLedgerClock(t, harness.UntilStatement())
	s.booksAgree(t, n, ann, month, "agreed", runs+2)
	s.booksAgree(t, n, bob, month, "agreed", runs+1)
	export := filepath.Join(t.TempDir(), "export")
	operate(t, n, ann.Key, 0, "offers", "statement", "--month", month, "--export", export)
	verified := operate(t, n, ann.Key, 0, "receipts", "verify", export)
	wantTexts(t, verified, "agreed: only acme has signed")
	wantNoTexts(t, verified, "both", bob.ID)

	credit := operate(t, n, s.root.Key, 0, "peerings", "adjust", ann.ID, billed, "--amount", "0", "--month", month)
	_, nextMonth, _ := strings.Cut(credit, "in statement ")
	next := operate(t, n, ann.Key, 0, "offers", "statement", "--lines", "--month", strings.TrimSpace(nextMonth))
	wantTexts(t, next, "credited $0.25 for 1 run", billed)
	awaitProblems(t, n)
}

// TestCustomers_Many has more customers than a peering has offers, and in its long form reaches the limit.
func TestCustomers_Many(t *testing.T) {
	t.Parallel()
	const limit = 2000
	s, count := openStorefront(t, harness.NewCluster(t, suite.Binary(t), &starter, 1)), form.Pick(201, limit)
	var last *harness.Tenant
	for i := range count {
		last = s.seller.Customer(t, fmt.Sprint("tnt_", i))
	}
	buys(t, last, "hi", "echo: hi")
	if count == limit {
		a := s.root.Want(t, 409, "POST", localOffers,
			harness.JSON(`{"offer":{"tenant_id":%q,"agent_id":"agt_legal","customer_id":"tnt_more","terms":{"per_run_usd":0}}}`,
				s.seller.ID))
		wantTexts(t, string(a.Body), "must have at most 2000 customers")
		s.sell(t, 0, "--to-customer", last.ID, "--per-run", "0.2")
	}
}
