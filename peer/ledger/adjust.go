package ledger

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// A dispute ends when both operators have proposed the same amount. The origin sends its proposals
// with each sync, the executor writes the adjustment for one that equals its own, and the origin
// countersigns that.

const (
	// maxProposals limits a ledger's proposals, which are part of its record.
	maxProposals = 100
	// proposalLife is how long a proposal waits for the partner's.
	proposalLife = 30 * 24 * time.Hour
)

// Proposal is the amount that this side accepts for a disputed line.
type Proposal struct {
	receipt.Adjustment
	RunID     string    `json:"run_id"`
	ExpiresAt time.Time `json:"expires_at"`
}

type proposeArgs struct {
	target
	receipt.Adjustment
	By tenancy.By `json:"by"`
}

// Propose stores the amount that this side accepts for a disputed line of l, in place of an earlier
// proposal for that line. In a local ledger it also lowers an agreed line, and waits briefly for the
// signatures. It returns the index of the commit.
func (s *Service) Propose(ctx context.Context, by tenancy.By, l *Ledger, a receipt.Adjustment) (uint64, error) {
	if l.State == Open && !s.o.Settlement(l.PeeringID) {
		return 0, fault.New(fault.UnsupportedCapability,
			"Cannot adjust the receipt: peer %s has not reported support for adjustments; check that 'agentos peers get "+
				"%[1]s' lists the feature \"settlement\".",
			l.Organization)
	}
	_, index, err := s.o.Commands.propose.Do(ctx, s.o.Store, "", proposeArgs{s.target(l), a, by})
	if err == nil && l.IsLocal() { // the operator speaks for both sides
		_, index, err = s.o.Commands.propose.Do(ctx, s.o.Store, "", proposeArgs{target{l.Name, Origin, s.now()}, a, by})
	}
	if err == nil && l.IsLocal() {
		index = max(index, s.awaitAdjustment(ctx, *l, a))
	}
	return index, err
}

func evalPropose(tx storage.Tx, l *Ledger, a proposeArgs) error {
	line, err := l.adjustment(tx, a.Adjustment)
	if err == nil && line.Credit {
		err = l.checkCredit(tx, line)
	}
	if err != nil {
		return err
	}
	switch l.withdraw(a.Adjustment); {
	case l.State != Open:
		return fault.New(fault.Conflict, "Cannot adjust the receipt: the %s is %s.", l.Title(), l.State)
	case len(l.Proposals) >= maxProposals:
		return fault.New(fault.Conflict,
			"Cannot adjust the receipt: the limit of %d pending adjustments with peer %s has been reached.",
			maxProposals, l.Organization)
	}
	l.Revision++
	l.Proposals = append(l.Proposals, Proposal{a.Adjustment, line.RunID, a.Now.Add(proposalLife)})
	return a.By.Audit(tx, "ledger.propose", "peering/"+l.PeeringID, l.describeAdjustment(line))
}

func (l *Ledger) describeAdjustment(line *receipt.Line) map[string]any {
	former := "disputed_amount"
	if line.Credit {
		former = "agreed_amount"
	}
	return map[string]any{
		"ledger_id": l.ID, "run_id": line.RunID, "amount": line.Amount.USD(), former: line.Adjusts.Amount.USD(),
	}
}

// withdraw removes the proposal for the line at a's place.
func (l *Ledger) withdraw(a receipt.Adjustment) {
	l.Proposals = slices.DeleteFunc(l.Proposals, func(p Proposal) bool { return p.Page == a.Page && p.Position == a.Position })
}

func adjustedKey(ledgerID string, a receipt.Adjustment) string {
	return fmt.Sprintf("%s%s/%012d/%d", adjustedKeys, ledgerID, a.Page, a.Position)
}

