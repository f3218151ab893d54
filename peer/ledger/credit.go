package ledger

import (
	"context"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// A buyer in this cluster can't dispute a line. Instead, its seller can lower an agreed line by an
// adjustment, which is called a credit.

// signingWait is how long the proposer of a local adjustment waits for its signatures.
const signingWait = 5 * time.Second

// checkCredit returns an error unless the credit can be proposed.
func (l *Ledger) checkCredit(r storage.Reader, credit *receipt.Line) error {
	if credit.Amount >= credit.Adjusts.Amount {
		return fault.New(fault.Conflict,
			"Cannot adjust the receipt for run %s: it is agreed, so amount must be less than its %v.",
			credit.RunID, credit.Adjusts.Amount).With("field", "amount")
	}

	for _, tenantID := range []string{l.Local.BuyerID, l.Local.SellerID} {
		deleted, err := tenancy.Deleting(r, tenantID)
		if err != nil {
			return err
		}
		if deleted { // the credit could come after the closing statement
			return fault.New(fault.Conflict,
				"Cannot adjust the receipt for run %s: a credit must be given before the tenant %s is deleted.",
				credit.RunID, tenantID)
		}
	}
	return nil
}

// awaitAdjustment waits until a proposal has been signed, at most for signingWait. It returns the
// index of the last state that it has read.
func (s *Service) awaitAdjustment(ctx context.Context, l Ledger, a receipt.Adjustment) (index uint64) {
	ctx, cancel := context.WithTimeout(ctx, signingWait)
	defer cancel()

	_ = retry.Poll(ctx, signingWait/200, func() bool { // otherwise it is signed later
		err := s.view(ctx, func(r storage.Snapshot) error {
			index = r.Index()
			return l.reload(r)
		})
		return err != nil || !slices.ContainsFunc(l.Proposals, func(p Proposal) bool { return p.Adjustment == a })
	})
	return index
}
