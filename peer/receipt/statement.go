package receipt

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// State says how far the two sides agree on a line.
type State string

// The states of a line. Only agreed lines are owed.
const (
	Agreed    State = "agreed"    // both have signed it
	Disputed  State = "disputed"  // the origin has signed that it doesn't accept it
	Missing   State = "missing"   // the origin has a line, and the executor has sent none
	Unsettled State = "unsettled" // only one side has it or has signed it
	Void      State = "void"      // the origin has signed that it had lost the run; this is no dispute
)

// Credited is the state of a row, and never of a line. Its amount is owed to the buyer, for credits
// on lines that an earlier statement has billed.
const Credited State = "credited"

// RowStates returns the states of a statement's rows, in their order.
func RowStates() []State { return []State{Agreed, Credited, Disputed, Void, Missing, Unsettled} }

// States returns all states of a line.
func States() []State { return []State{Agreed, Disputed, Void, Missing, Unsettled} }

// Total is the sum of some lines.
type Total struct {
	Runs         int64 `json:"runs"`
	InputTokens  int64 `json:"input_tokens"`
	OutputTokens int64 `json:"output_tokens"`
	Amount       Nanos `json:"amount"`
}

// Total returns what l adds to a sum.
func (l Line) Total() Total { return Total{1, l.InputTokens, l.OutputTokens, l.Amount} }

// Add adds other to t. A sum that would overflow stays at the highest value.
func (t *Total) Add(other Total) {
	t.Runs, t.Amount = add(t.Runs, other.Runs), add(t.Amount, other.Amount)
	t.InputTokens, t.OutputTokens = add(t.InputTokens, other.InputTokens), add(t.OutputTokens, other.OutputTokens)
}

// Remove takes other out of t.
func (t *Total) Remove(other Total) {
	t.Runs, t.Amount = t.Runs-other.Runs, max(t.Amount-other.Amount, 0)
	t.InputTokens, t.OutputTokens = max(t.InputTokens-other.InputTokens, 0), max(t.OutputTokens-other.OutputTokens, 0)
}

// Group is what the lines of one row have in common.
type Group struct {
	State State `json:"state"`
	// Month is that of the lines' completed_at. If it is before the statement's, the row is a correction.
	Month          Month  `json:"month"`
	OriginTenant   string `json:"origin_tenant"`
	ExecutorTenant string `json:"executor_tenant"`
	AgentID        string `json:"agent_id"`
	// Terms are the prices that were applied. Basis says why they differ from the lines' terms.
	Terms Terms `json:"terms,omitzero"`
	Basis Basis `json:"basis,omitempty"`
}

// Group returns the group of l in a state.
func (l Line) Group(state State) Group {
	terms, basis := l.applied()
	return Group{state, MonthOf(l.CompletedAt), l.OriginTenant, l.ExecutorTenant, l.AgentID, terms, basis}
}

func (g Group) compare(h Group) int {
	return cmp.Or(
		slices.Index(RowStates(), g.State)-slices.Index(RowStates(), h.State), cmp.Compare(g.Month, h.Month),
		cmp.Compare(g.OriginTenant, h.OriginTenant), cmp.Compare(g.ExecutorTenant, h.ExecutorTenant),
		cmp.Compare(g.AgentID, h.AgentID), cmp.Compare(g.Terms.Fee, h.Terms.Fee), cmp.Compare(g.Terms.Input, h.Terms.Input),
		cmp.Compare(g.Terms.Output, h.Terms.Output), cmp.Compare(g.Terms.Cap, h.Terms.Cap), cmp.Compare(g.Basis, h.Basis),
	)
}

// Row is one sum of a statement.
type Row struct {
	Group
	Total
}

// Valid reports whether a row, which may come from a peer, is well-formed.
func (r Row) Valid() bool {
	return slices.Contains(RowStates(), r.State) && r.Month.Valid() && r.Terms.valid() &&
		slices.Contains([]Basis{"", BasisWithoutFee, BasisCapped, BasisAdjustment}, r.Basis) &&
		optionalID(r.OriginTenant) && optionalID(r.ExecutorTenant) && optionalID(r.AgentID) &&
		r.Runs > 0 && min(r.InputTokens, r.OutputTokens, int64(r.Amount)) >= 0
}

// Tally adds up lines by group.
type Tally map[Group]Total

// Add adds a total to its group.
func (t Tally) Add(g Group, total Total) {
	sum := t[g]
	sum.Add(total)
	t[g] = sum
}

