package cli

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/listprint"
	"github.com/nexixai/agentos/cmd/agentos/internal/terminal"
)

// Gap stands between two columns.
const Gap = "  "

// Table collects rows and writes them in columns.
//
// On a terminal, it fits the screen: columns without any content are left out, and Layout says which others give way. Everywhere else it
// is read by programs, which get every column, whole and in the same order.
type Table struct {
	w      io.Writer
	screen int // width of the terminal; 0 if there is none
	now    time.Time
	Heads  []string
	rows   [][]entry
	Layout Layout

	// size estimates the memory of rows, in bytes.
	size int
	// continued says that FlushIfLong has written rows, and written has the widths of their columns.
	continued bool
	written   []int

	nonRedacting client.NonRedactingRulesets
}

// Redaction returns a route's ruleset, or "" if the node has warned that it redacts nothing.
func (t *Table) Redaction(policyID string) string { return t.nonRedacting.Effective(policyID) }

// entry is the text of one cell.
type entry struct {
	text  string
	whole bool
}

// Untruncated is a text that people need to its end, also in a column whose texts are cut.
type Untruncated string

// Layout says how a table gives way when the screen is too narrow for it. Columns are named by their heads.
type Layout struct {
	// Optional lists columns that can be left out, the first of them first.
	Optional []string
	// Below lists columns that can go under each row. If that isn't enough, the widest others follow them.
	Below []string
	// MaxLines says that the table's last column has texts of any length, of which so many lines are enough. Nothing else is ever cut.
	MaxLines int
}

// readable is the room that a text needs beside other columns; with less, it goes below them.
const readable = 40

// NewTable returns an empty table for standard output. Without heads, it has no header line.
func (a *App) NewTable(heads ...string) *Table {
	t := newTable(a.Out, heads...)
	t.nonRedacting = a.nonRedacting
	return t
}

func newTable(w io.Writer, heads ...string) *Table {
	t := &Table{w: w, screen: terminal.Width(w), now: time.Now()}
	for _, h := range heads {
		t.Heads = append(t.Heads, strings.ToUpper(h))
	}
	return t
}

// NewReportTable is like NewTable for a report that only people read: outside a terminal, it is laid
// out for 80 columns.
func (a *App) NewReportTable(heads ...string) *Table {
	t := newTable(a.Out, heads...)
	t.screen = cmp.Or(t.screen, 80)

	return t
}

// OnTerminal reports whether the table is written to a terminal, where people read it.
func (t *Table) OnTerminal() bool { return t.screen > 0 }

// Row adds a row. Its cells are formatted as by Cell.
func (t *Table) Row(cells ...any) {
	row := make([]entry, len(cells))
	for i, c := range cells {
		if at, ok := c.(*time.Time); ok && at != nil {
			c = *at
		}
		if at, ok := c.(time.Time); ok && t.screen > 0 && t.Heads != nil && !at.IsZero() {
			c = terminal.Ago(at, t.now)
		}
		if list, ok := c.([]string); ok && t.screen > 0 {
			c = strings.Join(list, ", ")
		}
		_, all := c.(Untruncated)
		row[i] = entry{Cell(c), all}
		t.size += len(row[i].text) + cellOverhead
	}
	t.rows = append(t.rows, row)
}

// cellOverhead is roughly what a cell costs beside its text, in bytes.
const cellOverhead = 32

// FlushIfLong writes and forgets the rows so far if they have become many. Later rows continue the
// table: on a terminal below new heads, and elsewhere in columns that are at least as wide.
func (t *Table) FlushIfLong() error {
	if t.size < listprint.Held {
		return nil
	}

	err := t.Flush()
	t.rows, t.size = nil, 0
	t.continued = true
	return err
}

// Flush writes the table.
func (t *Table) Flush() error {
	switch {
	case t.continued && len(t.rows) == 0:
		return nil
	case t.screen > 0 && t.Heads != nil:
		return t.fit()
	case t.screen > 0 && !slices.ContainsFunc(t.rows, func(row []entry) bool { return len(row) != 2 }):
		return t.pairs()
	}

	rows := t.rows
	if t.Heads != nil && !t.continued {
		rows = append([][]entry{t.headRow()}, rows...)
	}

	out := bufio.NewWriter(t.w)
	w := tabwriter.NewWriter(out, 0, 0, len(Gap), ' ', 0)
	before := slices.Clone(t.written)
	for _, row := range rows {
		for i, c := range row {
			width := utf8.RuneCountInString(c.text) // as tabwriter counts
			if i == len(row)-1 || width > maxAligned {
				writeUnaligned(w, row[i:])
				break
			}

			if i == len(t.written) {
				t.written = append(t.written, 0)
			}
			t.written[i] = max(t.written[i], width)

			padding := 0
			if i < len(before) {
				padding = max(before[i]-width, 0)
			}
			fmt.Fprint(w, c.text, strings.Repeat(" ", padding), "\t")
		}
		fmt.Fprintln(w)
	}
	return cmp.Or(w.Flush(), out.Flush())
}

// maxAligned is the width of the widest cell to which the other rows are padded. Without a limit, one
// long text would add its length to every row.
const maxAligned = 256

// writeUnaligned writes the rest of a row without padding.
func writeUnaligned(w io.Writer, cells []entry) {
	for i, c := range cells {
		if i > 0 {
			fmt.Fprint(w, Gap)
		}
		fmt.Fprint(w, c.text)
	}
}

