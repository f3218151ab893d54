package ledger_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/bill"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// The buyer accepts the line of a run that it has ended only within what the run was sent with.
// Otherwise a seller could bill anything after a cancel.
func TestEndedByBuyer(t *testing.T) {
	t.Parallel()
	terms := negotiation.Terms{Fee: 100, Output: 1e6, Cap: 1000}
	bills := func(f *facts.Facts, output int64, c bill.Charge) {
		f.OutputTokens, f.Amount, f.Charge = output, c.Amount, &c
	}
	for name, c := range map[string]struct {
		change func(ours, theirs *facts.Facts)
		reason string
	}{
		"it went on":     {func(_, f *facts.Facts) { bills(f, 50, bill.Charge{Amount: 150, FeeDue: true}) }, ""},
		"to the slice":   {func(_, f *facts.Facts) { bills(f, 900, bill.Charge{Amount: 500, FeeDue: true, Capped: true}) }, ""},
		"without a fee":  {func(_, f *facts.Facts) { bills(f, 2, bill.Charge{Amount: 2}) }, ""},
		"past the slice": {func(_, f *facts.Facts) { bills(f, 900, bill.Charge{Amount: 1000, FeeDue: true}) }, "amount"},
		"too much":       {func(_, f *facts.Facts) { bills(f, 2, bill.Charge{Amount: 103, FeeDue: true}) }, "amount"},
		"another past":   {func(_, f *facts.Facts) { bills(f, 1, bill.Charge{Amount: 101, FeeDue: true}) }, "output_tokens"},
		"unseen start":   {func(f, _ *facts.Facts) { f.StartedMS, f.Terms = 0, nil }, ""},
		"higher terms": {func(ours, theirs *facts.Facts) {
			ours.StartedMS, ours.Terms, theirs.Terms = 0, nil, &negotiation.Terms{Fee: 101, Cap: 1000}
		}, "terms"},
		"a free run": {func(f, _ *facts.Facts) { f.StartedMS, f.Terms, f.Purchase = 0, nil, nil }, "terms"},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair(t)
			ours := p.facts(1)[0]
			ours.Terms = &terms
			theirs := ours
			bills(&theirs, 2, bill.Charge{Amount: 102, FeeDue: true})
			ours.Status, ours.Amount, ours.Superseded, ours.Ending = run.Failed, 0, true, run.EndedByBuyer
			ours.Purchase = &run.Purchase{
				TenantID: ours.OriginTenantID, RunID: ours.RunID, Reservation: quota.Reservation{ID: "rsv_1"},
				Price: bill.Price{Terms: terms, Limit: 500}, MaxTokens: 1000,
			}
			c.change(&ours, &theirs)
			p.buyer.mark(run.AsOrigin, ours)
			p.seller.mark(run.AsExecutor, theirs)
			pass(10 * time.Second)
			got, booked := p.record(p.seller, theirs), len(p.buyer.values("tenant/tnt_buyer/usage/")) > 0
			if got.Reason != c.reason || (got.State == receipt.Agreed) != booked || booked != (c.reason == "") {
				t.Errorf("%s: the line is %s (%s), want the reason %q; booked: %v", name, got.State, got.Reason, c.reason, booked)
			}
		})
	}
}

// A lost run is void, and one that never arrived has no line. Neither is a problem, or ever missing.
func TestLostRuns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		skipToLateJanuary(20)
		p := newPair(t)
		theirs := p.facts(3)
		ours := slices.Clone(theirs)
		for i := range ours {
			ours[i].Status, ours[i].Amount, ours[i].Superseded, ours[i].Ending = run.Failed, 0, true, run.EndedVoid
		}
		p.buyer.mark(run.AsOrigin, ours...)
		p.seller.mark(run.AsExecutor, theirs[0])
		pass(10 * time.Second)
		ours[1].Ending = run.NeverArrived
		p.buyer.mark(run.AsOrigin, ours[1])
		pass(10 * time.Second)
		p.wantRows(p.buyer, january, "void 2000-01 1", "unsettled 2000-01 1")
		for _, at := range []*org{p.buyer, p.seller} {
			if p.wantProblems(at); at.audited("ledger.dispute") > 0 {
				t.Errorf("%s has audited a dispute", at.name)
			}
		}
		passUntil(time.February, 2)
		p.wantStatement(january, "void 2000-01 1")
	})
}

