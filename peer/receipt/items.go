package receipt

// Basis says why a row's prices are not those of its lines' terms. It is "" if they are.
type Basis string

// The bases of a row.
const (
	BasisWithoutFee Basis = "without_fee" // the price per run was not due, and is 0 in the row
	BasisCapped     Basis = "capped"      // a cap cut the amount, which is the row's price per run
	BasisAdjustment Basis = "adjustment"  // both sides agreed on the amount, which is the row's price per run
)

// applied returns the prices that give l's amount, so that quantity times price equals the amount
// in each row. A line under the former billing rules doesn't say how its terms were applied.
func (l Line) applied() (Terms, Basis) {
	flat := Terms{Fee: l.Amount, Cap: l.Amount}
	switch {
	case l.IsAdjustment():
		return flat, BasisAdjustment
	case l.Capped:
		return flat, BasisCapped
	case l.Fee == FeeNotDue && l.Terms.Fee > 0:
		l.Terms.Fee = 0
		return l.Terms, BasisWithoutFee
	}
	return l.Terms, ""
}

// Adjustment is a line's place in its ledger, and an amount.
type Adjustment struct {
	Page     int64 `json:"page"`
	Position int   `json:"position"`
	Amount   Nanos `json:"amount"`
}

// IsAdjustment reports whether l takes the place of a disputed line. An adjustment is the only line
// of its page, and counts in sums only if it is agreed.
func (l Line) IsAdjustment() bool { return l.Adjusts != Adjustment{} }

// Adjust returns the adjustment of the disputed line l, which stands at a's place, to a's amount.
func (l Line) Adjust(a Adjustment) *Line {
	l.Amount, l.Adjusts = a.Amount, Adjustment{a.Page, a.Position, l.Amount}
	return &l
}

// Original returns the line that the adjustment l replaces.
func (l Line) Original() *Line {
	l.Amount, l.Adjusts = l.Adjusts.Amount, Adjustment{}
	l.Credit = false
	return &l
}

// OriginalState returns the state of the line that the adjustment l replaces.
func (l Line) OriginalState() State {
	if l.Credit {
		return Agreed
	}
	return Disputed
}

// Refund returns what the credit l adds to a row in the state Credited: the amount that it takes off,
// and no tokens.
func (l Line) Refund() *Line {
	l.Amount = l.Adjusts.Amount - l.Amount
	l.InputTokens, l.OutputTokens = 0, 0
	return &l
}

// Adjustment returns the page's line if that is an adjustment, and otherwise nil.
func (c *Contents) Adjustment() *Line {
	if len(c.Lines) == 1 && c.Lines[0] != nil && c.Lines[0].IsAdjustment() {
		return c.Lines[0]
	}
	return nil
}

// Item is a line that a statement covers.
type Item struct {
	Ledger   string `json:"ledger"`
	Page     int64  `json:"page"`
	Position int    `json:"position"`
	State    State  `json:"state"`
	Dispute  string `json:"dispute,omitempty"` // the reason
	*Line
}

// Row returns the row of this line alone.
func (i Item) Row() Row { return Row{i.Group(i.State), i.Total()} }

// Items returns the lines of an opened page that s covers. They include lines that an adjustment on
// a later page replaces. A credit for a line of an earlier statement is returned as its Refund.
func (s *Statement) Items(c *Contents, verdict *Countersignature) (items []Item) {
	if c.Number > s.Countersigned {
		verdict = nil
	}
	for i, l := range c.Lines {
		state, reason := verdict.State(i)
		if l == nil || !s.Covers(c.Number, l) {
			continue
		}
		if l.IsAdjustment() && state != Agreed {
			continue
		}

		if l.Credit && MonthOf(l.CompletedAt) < s.Month && l.Adjusts.Page <= s.Previous {
			state = Credited
			l = l.Refund()
		}
		items = append(items, Item{s.Ledger, c.Number, i, state, reason, l})
	}
	return items
}
