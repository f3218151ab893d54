package ledger

import "testing"

// After a week's downtime, the seller's side may find a statement overdue before the buyer's side has asked
// for it. That must not refuse the runs of the cluster's own customers.
func TestHold_LocalLedger(t *testing.T) {
	for buyerID, want := range map[string]string{"": holdOverdue, "tnt_customer": ""} {
		l := Ledger{State: Open, Role: Executor, Overdue: true}
		l.Local.BuyerID = buyerID

		if got := l.hold(); got != want {
			t.Errorf("the buyer %q: got %q, want %q", buyerID, got, want)
		}
	}
}
