package pdf

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/nexixai/agentos/agent/document/internal/inline"
	"github.com/nexixai/agentos/agent/document/internal/passage"
)

// Distances, as multiples of the height of a line.
const (
	cellGap  = 0.9  // separates cells
	tightGap = 0.33 // separates cells where other rows show two columns
	wordGap  = 2.5  // can occur in justified text
	rowGap   = 4    // ends a table
)

const (
	maxColumns = 100
	maxPadding = 40 // characters that a column is padded to
)

var (
	itemMarker  = regexp.MustCompile(`^(?:[•◦▪■●*\p{Co}]|\(?(?:\d{1,2}(?:\.\d)*|\pL|[ivx]+)[.)])$`)
	periodLabel = regexp.MustCompile(`^(?:[QH][1-4]|FY ?\d\d|(?:[QH][1-4] |FY ?)?(?:19|20)\d\d)$`)
	// sectionNumber also matches amounts and short dates, so it needs further evidence.
	sectionNumber = regexp.MustCompile(`^(?:\d+|[A-Z])(?:\.\d+)*\.?$`)
)

// isAmount reports whether a text is a number, with at most a currency or a unit.
func isAmount(text string) bool {
	letters := 0
	for _, r := range text {
		if unicode.IsLetter(r) {
			letters++
		}
	}
	return letters <= 3 && strings.ContainsFunc(text, unicode.IsDigit)
}

// isValue reports whether a text is an amount, and not a period that could head a column.
func isValue(text string) bool { return isAmount(text) && !periodLabel.MatchString(text) }

// extent is a horizontal range of a page.
type extent struct{ left, right float64 }

func (e extent) overlaps(other extent) bool { return e.left < other.right && other.left < e.right }

// tableCell is a group of words between wide gaps.
type tableCell []word

// extent leaves out a margin, since the texts of adjacent columns may touch.
func (c tableCell) extent() extent {
	left := c[0].left + 1
	return extent{left, max(c[len(c)-1].right-1, left+1)}
}

type tableRow struct {
	*textLine
	cells []tableCell
}

// hasAmount reports whether a cell other than the first skipped cells is an amount.
func (r tableRow) hasAmount(skipped int) bool {
	return slices.ContainsFunc(r.cells[skipped:], func(c tableCell) bool { return isValue(joinWords(c)) })
}

// rowOf divides a line at its wide gaps.
func rowOf(l *textLine) tableRow {
	row := tableRow{textLine: l}
	start := 0
	if len(l.words) <= maxRowWords && !isRunningText(l) {
		for i := 1; i < len(l.words); i++ {
			gap := (l.words[i].left - l.words[i-1].right) / l.size
			endsSentence := gap < wordGap && len(l.words) > 7 && strings.ContainsRune(".!?", inline.LastRune(l.words[i-1].text)) &&
				unicode.IsLetter(inline.FirstRune(l.words[i].text))
			if gap > cellGap && !endsSentence {
				row.cells = append(row.cells, l.words[start:i])
				start = i
			}
		}
	}
	row.cells = append(row.cells, l.words[start:])

	if start == 1 && itemMarker.MatchString(l.words[0].text) && !isAmount(joinWords(l.words[1:])) {
		row.cells = []tableCell{l.words}
	}
	return row
}

// isRunningText reports whether a line's gaps don't come from a table: it is justified with equal gaps,
// an entry of a table of contents, a listing with spaced letters, or a formula with large brackets.
func isRunningText(l *textLine) bool {
	var equalGaps, lowerCase, spacedLetters int
	for i, w := range l.words {
		if i == 0 {
			continue
		}
		if unicode.IsControl(inline.FirstRune(w.text)) {
			return true
		}

		gap := w.left - l.words[i-1].right
		if gap < wordGap*l.size && near(gap, l.words[1].left-l.words[0].right, 0.2) {
			equalGaps++
		}
		if unicode.IsLower(inline.FirstRune(w.text)) {
			lowerCase++
			if len(w.text) == 1 && gap < tightGap*l.size {
				spacedLetters++
			}
		}
	}

	isJustified := equalGaps == len(l.words)-1 && lowerCase > 1
	return isJustified || spacedLetters > 4 || l.dots > maxDots
}

// alignedWith divides cells at the narrow gaps where a cell of the header begins, such as
// between a right-aligned amount and a left-aligned text.
func (r tableRow) alignedWith(header tableRow) tableRow {
	var cells []tableCell
	for _, cell := range r.cells {
		start := 0
		for i := 1; i < len(cell); i++ {
			isAligned := func(label tableCell) bool {
				return near(cell[i].left, label[0].left, 0.3)
			}
			gap := cell[i].left - cell[i-1].right
			besideAmount := isAmount(cell[i-1].text) || isAmount(cell[i].text)
			isWide := gap > tightGap*r.size
			mayDivide := isWide || besideAmount
			if gap > 0.15*r.size && mayDivide && slices.ContainsFunc(header.cells[1:], isAligned) {
				cells = append(cells, cell[start:i])
				start = i
			}
		}
		cells = append(cells, cell[start:])
	}
	return tableRow{r.textLine, cells}
}

