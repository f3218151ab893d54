package ledger

import (
	"context"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/bill"
	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/quota"
)

// This file has the lines of runs that have not ended alike at both sides.

// setCharge sets the members of a line that the feature settlement adds, and the amount.
func setCharge(line *receipt.Line, c bill.Charge) {
	line.Amount, line.Fee, line.Capped = receipt.Nanos(c.Amount), receipt.FeeNotDue, c.Capped
	if c.FeeDue {
		line.Fee = receipt.FeeDue
	}
}

// continued returns the line to expect for a run that the buyer has ended. The executor may have gone
// on until it learned of that, within the terms and the limit that the run was sent with.
func (e *entry) continued(theirs *receipt.Line) receipt.Line {
	line := *e.Line
	line.Status, line.CompletedAt, line.Output, line.Events = theirs.Status, theirs.CompletedAt, theirs.Output, theirs.Events
	line.InputTokens = max(line.InputTokens, theirs.InputTokens)
	line.OutputTokens = max(line.OutputTokens, theirs.OutputTokens)
	if e.Unconfirmed || e.InputUnknown { // the input's hash was taken from what the store still had
		line.Input = theirs.Input
	}
	type amount = negotiation.Amount
	t := theirs.Terms
	terms := negotiation.Terms{Fee: amount(t.Fee), Input: amount(t.Input), Output: amount(t.Output), Cap: amount(t.Cap)}
	if e.Unstarted { // run.started may have named lower terms
		line.StartedAt = theirs.StartedAt
		if e.Purchase != nil && !terms.Exceeds(&e.Purchase.Terms) {
			line.Terms = t
		}
	}
	if e.Purchase != nil && terms.Priced() {
		price := bill.Price{Terms: terms, Limit: e.Purchase.Limit}
		setCharge(&line, price.Charge(line.InputTokens, line.OutputTokens, theirs.Fee == receipt.FeeDue))
	}
	return line
}

// withdraw deletes the origin's own line of a run that has never reached the executor.
func (c *Commands) withdraw(tx storage.Tx, l *Ledger, own *entry, sums changes) error {
	ref := l.ref(own.Line)
	stored, err := l.entry(tx, ref)
	if err != nil || stored != nil && stored.Line == nil {
		return err
	}
	if stored != nil {
		if own = stored; own.OpenMS != 0 {
			sums.removeUnsettled(own.Line)
		}
		l.Revision++
		l.leaveOpen(tx, ref, own.OpenMS)
		tx.Delete(entryKey(ref.TenantID, ref.RunID, l.ID))
	}
	c.correctUsage(tx, own, correction{})
	return nil
}

// correctUsage replaces what the buyer has assumed or reserved for a run by what is owed, once.
func (c *Commands) correctUsage(tx storage.Tx, e *entry, to correction) {
	if e.Corrected {
		return
	}
	e.Corrected = true
	// One tenant's damaged usage must not stop the ledger of all.
	_ = storage.Attempt(tx, func() error {
		switch {
		case e.Estimate != nil:
			return c.runs.CorrectCharge(tx, e.Estimate, to.Amount)
		case to.Owed != nil:
			return facts.SettlePurchase(tx, e.Purchase, *to.Owed)
		}
		return facts.ReleasePurchase(tx, e.Purchase)
	})
}

// expectArgs name runs that are open at the origin although a page has their lines.
type expectArgs struct {
	PeeringID string   `json:"peering_id"`
	Runs      []runRef `json:"runs"`
}

// expectEnds ends the open runs that a page waits for, unless their final events come soon.
func (s *Service) expectEnds(ctx context.Context, l *Ledger, open []runRef) error {
	for part := range slices.Chunk(open, maxCorrections) {
		if _, _, err := s.o.Commands.expect.Do(ctx, s.o.Store, "", expectArgs{l.PeeringID, part}); err != nil {
			return err
		}
	}
	return nil
}

func evalExpect(tx storage.Tx, a expectArgs) (none struct{}, err error) {
	for _, ref := range a.Runs {
		if err := facts.ExpectEnd(tx, a.PeeringID, ref.TenantID, ref.RunID); err != nil {
			return none, err
		}
	}
	return none, nil
}

// voidSale is the part of a void line that finds it in the executor's sales.
type voidSale struct {
	OriginTenant   string        `json:"origin_tenant"`
	ExecutorTenant string        `json:"executor_tenant"`
	AgentID        string        `json:"agent_id"`
	CompletedAt    time.Time     `json:"completed_at"`
	Amount         receipt.Nanos `json:"amount"`
}

func voidSaleOf(line *receipt.Line) voidSale {
	return voidSale{line.OriginTenant, line.ExecutorTenant, line.AgentID, line.CompletedAt, line.Amount}
}

func voidSalesOf(page *receipt.Contents, c *receipt.Countersignature) (void []voidSale) {
	for i, line := range page.Lines {
		if state, _ := c.State(i); state == receipt.Void && line != nil {
			void = append(void, voidSaleOf(line))
		}
	}
	return void
}

// voidSales takes lines for which nothing is owed out of the executor's sales. Each record of sales
// is written once, because every write counts towards the size of the command.
func (l *Ledger) voidSales(tx storage.Tx, void []voidSale) {
	var records []voidSale // without amounts, and with the day in place of the time
	sums := map[voidSale]quota.Sale{}
	for _, v := range void {
		if v.Amount == 0 { // it was not booked
			continue
		}
		record := v
		record.CompletedAt, record.Amount = v.CompletedAt.UTC().Truncate(24*time.Hour), 0
		sum, seen := sums[record]
		if !seen {
			records = append(records, record)
			sum = quota.Sale{Organization: l.Organization, PartnerTenantID: v.OriginTenant, AgentID: v.AgentID}
		}
		sum.Runs, sum.ChargedNUSD = sum.Runs+1, sum.ChargedNUSD+int64(v.Amount)
		sums[record] = sum
	}
	for _, r := range records[:min(len(records), maxVoidRecords)] {
		// One tenant's damaged sales must not stop the ledger of all.
		_ = storage.Attempt(tx, func() error { return quota.UnbookSale(tx, r.ExecutorTenant, r.CompletedAt, sums[r]) })
	}
}

// maxVoidRecords keeps the writes of voidSales well below the size of a command.
const maxVoidRecords = 1000
