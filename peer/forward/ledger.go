package forward

import (
	"time"

	"github.com/nexixai/agentos/agent/run/inbound"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// The reasons for refusing a priced run because of the ledger of its receipts.
const (
	LedgerStopped    = "ledger_stopped"
	NotCountersigned = "not_countersigned"
	ReceiptRequired  = "receipt_required"
)

// LedgerCheck returns the reason to refuse the priced runs of a peering, or "". It runs in the writer.
type LedgerCheck func(r storage.Reader, peeringID string, now time.Time) (reason string, err error)

// CheckLedgerWith makes check a condition for accepting priced runs. It must be called before the
// store starts.
func (c *Commands) CheckLedgerWith(check LedgerCheck) { c.ledger = check }

// checkLedger refuses a priced run that asks for no receipt, or whose buyer doesn't confirm them.
// An error of the store is fault.Internal.
func (c *Commands) checkLedger(tx storage.Tx, in *inbound.Inbound) error {
	if c.ledger == nil || !in.Terms.Priced() {
		return nil
	}
	reason, err := c.ledger(tx, in.Origin.PeeringID, tx.Now())
	if err == nil && reason == "" && in.Receipt == nil {
		return fault.New(fault.Conflict,
			"Cannot accept the priced run: the origin must request a receipt by setting origin.receipt_salt.").
			With("reason", ReceiptRequired)
	}
	if err != nil || reason == "" {
		return err
	}
	why := "the receipt ledger has stopped; both operators must run 'agentos peerings reattach' to start a new ledger"
	if reason == NotCountersigned {
		why = "receipts have not been countersigned for 7 days; an operator can find the cause with 'agentos peerings statement'"
	}
	return fault.New(fault.Conflict, "Cannot accept the priced run because %s.", why).With("reason", reason)
}