// A ledger that is no longer open may never get the line of a run that the buyer has ended. Its
// reservation would take up the buyer's budget for a month.
func TestReservations_ClosedLedger(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.use(network{cut: true})
		cancel := func(reservationID string) (reserved int) {
			f := p.facts(1)[0]
			f.Status, f.Amount, f.Superseded, f.Ending = run.Canceled, 0, true, run.EndedByBuyer
			f.Purchase = &run.Purchase{
				TenantID: f.OriginTenantID, RunID: f.RunID,
				Reservation: quota.Reservation{ID: reservationID, CostNUSD: fee, Expires: time.Now().Add(30 * day)},
			}
			p.buyer.do(func(tx storage.Tx) error {
				return quota.Reserve(tx, &tenancy.Tenant{ID: f.OriginTenantID}, f.Purchase.Reservation)
			})
			p.buyer.mark(run.AsOrigin, f)
			pass(10 * time.Second)
			return len(p.buyer.values(tenancy.TenantKey(f.OriginTenantID, "reservation", "")))
		}
		if n := cancel("rsv_1"); n != 1 {
			t.Fatalf("an open ledger waits for the line with %d reservations", n)
		}
		revoked := p.buyer.peering(p.id)
		revoked.State = registry.PeeringRevoked
		p.buyer.set(registry.PeeringKeys+p.id, revoked)
		if n := cancel("rsv_2"); n != 0 {
			t.Errorf("%d reservations outlast the revocation", n)
		}
	})
}

// A revocation takes exactly the unconcluded runs out of the sales, however long ago they ended. The
// buyer has booked a concluded run, even if its page has no countersignature.
func TestRevoke_Sales(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, began := newPair(t), time.Now()
		p.use(network{cut: true})
		sell := func(concluded bool, amount negotiation.Amount) {
			f := p.facts(1)[0]
			f.Concluded, f.Terms = concluded, &negotiation.Terms{Fee: amount, Cap: amount}
			f.Amount, f.Charge = amount, &bill.Charge{Amount: amount, FeeDue: true}
			p.seller.do(func(tx storage.Tx) error {
				return quota.BookSale(tx, f.ExecutorTenantID, time.Now(), quota.Sale{
					Organization: p.buyer.name, PartnerTenantID: f.OriginTenantID, AgentID: f.AgentID,
					Runs: 1, ChargedNUSD: int64(amount),
				})
			})
			p.seller.mark(run.AsExecutor, f)
			pass(10 * time.Second)
		}
		sell(true, 1)
		sell(false, 10)
		pass(8 * day) // its line gets a page
		sell(true, 100)
		sell(false, 1000)
		sell(false, 2000)
		revoked := p.seller.peering(p.id)
		revoked.State = registry.PeeringRevoked
		p.seller.do(func(tx storage.Tx) error {
			ledger.Revoke(tx, &revoked)
			return jsonkv.Set(tx, registry.PeeringKeys+p.id, revoked)
		})
		sell(false, 10_000)
		p.seller.view(func(r storage.Snapshot) error {
			sales, err := quota.Sales(r, "tnt_seller", began, time.Now(), "day", false)
			if len(sales) != 1 || sales[0].ChargedNUSD != 101 {
				t.Errorf("got the sales %+v, want 101 for the concluded runs", sales)
			}
			return err
		})
	})
}

// The buyer accepts another hash of the input only if it doesn't know what it has sent.
func TestInputUnknown(t *testing.T) {
	t.Parallel()
	for unknown, want := range map[bool]receipt.State{true: receipt.Agreed, false: receipt.Disputed} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair(t)
			theirs := p.facts(1)[0]
			ours := theirs
			ours.InputSHA256 = strings.Repeat("cd", 32)
			ours.InputUnknown = unknown

			p.buyer.mark(run.AsOrigin, ours)
			p.seller.mark(run.AsExecutor, theirs)
			pass(10 * time.Second)
			if got := p.record(p.seller, theirs); got.State != want {
				t.Errorf("InputUnknown %t: got %s (%s), want %s", unknown, got.State, got.Reason, want)
			}
		})
	}
}