// remove takes a total out of its group.
func (t Tally) remove(g Group, total Total) {
	sum := t[g]
	sum.Remove(total)
	if t[g] = sum; sum.Runs == 0 {
		delete(t, g)
	}
}

// MaxRows limits the rows of a statement that name their tenants, agent and terms.
const MaxRows = 1000

// Rows returns the rows of the month's statement, in order. Groups beyond MaxRows are added up in
// one row for each state, which has that month and no tenants, agent or terms.
func (t Tally) Rows(month Month) []Row {
	kept := Tally{}
	for i, g := range slices.SortedFunc(maps.Keys(t), Group.compare) {
		if i < MaxRows {
			kept.Add(g, t[g])
		} else {
			kept.Add(Group{State: g.State, Month: month}, t[g])
		}
	}
	rows := make([]Row, 0, len(kept))
	for _, g := range slices.SortedFunc(maps.Keys(kept), Group.compare) {
		rows = append(rows, Row{g, kept[g]})
	}
	return rows
}

// maxStatementBytes holds MaxRows rows with the longest ids and numbers.
const maxStatementBytes = 1 << 20

// Statement is the sums of a ledger for one month. It has no time and no random part, so the same
// sums give the same bytes on both sides.
type Statement struct {
	Parties
	Month Month `json:"month"`
	// FirstPage to LastPage are the pages that hold the statement's lines, among others; see Covers.
	// A final statement stands on page LastPage+1. Without pages, FirstPage is LastPage+1.
	FirstPage int64 `json:"first_page"`
	LastPage  int64 `json:"last_page"`
	// Previous is the page of the ledger's previous statement, or 0.
	Previous int64 `json:"previous_statement"`
	// Countersigned is the last page that counts as countersigned. Lines of later ones are unsettled.
	Countersigned int64 `json:"countersigned"`
	// Rows are those of Tally.Rows. Agreed, disputed and void ones follow from the pages. Missing
	// and unsettled ones may also count lines that only one side has.
	Rows []Row `json:"rows"`
}

// Covers reports whether a line on the given page belongs to s: it completed in s's month, or
// earlier and came after the previous statement, which makes it a correction.
func (s *Statement) Covers(page int64, l *Line) bool {
	month := MonthOf(l.CompletedAt)
	return page >= s.FirstPage && page <= s.LastPage && (month == s.Month || month < s.Month && page > s.Previous)
}

// Total returns the sum of the rows in a state, with corrections.
func (s *Statement) Total(state State) (t Total) {
	for _, r := range s.Rows {
		if r.State == state {
			t.Add(r.Total)
		}
	}
	return t
}

// Encode returns the statement's bytes, which are the only line of its page.
func (s Statement) Encode() string {
	if s.Rows == nil {
		s.Rows = []Row{}
	}
	return encode(s)
}

// Hash returns the hash of the statement's bytes, by which the two sides can compare it.
func (s *Statement) Hash() Hash { return hashOf(s.Encode()) }

// DecodeStatement decodes and validates a statement.
func DecodeStatement(text string) (*Statement, error) {
	var s Statement
	if err := decodeExact("statement", text, maxStatementBytes, &s); err != nil {
		return nil, err
	}
	switch {
	case !s.Parties.valid():
		return nil, errors.New("the statement has an invalid organisation")
	case !s.Month.Valid():
		return nil, errors.New("the statement has an invalid month")
	case s.Rows == nil || len(s.Rows) > MaxRows+len(RowStates()):
		return nil, errors.New("the statement has an invalid number of rows")
	case s.FirstPage < 1 || s.LastPage > maxPageNumber || s.FirstPage > s.LastPage+1 ||
		min(s.Previous, s.Countersigned) < 0 || max(s.Previous, s.Countersigned) > s.LastPage:
		return nil, errors.New("the statement refers to an invalid range of ledger pages")
	}
	for i, r := range s.Rows {
		if !r.Valid() || r.Month > s.Month {
			return nil, fmt.Errorf("the statement's rows[%d] is malformed", i)
		}
		if r.State == Credited && !s.SingleSigner() {
			return nil, fmt.Errorf("the statement's rows[%d] must not be a credit between two organisations", i)
		}
		if i > 0 && s.Rows[i-1].compare(r.Group) >= 0 {
			return nil, errors.New("the statement's rows must be sorted and unique")
		}
	}
	return &s, nil
}
