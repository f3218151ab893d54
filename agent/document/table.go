package document

import (
	"encoding/csv"
	"slices"
	"strings"
)

// csv writes a table with the separator that Excel's "sep=" line names, or that fits best.
func (s *splitter) csv(text string) {
	separator, best := '\t', 0
	if first, rest, _ := strings.Cut(text, "\n"); len(first) == 5 && strings.EqualFold(first[:4], "sep=") &&
		first[4] != '"' {
		separator, text = rune(first[4]), rest
	} else {
		for _, candidate := range "\t;,|" { // a tie goes to the first, because of decimal commas
			reader, rowsOfWidth := csvReader(text[:min(len(text), 64<<10)], candidate), make(map[int]int)
			for row, err := reader.Read(); err == nil; row, err = reader.Read() {
				if rowsOfWidth[len(row)]++; len(row) > 1 && rowsOfWidth[len(row)] > best {
					separator, best = candidate, rowsOfWidth[len(row)]
				}
			}
		}
	}
	var rows [][]string
	// A cell costs about a tenth of an element's memory.
	if s.spend(strings.Count(text, string(separator))/8+strings.Count(text, "\n")/2, 0) {
		rows, s.err = csvReader(text, separator).ReadAll()
	}
	s.rows(rows, 0)
}

func csvReader(text string, separator rune) *csv.Reader {
	r := csv.NewReader(strings.NewReader(text))
	r.Comma, r.FieldsPerRecord, r.LazyQuotes, r.TrimLeadingSpace = separator, -1, true, separator != '\t'
	return r
}

// isTabSeparated reports whether a text begins with three lines that have the same number of tabs.
func isTabSeparated(text string) bool {
	lines := strings.SplitN(text, "\n", 4)
	tabs := strings.Count(lines[0], "\t")
	return len(lines) >= 3 && tabs > 0 && text[0] != '\t' &&
		strings.Count(lines[1], "\t") == tabs && strings.Count(lines[2], "\t") == tabs
}

// rows writes a table. Its header has at least headerRows rows, and extends over titles to the
// first row that fills most columns.
func (s *splitter) rows(rows [][]string, headerRows int) {
	var lines []string
	var filled []int
	for _, row := range rows {
		count, width := 0, 0
		for i, cell := range row {
			if row[i] = strings.ReplaceAll(oneLine(withoutDataURLs(cell)), "|", `\|`); row[i] != "" {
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
	s.table(strings.Join(lines[:n], ""), strings.Join(lines[n:], "")+"\n")
}