// overlapped returns the first column that e overlaps, and how many columns it overlaps.
func overlapped(columns []extent, e extent) (first, count int) {
	for first < len(columns) && columns[first].right <= e.left {
		first++
	}
	for first+count < len(columns) && columns[first+count].overlaps(e) {
		count++
	}
	return first, count
}

// columnsOf returns the columns of a table from left to right. Narrow cells are placed first, so that
// a cell that spans columns doesn't merge them.
func columnsOf(rows []tableRow) (columns []extent) {
	var cells []extent
	for _, row := range rows {
		for _, cell := range row.cells {
			cells = append(cells, cell.extent())
		}
	}
	slices.SortStableFunc(cells, func(a, b extent) int { return cmp.Compare(a.right-a.left, b.right-b.left) })

	for _, cell := range cells {
		if i, count := overlapped(columns, cell); count == 1 {
			columns[i] = extent{min(columns[i].left, cell.left), max(columns[i].right, cell.right)}
		} else if count == 0 && len(columns) < maxColumns {
			columns = slices.Insert(columns, i, cell)
		}
	}
	return columns
}

// place returns the texts of a row by column.
func place(row tableRow, columns []extent) []string {
	words := make([][]word, len(columns))
	for _, cell := range row.cells {
		column := 0
		for i, w := range cell {
			own, count := overlapped(columns, cell[i:].extent())
			beginsCell := i > 0 && count > 0 && w.left-cell[i-1].right > tightGap*row.size
			if i == 0 || beginsCell {
				column = min(own, len(columns)-1)
			}
			words[column] = append(words[column], w)
		}
	}

	texts := make([]string, len(columns))
	for i := range texts {
		texts[i] = joinWords(words[i])
	}
	return texts
}

// gridOf returns the texts of a table by row and column.
func gridOf(rows []tableRow) (grid [][]string) {
	rows = slices.Clone(rows)
	for i := 1; i < len(rows); i++ {
		rows[i] = rows[i].alignedWith(rows[0])
	}

	columns := columnsOf(rows)
	for _, row := range rows {
		grid = append(grid, place(row, columns))
	}

	// A header needn't overlap its values, which are usually amounts to its right, or else texts to its left.
	for _, side := range []int{1, -1} {
		for i := 0; i < len(grid[0]); i++ {
			if values := i + side; values >= 0 && values < len(grid[0]) && isHeaderOf(grid, i, values) {
				for r, row := range grid {
					row[values] += row[i]
					grid[r] = slices.Delete(row, i, i+1)
				}
			}
		}
	}
	return grid
}

// isHeaderOf reports whether a column has only a label, which is above everything in another column.
func isHeaderOf(grid [][]string, header, values int) bool {
	labels := 0
	for _, row := range grid {
		isLabel := row[header] != ""
		isEarlyValue := row[values] != "" && labels == 0
		if isEarlyValue || isValue(row[header]) {
			return false
		}
		if isLabel {
			labels++
		}
	}
	return labels == 1
}

// tableLength returns how many rows form a table with the first row, which has several cells.
func tableLength(rows []tableRow) int {
	columns := columnsOf(rows[:1])
	length := 1
	for i := 1; i < len(rows); i++ {
		row, above := rows[i], rows[i-1]
		if len(rows[0].cells) > 2 && len(row.words) <= maxRowWords {
			row = row.alignedWith(rows[0])
		}

		distance := row.bottom - above.bottom
		if distance < -2*row.size || distance > rowGap*row.size || isTitleBeside(row, above) || isTitleBeside(above, row) {
			break
		}

		// Numbered clauses or labelled values may be directly above a header.
		if len(columns) == 2 && len(row.cells) > 2 && !row.hasAmount(0) && columns[0].left < row.cells[0].extent().right {
			break
		}

		if len(row.cells) > 1 {
			length = i + 1
			if len(row.cells) >= len(columns) {
				columns = columnsOf(rows[i : i+1])
			}
			continue
		}

		// A lone text in the first column belongs to the table only if further rows follow.
		first, count := overlapped(columns, row.cells[0].extent())
		if count > 1 || i > length+3 {
			break
		}
		if first > 0 || isAmount(joinWords(row.words)) {
			length = i + 1
		}
	}
	return length
}

// isTitleBeside reports whether a row looks like a heading, which may have a number, beside another row.
func isTitleBeside(row, other tableRow) bool {
	isNumbered := len(row.cells) == 2 && sectionNumber.MatchString(row.words[0].text)
	isOneText := len(row.cells) == 1 || isNumbered
	return isOneText && row.size > headingScale*other.size
}

