package ledger

import (
	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// bookingPrincipal stands in usage records for the creator of a run, whom no line names.
const bookingPrincipal = "ledger"

// rebook replaces the amount that a tenant's usage or sales, and its budgets, hold for a line's run.
// It is for amounts that the run itself has not booked: an adjustment's, and a recovered line's.
func (l *Ledger) rebook(tx storage.Tx, line *receipt.Line, from, to receipt.Nanos) {
	tenantID, at := l.ref(line).TenantID, line.CompletedAt
	if _, err := tenancy.GetTenant(tx, tenantID); from == to || err != nil {
		return
	}
	// One tenant's damaged records must not stop the ledger of all.
	_ = storage.Attempt(tx, func() error {
		if deleted, err := tenancy.Deleting(tx, tenantID); deleted || err != nil {
			return err
		}
		if l.Role == Origin {
			u := quota.Usage{
				PrincipalID: bookingPrincipal, AgentID: line.AgentID, Model: quota.PeerModels + l.Organization,
				Operation: quota.BoughtRun, CostNUSD: int64(to - from),
			}
			if from == 0 {
				u.Requests = 1
			}
			return quota.Rebook(tx, tenantID, at, &u, facts.Spender(tx, tenantID, line.RunID))
		}
		sale := voidSaleOf(line)
		sale.Amount = from
		l.voidSales(tx, []voidSale{sale})
		spend, err := quota.ReadGrantSpend(tx, tenantID, l.PeeringID, line.OriginTenant, tx.Now())
		if err != nil {
			return err
		}
		if spend.Settle(tx, at, 0, int64(to-from)); to == 0 {
			return nil
		}
		return quota.BookSale(tx, tenantID, at, quota.Sale{
			Organization: l.Organization, PartnerTenantID: line.OriginTenant, AgentID: line.AgentID, Runs: 1, ChargedNUSD: int64(to),
		})
	})
}

// unbooked returns how much less than the executor's disputed line the origin's usage holds for e's run.
func (e *entry) unbooked(line *receipt.Line) int64 {
	if e.Estimate != nil && e.Superseded { // match has lowered the estimate
		return int64(max(line.Amount-e.Line.Amount, 0))
	}
	return int64(line.Amount - e.Line.Amount)
}

// bookRecovered brings the tenant's records in line with a recovered line, and returns what they then
// lack of its amount. own is this side's entry, or nil if the backup is older than the run.
func (l *Ledger) bookRecovered(tx storage.Tx, own *entry, line *receipt.Line, state receipt.State) (unbooked int64) {
	held := receipt.Line{}
	if own != nil {
		held = *own.Line
		_ = storage.Attempt(tx, func() error { return facts.ReleasePurchase(tx, own.Purchase) }) // or else it expires
	}
	amount := line.Amount
	switch {
	case state == receipt.Void:
		amount = 0
	case state != receipt.Agreed && l.Role == Origin:
		return int64(line.Amount - held.Amount)
	}
	if held.Amount != amount || !held.CompletedAt.Equal(line.CompletedAt) {
		l.rebook(tx, &held, held.Amount, 0)
		l.rebook(tx, line, 0, amount)
	}
	return 0
}
