package receipt_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/receipt"
)

// Without it, a row would count runs at a price that they were not charged.
func TestRows_QuantityTimesPrice(t *testing.T) {
	t.Parallel()
	tally := receipt.Tally{}
	for range 3 {
		paid, unpaid, capped, limited := line(0, "2025-12"), line(0, "2025-12"), line(0, "2025-12"), line(0, "2025-12")
		paid.Fee = receipt.FeeDue
		unpaid.Fee, unpaid.Amount = receipt.FeeNotDue, 51_000
		capped.Fee, capped.Capped, capped.InputTokens, capped.Amount = receipt.FeeDue, true, 1e6, capped.Terms.Cap
		limited.Fee, limited.Capped, limited.Amount = receipt.FeeNotDue, true, 40_000
		for _, l := range []receipt.Line{paid, unpaid, capped, limited, *capped.Adjust(receipt.Adjustment{Page: 1, Amount: 7})} {
			tally.Add(l.Group(receipt.Agreed), l.Total())
		}
	}
	rows := tally.Rows("2025-12")
	for _, r := range rows {
		prices := negotiation.Terms{
			Input: negotiation.Amount(r.Terms.Input), Output: negotiation.Amount(r.Terms.Output), Cap: negotiation.MaxAmount,
		}
		want := receipt.Nanos(r.Runs)*r.Terms.Fee + receipt.Nanos(prices.Charge(r.InputTokens, r.OutputTokens, false))
		if r.Amount != want || r.Runs != 3 || !r.Valid() {
			t.Errorf("the prices of %+v give %v", r, want)
		}
	}
	if len(rows) != 5 {
		t.Errorf("the rows are %+v", rows)
	}
}

// A void line is in the signed sums, and an adjustment among other lines is malformed.
func TestVerifyExport_VoidLine(t *testing.T) {
	t.Parallel()
	w, l := newWorld(t), line(0, "2025-12")
	w.add(receipt.KindLines, encoded(l, *l.Adjust(receipt.Adjustment{Page: 1, Amount: 7})), receipt.Dispute{Reason: receipt.ReasonVoid})
	s := &receipt.Statement{
		Parties: parties(), Month: "2025-12", FirstPage: 1, LastPage: 1, Countersigned: 1,
		Rows: []receipt.Row{{Group: l.Group(receipt.Void), Total: l.Total()}, {Group: l.Group(receipt.Missing), Total: l.Total()}},
	}
	if _, err := receipt.VerifyExport(t.Context(), w.export(s, receipt.Provisional), w.expect); err != nil {
		t.Error(err)
	}
	s.Rows[0].Amount++
	_, err := receipt.VerifyExport(t.Context(), w.export(s, receipt.Provisional), w.expect)
	if err == nil || !strings.Contains(err.Error(), "totals don't match") {
		t.Errorf("a changed void row: %v", err)
	}
}