// tableFinder finds the tables on the pages of a document.
type tableFinder struct {
	// sample is the start of the last table with a header, which may continue after a note or a page break.
	sample  []tableRow
	columns int
	page    int
}

// blocks returns the tables and the other lines of a page.
func (t *tableFinder) blocks(s *passage.Splitter, page int, lines []*textLine) (blocks []textBlock) {
	var rows []tableRow
	for _, l := range lines {
		rows = append(rows, rowOf(l))
	}

	for len(rows) > 0 && !s.Stopped() {
		var header, body string
		length := 1
		if len(rows[0].cells) > 1 {
			length = tableLength(rows[:min(len(rows), 1000)])
			header, body = formatGrid(t.grid(page, rows[:length]))
			s.Spend(len(body)/32, 0) // padding can make a table far larger than its words
		}

		for _, row := range rows[:length] {
			block := textBlock{page: page, size: row.size, bottom: row.bottom, weight: row.length, isTable: body != ""}
			if !block.isTable {
				block.text = joinWords(row.words)
			} else if row.textLine == rows[0].textLine {
				block.header, block.text = header, body
			}
			blocks = append(blocks, block)
		}
		rows = rows[length:]
	}
	return blocks
}

// grid returns the texts of a table. Rows that continue the last table get its columns and its header.
func (t *tableFinder) grid(page int, rows []tableRow) [][]string {
	number := inline.IntegerOr(rows[0].last().text, 0)
	isPageNumber := len(rows) == 1 && len(rows[0].cells) == 2 && number > 0 && number <= page
	first := rows[0]
	if len(first.cells) < t.columns { // not a header, but perhaps the end of a row of several lines
		first = rows[max(0, slices.IndexFunc(rows, func(r tableRow) bool { return r.hasAmount(1) }))]
	}

	if !isPageNumber && t.mayContinue(page, first) {
		if grid := gridOf(slices.Concat(t.sample, rows)); len(grid[0]) == t.columns {
			t.page = page
			return slices.Delete(grid, 1, len(t.sample))
		}
	}

	grid := gridOf(rows)
	if len(grid[0]) > 2 && isHeaderRow(grid[0]) {
		isRunningHead := len(rows) == 1 && len(t.sample) > 1 && page == t.page+1
		if !isRunningHead {
			t.sample = rows[:min(len(rows), 40)]
			t.columns = len(gridOf(t.sample)[0])
			t.page = page
		}
	}
	return grid
}

// mayContinue reports whether a row has an amount, and most of its cells are aligned with the last table's.
func (t *tableFinder) mayContinue(page int, row tableRow) bool {
	if t.sample == nil || page > t.page+1 || row.size != t.sample[len(t.sample)-1].size {
		return false
	}

	aligned := 0
	for _, cell := range row.cells {
		e := cell.extent()
		isAligned := func(other tableCell) bool {
			o := other.extent()
			return near(e.left, o.left, 1) || near(e.right, o.right, 1) || near(e.left+e.right, o.left+o.right, 2)
		}
		if slices.ContainsFunc(t.sample, func(r tableRow) bool { return slices.ContainsFunc(r.cells, isAligned) }) {
			aligned++
		}
	}
	return row.hasAmount(1) && 2*aligned > len(row.cells)
}

func isHeaderRow(row []string) bool { return !slices.ContainsFunc(row, isValue) }

// formatGrid writes a table with aligned columns. It returns nothing for rows that are just as clear
// as plain lines: a single row, or labels with their values.
func formatGrid(grid [][]string) (header, body string) {
	widths := make([]int, len(grid[0]))
	if len(grid) < 2 || len(widths) < 2 {
		return "", ""
	}

	needsBars := len(widths) > 2
	hasLabels := true
	for _, row := range grid {
		for i, cell := range row {
			if width := utf8.RuneCountInString(cell); width <= maxPadding {
				widths[i] = max(widths[i], width)
			}
		}
		if row[0] == "" && isAmount(row[1]) {
			needsBars = true
		}
		isLabel := len(strings.Fields(row[0])) == 1 || strings.HasSuffix(row[0], ":")
		hasLabels = hasLabels && isLabel
	}
	if hasLabels && !needsBars {
		return "", ""
	}

	padded := func(cell string, width int) string {
		return cell + strings.Repeat(" ", max(width-utf8.RuneCountInString(cell), 0))
	}
	var text strings.Builder
	for _, row := range grid {
		if !needsBars {
			text.WriteString(strings.TrimRight(padded(row[0], widths[0])+"   "+row[1], " ") + "\n")
			continue
		}

		for i, cell := range row {
			text.WriteString("| " + padded(strings.ReplaceAll(cell, "|", `\|`), widths[i]) + " ")
		}
		text.WriteString("|\n")
	}

	if needsBars && isHeaderRow(grid[0]) {
		header, body, _ = strings.Cut(text.String(), "\n")
		return header + "\n", body
	}
	return "", text.String()
}