// adjustment returns the line that a stands for. The error is fault.NotFound if there is no line at
// a's place, and fault.Conflict unless that line is disputed, or agreed in a local ledger.
func (l *Ledger) adjustment(r storage.Reader, a receipt.Adjustment) (*receipt.Line, error) {
	page, err := loadPage(r, l.ID, a.Page)
	if err != nil {
		return nil, err
	}
	c, err := page.Open()
	if err != nil {
		return nil, err
	}
	if a.Position < 0 || a.Position >= len(c.Lines) || c.Lines[a.Position] == nil || c.Adjustment() != nil {
		return nil, fault.New(fault.NotFound, "Ledger page %d has no run at position %d.", a.Page, a.Position)
	}
	line := c.Lines[a.Position]
	state, _ := page.Countersignature.State(a.Position)
	credit := l.IsLocal() && state == receipt.Agreed
	if l.IsLocal() && state == receipt.Unsettled {
		return nil, fault.New(fault.Conflict,
			"Cannot adjust the receipt for run %s: it must be signed first; retry in a few seconds.", line.RunID)
	}
	if state != receipt.Disputed && !credit {
		return nil, fault.New(fault.Conflict,
			"Cannot adjust the receipt for run %s: it is %s, and only disputed receipts can be adjusted.", line.RunID, state)
	}
	done, err := r.Get(adjustedKey(l.ID, a))
	if done != nil {
		err = fault.New(fault.Conflict, "The receipt for run %s has already been adjusted.", line.RunID)
	}

	adjusted := line.Adjust(a)
	adjusted.Credit = credit
	return adjusted, err
}

// proposed returns the line that a stands for if this side has proposed a, and otherwise nil.
func (l *Ledger) proposed(r storage.Reader, a receipt.Adjustment) (*receipt.Line, error) {
	if a.Page <= l.Expired || !slices.ContainsFunc(l.Proposals, func(p Proposal) bool { return p.Adjustment == a }) {
		return nil, nil
	}
	return l.adjustment(r, a)
}

// writeAdjustment writes the first adjustment that both sides have proposed. It waits until every
// page is countersigned, since that removes the proposal of an adjustment that was written before.
func (s *Service) writeAdjustment(ctx context.Context, l *Ledger, theirs []receipt.Adjustment) error {
	if len(theirs) == 0 || len(l.Proposals) == 0 {
		return nil
	}
	var line *receipt.Line
	err := s.view(ctx, func(r storage.Snapshot) error {
		err := l.reload(r)
		for i := 0; i < len(theirs) && err == nil && line == nil && l.Countersigned == l.Head; i++ {
			line, err = l.proposed(r, theirs[i])
		}
		return err
	})
	if err != nil || line == nil {
		return err
	}
	return s.writePage(ctx, l, receipt.KindLines, []string{line.Encode()}, writeArgs{target: s.target(l)})
}

// compareAdjustment disputes an adjustment unless it is the one that the origin has proposed.
func (c *comparison) compareAdjustment(r storage.Reader, l *Ledger, line *receipt.Line) error {
	a := line.Adjusts
	a.Amount = line.Amount
	own, err := l.proposed(r, a)
	if err == nil && own != nil && own.Encode() == line.Encode() {
		sums := changes{}
		sums.settle(l, line, receipt.Agreed)
		c.Sums, c.Adjustment = sums.list(), line
		return nil
	}
	c.Strays, c.disputes = 1, []receipt.Dispute{{Reason: receipt.ReasonAdjustment}}
	if l.StrayLines >= maxStrays {
		c.stop = stopStrays
	}
	return err
}

// endDispute applies the verdict on the adjustment that stands on a page. line may be nil.
func (l *Ledger) endDispute(tx storage.Tx, line *receipt.Line, page int64, verdict *receipt.Countersignature) error {
	if line == nil {
		return nil
	}
	l.withdraw(line.Adjusts)
	if state, _ := verdict.State(0); state != receipt.Agreed {
		return nil
	}
	if !line.Credit {
		l.DisputedLines--
	}
	tx.Set(adjustedKey(l.ID, line.Adjusts), fmt.Append(nil, page))
	booked := line.Adjusts.Amount
	e, err := l.entry(tx, l.ref(line))
	if e != nil && e.Page == line.Adjusts.Page && e.Position == line.Adjusts.Position {
		if e.Unbooked != nil {
			booked -= receipt.Nanos(*e.Unbooked)
		} else if l.Role == Origin && !line.Credit { // what usage holds is unknown, so it stays as it is
			booked = line.Amount
		}
		err = l.putEntry(tx, l.ref(line), &entry{Page: page})
	} else if l.Role == Origin { // it had no such run
		booked = 0
	}
	l.rebook(tx, line, booked, line.Amount)
	return errors.Join(err, l.audit(tx, "ledger.adjust", l.describeAdjustment(line)))
}
