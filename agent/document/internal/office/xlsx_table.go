package office

import (
	"maps"
	"regexp"
	"slices"
)

// maxTitleRows is the number of rows in which a table's header is looked for.
const maxTitleRows = 10

var (
	amountCell = regexp.MustCompile(`^(?:[A-Z]{3} )?[^\pL\d]*\d`)
	yearCell   = regexp.MustCompile(`^(?:19|20)\d\d$`)
)

// sheetGrid has the visible rows and columns of a sheet that contain a value, so that a distant cell
// costs no more than a near cell.
type sheetGrid struct {
	rows, columns []int // their numbers in the sheet, in ascending order
	texts         [][]string
	spans         map[int][]columnSpan // by the index of the last row that they cover
}

// columnSpan is a range of indexes of the columns that a merged cell covers.
type columnSpan struct{ start, end int }

// writeTables writes the sheet's section, unless the sheet is empty.
func (w *worksheet) writeTables() {
	g := w.grid()
	if g == nil {
		return
	}

	w.s.Heading(1, w.name)
	start := 0
	for end := 1; end <= len(g.rows) && !w.s.Stopped(); end++ {
		if end < len(g.rows) && !w.beginsTable(g, start, end) {
			continue
		}

		headerRows := w.spreadHeaders(g, start, end)
		if !w.s.Stopped() {
			w.s.Rows(g.texts[start:end], headerRows)
		}
		start = end
	}
}

// grid returns nil if the sheet has no visible value, or exceeds a limit.
func (w *worksheet) grid() *sheetGrid {
	g := &sheetGrid{spans: make(map[int][]columnSpan)}
	columns := make(map[int]bool)
	anyHidden := false
	for _, c := range w.cells {
		if w.hiddenRows[c.row] || w.hiddenColumns[c.column] {
			anyHidden = true
		} else if c.text != "" {
			g.rows = append(g.rows, c.row)
			columns[c.column] = true
		}
	}
	if anyHidden {
		w.s.Omit("hidden or filtered rows and columns are left out of these sheets: %s", w.name)
	}

	slices.Sort(g.rows)
	g.rows = slices.Compact(g.rows)
	g.columns = slices.Sorted(maps.Keys(columns))

	// An empty cell costs a fraction of an element's memory.
	size := len(g.rows) * len(g.columns)
	if size == 0 || !w.s.Spend(max(0, size-len(w.cells))/4, 0) {
		return nil
	}
	g.texts = slices.Collect(slices.Chunk(make([]string, size), len(g.columns)))

	mergedTexts := make(map[cellPosition]string) // a merged cell is displayed even if its first row is hidden
	for _, r := range w.merged {
		mergedTexts[r.first] = ""
	}
	for _, c := range w.cells {
		row, hasRow := slices.BinarySearch(g.rows, c.row)
		column, hasColumn := slices.BinarySearch(g.columns, c.column)
		if hasRow && hasColumn {
			g.texts[row][column] = c.text
		}
		if _, isMerged := mergedTexts[c.cellPosition]; isMerged {
			mergedTexts[c.cellPosition] = c.text
		}
	}

	for _, r := range w.merged {
		w.merge(g, r, mergedTexts[r.first])
	}
	return g
}

// merge repeats the text of a merged cell in each of its rows, and removes the values that it covers.
func (w *worksheet) merge(g *sheetGrid, r cellRange, text string) {
	top, _ := slices.BinarySearch(g.rows, r.first.row)
	bottom, _ := slices.BinarySearch(g.rows, r.last.row+1)
	left, _ := slices.BinarySearch(g.columns, r.first.column)
	right, _ := slices.BinarySearch(g.columns, r.last.column+1)
	if top >= bottom || left >= right {
		return
	}

	for row := top; row < bottom && w.s.Spend(1+(right-left)/8, len(text)); row++ {
		clear(g.texts[row][left:right])
		g.texts[row][left] = text
	}
	if right-left > 1 {
		g.spans[bottom-1] = append(g.spans[bottom-1], columnSpan{left, right})
	}
}

func countValues(row []string) (count int) {
	for _, text := range row {
		if text != "" {
			count++
		}
	}
	return count
}

// beginsTable reports whether a row ends the table that began at start, whose header must then not be
// repeated any further. A new table follows an empty row, and has labels above its first amounts.
func (w *worksheet) beginsTable(g *sheetGrid, start, row int) bool {
	above := g.rows[row] - 1
	followsGap := above > g.rows[row-1] && !w.hiddenRows[above]
	if !followsGap {
		return false
	}

	hasColumns := func(texts []string) bool { return countValues(texts) > 1 }
	if row-start < maxTitleRows && !slices.ContainsFunc(g.texts[start:row], hasColumns) { // only titles so far
		return false
	}

	isAmount := func(text string) bool { return amountCell.MatchString(text) && !yearCell.MatchString(text) }
	next := g.texts[row:min(row+maxTitleRows, len(g.texts))]
	body := slices.IndexFunc(next, func(texts []string) bool { return hasColumns(texts) && slices.ContainsFunc(texts, isAmount) })
	if body < 1 {
		return false
	}

	for column, text := range next[body] {
		if column > 0 && isAmount(text) && next[body-1][column] == "" {
			return false
		}
	}
	return hasColumns(next[body-1])
}

// spreadHeaders repeats each merged header above its subheaders. It returns the number of the table's
// rows up to the last subheader.
func (w *worksheet) spreadHeaders(g *sheetGrid, start, end int) (headerRows int) {
	top := g.texts[start:min(end, start+maxTitleRows)]
	widest := 0
	for _, row := range top {
		widest = max(widest, countValues(row))
	}

	for i, row := range top[:len(top)-1] {
		values := countValues(row)
		for _, span := range g.spans[start+i] {
			text := row[span.start]
			isTitle := values == 1 && span.start == 0
			if isTitle || countValues(top[i+1][span.start:span.end]) < 2 {
				continue
			}

			for column := span.start + 1; column < span.end && w.s.Spend(0, len(text)); column++ {
				row[column] = text
			}
			headerRows = i + 2
		}

		if 2*values > widest && headerRows <= i+1 { // the body follows
			break
		}
	}
	return headerRows
}
