package tree

import (
	"strconv"
	"strings"

	"golang.org/x/net/html"

	"github.com/nexixai/agentos/agent/document/internal/inline"
	"github.com/nexixai/agentos/agent/document/internal/passage"
)

const (
	maxSpan       = 1 << 16
	maxHeaderRows = 4 // unless the table declares more
)

// span returns the number of rows or columns that a cell covers.
func span(cell *html.Node, key string) int {
	value, err := strconv.Atoi(strings.TrimSpace(Attribute(cell, key)))
	if err == nil && value == 0 && key == "rowspan" { // all remaining rows
		return maxSpan
	}
	return min(max(value, 1), maxSpan)
}

// isLayout reports whether a table arranges a page: a heading or a table precedes any header cell.
func isLayout(table *html.Node) bool {
	for n := range table.Descendants() {
		if isHeading(n) || Is(n, "table", "th", "thead") {
			return !Is(n, "th", "thead") && !isGrid(table)
		}
	}
	return false
}

// isGrid reports whether a table has several rows of several cells, and only short texts. Its
// headings are then the labels of rows or columns.
func isGrid(table *html.Node) bool {
	var wideRows, cells, size int
	for n := range table.Descendants() {
		switch {
		case Is(n, "tr"):
			cells = 0
		case Is(n, "td", "th"):
			size = 0
			cells++
			if cells == 2 {
				wideRows++
			}
		case n.Type == html.TextNode:
			size += len(strings.TrimSpace(n.Data))
		}

		if size > passage.MaxTitle || Is(n, "table") {
			return false
		}
	}
	return wideRows > 1
}

// gridCell is a position in a table.
type gridCell struct {
	text               string
	rowsBelow          int  // that the cell also covers
	mergedUp, mergedIn bool // it continues the cell above it, or the cell to its left
}

// writeTable writes a table. A cell that spans rows is repeated in each of them, and a header that
// spans columns is repeated above each of its subheaders.
func writeTable(s *passage.Splitter, table *html.Node, outer inline.Marks) {
	var grid [][]gridCell
	headerRows := 0
	for _, group := range rowGroups(table) {
		if Is(group, "caption") {
			s.Write(inline.OneLine(TextOf(group, outer)) + "\n")
		}

		var above []gridCell
		for tr := range group.ChildNodes() {
			if !Is(tr, "tr") || IsInvisible(tr) || IsInvisible(group) {
				continue
			}

			row := gridRow(s, tr, above, outer.With(MarksOf(group)).With(MarksOf(tr)))
			isImplied := len(grid) < maxHeaderRows && isSubheader(tr, row, above)
			followsHeader := len(grid) <= max(headerRows, 1)
			isHeader := Is(group, "thead") || isImplied

			grid = append(grid, row)
			above = row
			if isHeader && followsHeader {
				headerRows = len(grid)
			}
		}
	}

	rows := make([][]string, len(grid))
	for i, row := range grid {
		for j, cell := range row {
			if cell.mergedIn && i < headerRows-1 && s.Spend(0, len(rows[i][j-1])) {
				cell.text = rows[i][j-1]
			}
			rows[i] = append(rows[i], cell.text)
		}
	}
	s.Rows(rows, headerRows)
}

// rowGroups returns the children of a table as they are displayed: HTML 4 has the footer before the body.
func rowGroups(table *html.Node) []*html.Node {
	var groups, footers []*html.Node
	for group := range table.ChildNodes() {
		if Is(group, "tfoot") {
			footers = append(footers, group)
		} else {
			groups = append(groups, group)
		}
	}
	return append(groups, footers...)
}

// isSubheader reports whether a row divides a cell of the row above, and has no label of its own.
func isSubheader(tr *html.Node, row, above []gridCell) bool {
	for i := range min(len(row), len(above)) {
		if above[i].mergedIn && !row[i].mergedIn {
			return row[0].mergedUp || hasOnlyHeaders(tr)
		}
	}
	return false
}

func hasOnlyHeaders(tr *html.Node) bool {
	for cell := range tr.ChildNodes() {
		if Is(cell, "td") && strings.TrimSpace(TextOf(cell, "")) != "" {
			return false
		}
	}
	return true
}

// gridRow places the cells of a row between the cells that reach down from the row above.
func gridRow(s *passage.Splitter, tr *html.Node, above []gridCell, outer inline.Marks) (row []gridCell) {
	// fill takes the columns before end, and the covered columns that follow, from the row above.
	fill := func(end int) {
		for len(row) < len(above) {
			cell := above[len(row)]
			if cell.rowsBelow > 0 {
				cell.rowsBelow--
				cell.mergedUp = true
			} else if len(row) < end {
				cell = gridCell{}
			} else {
				return
			}

			if !s.Spend(1, len(cell.text)) {
				return
			}
			row = append(row, cell)
		}
	}

	for n := range tr.ChildNodes() {
		if !Is(n, "td", "th") || IsInvisible(n) {
			continue
		}
		fill(0)

		cell := gridCell{text: TextOf(n, outer), rowsBelow: span(n, "rowspan") - 1}
		if HasAttribute(n, MergedUpKey) && len(row) < len(above) {
			cell.text = above[len(row)].text
			cell.mergedUp = true
		}
		for i := span(n, "colspan"); i > 0 && s.Spend(1, len(cell.text)); i-- {
			row = append(row, cell)
			cell.text = ""
			cell.mergedIn = true
		}
	}

	end := len(above)
	for end > 0 && above[end-1].rowsBelow == 0 {
		end--
	}
	fill(end)
	return row
}
