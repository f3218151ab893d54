package passage

import (
	"slices"
	"strings"
	"unicode"

	"github.com/nexixai/agentos/agent/document/internal/inline"
)

// cellLine joins the lines of a cell. A semicolon separates numbers, since a space also groups thousands.
func cellLine(cell string) string {
	if !strings.Contains(cell, "\n") {
		return inline.OneLine(cell)
	}

	var joined strings.Builder
	for line := range strings.Lines(cell) {
		line = strings.TrimSpace(line)
		if unicode.IsDigit(inline.LastRune(joined.String())) && unicode.IsDigit(inline.FirstRune(line)) {
			joined.WriteString(";")
		}
		if line != "" {
			joined.WriteString(" " + line)
		}
	}
	return inline.OneLine(joined.String())
}

// Rows writes a table. Its header has at least headerRows rows, and extends over titles to the
// first row that fills most columns.
func (s *Splitter) Rows(rows [][]string, headerRows int) {
	var lines []string
	var filled []int
	for _, row := range rows {
		count, width := 0, 0
		for i, cell := range row {
			if row[i] = strings.ReplaceAll(cellLine(inline.WithoutDataURLs(cell)), "|", `\|`); row[i] != "" {
				count, width = count+1, i+1
			}
		}
		if count > 0 {
			lines, filled = append(lines, "| "+strings.Join(row[:width], " | ")+" |\n"), append(filled, count)
		}
	}
	if len(lines) == 0 {
		return
	}
	widest := slices.Max(filled[:min(len(filled), 10)])
	n := min(len(lines), max(headerRows, 1+slices.IndexFunc(filled, func(count int) bool { return 2*count > widest })))
	s.Table(strings.Join(lines[:n], ""), strings.Join(lines[n:], "")+"\n")
}
