package ledger

import (
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
)

// maxRevokedLines limits the lines of a ledger that a revocation reads, since an origin that never
// countersigns could leave any number.
const maxRevokedLines = 10_000

// Revoke is the ledgers' part of the revocation of p. It takes the runs that have ended, and that
// their origin has not concluded, out of the executor's sales.
func Revoke(tx storage.Tx, p *registry.Peering) {
	all, _ := List(tx, p.ID) // damaged records must not prevent a revocation
	for i := range all {
		if l := &all[i]; l.Role == Executor && l.State == Open {
			lines, _ := l.unconcluded(tx)
			l.voidUnconcluded(tx, lines...)
		}
	}
}

// unconcluded returns the lines of an open ledger whose runs the origin has not concluded: those that
// the executor holds, and those without a countersignature that it has given up holding. With an
// error, it returns the lines that it has found until then.
func (l *Ledger) unconcluded(tx storage.Tx) (lines []*receipt.Line, err error) {
	held, err := l.oldLines(tx, tx.Now().Add(retention), maxRevokedLines)
	if err != nil {
		return nil, err
	}
	for _, own := range held {
		if !own.Deferred {
			lines = append(lines, own.Line)
		}
	}
	for number, read := l.Countersigned+1, len(held); number <= l.Head && read < maxRevokedLines; number++ {
		page, err := loadPage(tx, l.ID, number)
		if err != nil {
			return lines, err
		}
		c, err := page.Open()
		if err != nil {
			return lines, err
		}
		read += len(page.Lines)
		for _, line := range c.Lines {
			if line != nil && !line.IsAdjustment() && c.Head.Time.Sub(line.CompletedAt) >= concludeWait {
				lines = append(lines, line)
			}
		}
	}
	return lines, nil
}

// voidUnconcluded takes lines of a revoked peering out of the sales, because their origin can't learn
// how the runs have ended. Without the feature settlement, the origin has booked an estimate instead.
func (l *Ledger) voidUnconcluded(tx storage.Tx, lines ...*receipt.Line) {
	var void []voidSale
	for _, line := range lines {
		if line.Fee != "" {
			void = append(void, voidSaleOf(line))
		}
	}
	l.voidSales(tx, void)
}

// revoked reports whether the ledger's peering has ended for good.
func (l *Ledger) revoked(r storage.Reader) bool {
	p, err := registry.GetPeering(r, l.PeeringID)
	return fault.Is(err, fault.NotFound) || err == nil && !p.Live()
}