func (t *Table) headRow() []entry {
	heads := make([]entry, len(t.Heads))
	for i, h := range t.Heads {
		heads[i].text = h
	}
	return heads
}

// pairs writes names with their values, which are folded.
func (t *Table) pairs() error {
	names := 0
	for _, row := range t.rows {
		names = max(names, terminal.TextWidth(row[0].text))
	}
	var b strings.Builder
	for _, row := range t.rows {
		name := row[0].text
		for _, line := range terminal.Wrap(row[1].text, t.screen-names-len(Gap)) {
			b.WriteString(strings.TrimRight(pad(name, names)+Gap+line, " ") + "\n")
			name = ""
		}
	}
	_, err := io.WriteString(t.w, b.String())
	return err
}

// fit writes the columns for which there is room.
func (t *Table) fit() error {
	var shown []int
	for i := range t.Heads {
		if i == 0 || len(t.rows) == 0 || slices.ContainsFunc(t.rows, func(row []entry) bool { return i < len(row) && row[i].text != "-" }) {
			shown = append(shown, i)
		}
	}
	beside, below := t.arrange(shown)
	widths := make([]int, len(t.Heads))
	for i := range widths {
		widths[i] = t.width(i)
	}

	var b strings.Builder
	for _, row := range append([][]entry{t.headRow()}, t.rows...) {
		b.WriteString(t.lines(row, beside, widths, ""))
		for _, columns := range below {
			if under := t.lines(row, columns, widths, Gap); strings.Trim(under, " -\n") != "" {
				b.WriteString(under)
			}
		}
	}
	_, err := io.WriteString(t.w, b.String())
	return err
}

// arrange chooses which columns stand in a row, and which in each line below it.
func (t *Table) arrange(shown []int) (beside []int, below [][]int) {
	if beside = t.leaveOut(shown); t.fits(beside, t.screen) {
		return beside, nil
	}
	var low []int
	lower := func(column int) {
		low = append(low, column)
		shown = slices.DeleteFunc(slices.Clone(shown), func(i int) bool { return i == column })
	}
	for _, head := range t.Layout.Below {
		if i := t.column(head); slices.Contains(shown, i) {
			lower(i)
		}
	}
	for beside = t.leaveOut(shown); len(beside) > 1 && !t.fits(beside, t.screen); beside = t.leaveOut(shown) {
		lower(slices.MaxFunc(beside[1:], func(a, b int) int { return t.width(a) - t.width(b) }))
	}
	slices.Sort(low)
	for _, i := range low {
		last := len(below) - 1
		if last >= 0 && t.fits(append(slices.Clone(below[last]), i), t.screen-len(Gap)) {
			below[last] = append(below[last], i)
		} else {
			below = append(below, []int{i})
		}
	}
	return beside, below
}

// leaveOut returns the columns without those for which there is no room.
func (t *Table) leaveOut(shown []int) []int {
	shown = slices.Clone(shown)
	for _, head := range t.Layout.Optional {
		if t.fits(shown, t.screen) {
			break
		}
		shown = slices.DeleteFunc(shown, func(i int) bool { return i == t.column(head) })
	}
	return shown
}

// fits reports whether the columns have room beside each other. The last one is folded if it may also stand below.
func (t *Table) fits(columns []int, room int) bool {
	for at, i := range columns {
		w := t.width(i)
		if at == len(columns)-1 && slices.ContainsFunc(t.Layout.Below, func(head string) bool { return t.column(head) == i }) {
			w = min(w, max(readable, t.longestWord(i)))
		}
		room -= w + len(Gap)
	}
	return room+len(Gap) >= 0
}

func (t *Table) column(head string) int { return slices.Index(t.Heads, strings.ToUpper(head)) }

// width returns the width of a column's widest cell.
func (t *Table) width(column int) int {
	w := terminal.TextWidth(t.Heads[column])
	for _, row := range t.rows {
		if column < len(row) {
			w = max(w, terminal.TextWidth(row[column].text))
		}
	}
	return w
}

// longestWord returns the width of the longest part that can't be folded, in those cells of a column that aren't cut.
func (t *Table) longestWord(column int) int {
	w := 0
	for _, row := range t.rows {
		if column < len(row) && !t.isCut(column, row[column]) {
			for _, word := range terminal.Wrap(row[column].text, 0) {
				w = max(w, terminal.TextWidth(word))
			}
		}
	}
	return w
}

// isCut reports whether a few lines of a cell are enough.
func (t *Table) isCut(column int, c entry) bool {
	return t.Layout.MaxLines > 0 && column == len(t.Heads)-1 && !c.whole
}

// lines formats some columns of a row. The last of them is folded into the room that there is.
func (t *Table) lines(row []entry, columns, widths []int, indent string) string {
	line := indent
	for at, i := range columns {
		if i >= len(row) {
			break
		}
		if at < len(columns)-1 {
			line += pad(row[i].text, widths[i]) + Gap
			continue
		}
		before := terminal.TextWidth(line)
		folded := terminal.Wrap(row[i].text, t.screen-before)
		if t.isCut(i, row[i]) {
			folded = terminal.WrapLines(row[i].text, t.screen-before, t.Layout.MaxLines)
		}
		line += strings.Join(folded, "\n"+strings.Repeat(" ", before))
	}
	return strings.TrimRight(line, " ") + "\n"
}

// pad fills s with spaces up to so many columns.
func pad(s string, columns int) string {
	return s + strings.Repeat(" ", max(0, columns-terminal.TextWidth(s)))
}
