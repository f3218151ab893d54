package ledger

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// unsettledSums stands for the month in the keys of unsettled sums, which are in no final statement.
// It sorts after all months.
const unsettledSums receipt.Month = "unsettled"

func sumPrefix(ledgerID string, month receipt.Month) string {
	return sumKeys + ledgerID + "/" + string(month) + "/"
}

// sum is a running sum: one row of a month's statement.
type sum struct {
	receipt.Row
	// FirstPage is the first page with one of its lines, or 0.
	FirstPage int64 `json:"first_page,omitempty"`
}

// change adds a row to the sums of a statement, or takes it out of them.
type change struct {
	In     receipt.Month `json:"in"`
	Remove bool          `json:"remove,omitempty"`
	receipt.Row
}

// changes collects what a command does to the sums, so that each sum is written once.
type changes map[change]receipt.Total

func (c changes) note(in receipt.Month, remove bool, line *receipt.Line, state receipt.State) {
	key := change{In: in, Remove: remove, Row: receipt.Row{Group: line.Group(state)}}
	total := c[key]
	total.Add(line.Total())
	c[key] = total
}

func (c changes) addUnsettled(line *receipt.Line) {
	c.note(unsettledSums, false, line, receipt.Unsettled)
}

func (c changes) removeUnsettled(line *receipt.Line) {
	c.note(unsettledSums, true, line, receipt.Unsettled)
}

// settle counts a countersigned line. An agreed adjustment replaces its original, unless that is
// in a signed statement already. A credit then counts as a refund.
func (c changes) settle(l *Ledger, line *receipt.Line, state receipt.State) {
	if line.IsAdjustment() && state != receipt.Agreed {
		return
	}
	month := receipt.MonthOf(line.CompletedAt)
	in := after(l.Stated, month)
	originalStated := month <= l.Stated && line.Adjusts.Page <= l.StatedPage
	if line.Credit && originalStated {
		c.note(in, false, line.Refund(), receipt.Credited)
		return
	}

	c.note(in, false, line, state)
	if line.IsAdjustment() && !originalStated {
		c.note(in, true, line.Original(), line.OriginalState())
	}
}

func (c changes) list() (all []change) {
	for key, total := range c {
		key.Total = total
		all = append(all, key)
	}
	return all
}

// after returns month, or the month after last if that is later. last may be "".
func after(last, month receipt.Month) receipt.Month {
	if month > last {
		return month
	}
	return receipt.MonthOf(last.End())
}

// statementDue returns when a month's statement is due: on the second day after the month.
func statementDue(month receipt.Month) time.Time { return month.End().Add(24 * time.Hour) }

// apply changes the ledger's sums. page holds the lines that become agreed or disputed.
func (l *Ledger) apply(tx storage.Tx, all []change, page int64) error {
	for _, c := range all {
		name := sha256.Sum256(fmt.Appendf(nil, "{%s %s %s %s %s %v}%s", // stored keys depend on this form
			c.State, c.Month, c.OriginTenant, c.ExecutorTenant, c.AgentID, c.Terms, c.Basis))
		key := fmt.Sprintf("%s%x", sumPrefix(l.ID, c.In), name[:16])
		s := sum{Row: receipt.Row{Group: c.Group}}
		if _, err := jsonkv.Get(tx, key, &s); err != nil {
			return err
		}
		if c.Remove {
			s.Remove(c.Total)
		} else {
			s.Add(c.Total)
		}
		if c.In != unsettledSums && c.State != receipt.Missing {
			s.FirstPage = cmp.Or(s.FirstPage, page)
		}
		if s.Runs <= 0 {
			tx.Delete(key)
		} else if err := jsonkv.Set(tx, key, s); err != nil {
			return err
		}
	}
	return nil
}

func (l *Ledger) sums(r storage.Reader, month receipt.Month) (all []sum, err error) {
	var bad error
	err = r.Scan(storage.Prefix(sumPrefix(l.ID, month)), func(key string, raw []byte) bool {
		var s sum
		bad = jsonkv.Decode(key, raw, &s)
		all = append(all, s)
		return bad == nil
	})
	return all, cmp.Or(err, bad)
}

// unstated returns the first month that has sums and no statement, or "".
func (l *Ledger) unstated(r storage.Reader) (month receipt.Month, err error) {
	rest := storage.Range{From: storage.PrefixEnd(sumPrefix(l.ID, l.Stated)), To: sumPrefix(l.ID, unsettledSums)}
	err = r.Scan(rest, func(key string, _ []byte) bool {
		name, _, _ := strings.Cut(key[len(sumKeys+l.ID+"/"):], "/")
		month = receipt.Month(strings.Clone(name))
		return false
	})
	return month, err
}

// missingRows returns what the origin lists as missing in a month's statement.
func (l *Ledger) missingRows(r storage.Reader, month receipt.Month) ([]receipt.Row, error) {
	sums, err := l.sums(r, month)
	tally := receipt.Tally{}
	for _, s := range sums {
		if s.State == receipt.Missing {
			tally.Add(s.Group, s.Total)
		}
	}
	return tally.Rows(month), err
}

// statement returns a month's statement as of the ledger's last page: the agreed and disputed sums,
// which follow from the pages at both sides, and the rows in others, which only one side knows.
func (l *Ledger) statement(r storage.Reader, month receipt.Month, others []receipt.Row) (*receipt.Statement, error) {
	sums, err := l.sums(r, month)
	if err != nil {
		return nil, err
	}
	st := &receipt.Statement{
		Parties: l.Parties(), Month: month, FirstPage: l.Head + 1, LastPage: l.Head, Previous: l.StatedPage,
		Countersigned: l.Head,
	}
	tally := receipt.Tally{}
	for _, row := range others {
		tally.Add(row.Group, row.Total)
	}
	for _, s := range sums {
		if s.State != receipt.Missing {
			tally.Add(s.Group, s.Total)
			st.FirstPage = min(st.FirstPage, s.FirstPage)
		}
	}
	st.Rows = tally.Rows(month)
	return st, nil
}

// provisional returns the sums of a month that has no statement yet.
func (l *Ledger) provisional(r storage.Reader, month receipt.Month) (*receipt.Statement, error) {
	others, err := l.missingRows(r, month)
	if err != nil {
		return nil, err
	}
	unsettled, err := l.sums(r, unsettledSums)
	if err != nil {
		return nil, err
	}
	for _, s := range unsettled {
		if after(l.Stated, s.Month) == month && (!l.settles() || s.Month == month) {
			others = append(others, s.Row)
		}
	}
	st, err := l.statement(r, month, others)
	if err != nil {
		return nil, err
	}
	if l.Role == Executor && month > l.Stated {
		st.Countersigned, st.FirstPage = l.Countersigned, min(st.FirstPage, l.Countersigned+1)
	}
	first, err := l.unstated(r)
	if first != "" && first < month { // its lines will have their own statement, and are no corrections
		st.Previous = l.Head
	}
	return st, err
}
