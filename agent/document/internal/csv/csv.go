package csv

import (
	"encoding/csv"
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/document/internal/passage"
)

// numberColumn matches a single column of numbers with commas, below its header.
var numberColumn = regexp.MustCompile(`^[^,\n]+(?:\n+[-+\p{Sc} ]*\d[\d.]*(?:,\d+|(?:,\d{3})+(?:\.\d+)?)?[\p{Sc}% ]*)+[\n,]*$`)

// Read writes a table with the separator that Excel's "sep=" line names, or that fits best.
func Read(s *passage.Splitter, text string) {
	reader := rowReader{rest: text}
	first, rest, _ := strings.Cut(text, "\n")
	if len(first) == 5 && strings.EqualFold(first[:4], "sep=") && first[4] != '"' {
		reader = rowReader{rest: rest, separator: first[4:]}
	} else {
		reader.separator = guessSeparator(text[:min(len(text), 64<<10)])
	}

	// A cell costs about a tenth of an element's memory.
	s.Spend(strings.Count(text, reader.separator)/8+strings.Count(text, "\n")/2, 0)

	var rows [][]string
	for reader.rest != "" && !s.Stopped() {
		rows = append(rows, reader.row())
	}
	if reader.unpaired != "" {
		s.Warn("a quotation mark isn't closed, and is stored as text: %.40q", reader.unpaired)
	}

	checkWidths(s, rows)
	s.Rows(rows, 0)
}

func guessSeparator(sample string) string {
	separator := "\t"
	if numberColumn.MatchString(sample) {
		return separator
	}

	best := 0
	for _, candidate := range []string{"\t", ";", ",", "|"} { // a tie goes to the first, because of decimal commas
		rowsOfWidth := make(map[int]int)
		for reader := (rowReader{rest: sample, separator: candidate}); reader.rest != ""; {
			width := len(reader.row())
			if reader.unpaired != "" { // probably another separator's quoted cell
				reader.unpaired = ""
				continue
			}

			rowsOfWidth[width]++
			if width > 1 && rowsOfWidth[width] > best {
				separator, best = candidate, rowsOfWidth[width]
			}
		}
	}
	return separator
}

// checkWidths warns of the first row with more values than the header, such as from an unquoted "1,200".
func checkWidths(s *passage.Splitter, rows [][]string) {
	widest := 0
	for _, row := range rows[:min(len(rows), 10)] {
		widest = max(widest, len(row))
	}

	header := slices.IndexFunc(rows, func(row []string) bool { return 2*len(row) > widest })
	for i := header + 1; i < len(rows); i++ {
		surplus := rows[i][min(len(rows[i]), len(rows[header])):]
		if strings.TrimSpace(strings.Join(surplus, "")) != "" {
			s.Warn("row %d has more cells than the header, so its values may be in the wrong columns", i+1)
			return
		}
	}
}

// rowReader reads rows so that a malformed quote affects only its line. Package encoding/csv either
// refuses such a line, or continues its cell through the following lines.
type rowReader struct {
	rest, separator string
	width           int    // of the last row
	unpaired        string // the first line with a cell whose quote isn't closed
}

func (r *rowReader) row() []string {
	row, rest, wellFormed := r.cells(r.rest, true)
	if !wellFormed || r.joinsRows(r.rest[:len(r.rest)-len(rest)]) {
		var line string
		line, rest, _ = strings.Cut(r.rest, "\n")
		row = r.malformedRow(line)
	}

	r.rest = rest
	r.width = len(row)
	return row
}

// joinsRows reports whether quotes enclose whole rows of tab-separated text, as ditto and inch marks do.
func (r *rowReader) joinsRows(record string) bool {
	lines := 0
	for line := range strings.Lines(record) {
		if r.separator != "\t" || r.width < 2 || strings.Count(line, "\t") != r.width-1 {
			return false
		}
		lines++
	}
	return lines > 1
}

func (r *rowReader) malformedRow(line string) []string {
	row, _, _ := r.cells(line, false)
	if len(row) > r.width { // a quoted cell may contain both separators and unescaped quotes
		lazy := csv.NewReader(strings.NewReader(line))
		lazy.Comma = rune(r.separator[0])
		lazy.LazyQuotes = true
		if fewer, err := lazy.Read(); err == nil && len(fewer) == r.width && r.width > 1 {
			return fewer
		}
	}

	isUnpaired := func(cell string) bool { return strings.HasPrefix(cell, `"`) && strings.Count(cell, `"`)%2 == 1 }
	if r.unpaired == "" && slices.ContainsFunc(row, isUnpaired) {
		r.unpaired = line
	}
	return row
}

// cells reads the first row of a text. A malformed quote fails a strict reading, and is otherwise text.
func (r *rowReader) cells(text string, strict bool) (row []string, rest string, ok bool) {
	ends := r.separator + "\n"
	for {
		text = strings.TrimLeft(text, " ")
		cell, after, isQuoted := cutQuoted(text, ends)
		if !isQuoted {
			if strict && strings.HasPrefix(text, `"`) {
				return nil, "", false
			}

			cell, after = text, ""
			if end := strings.IndexAny(text, ends); end >= 0 {
				cell, after = text[:end], text[end:]
			}
		}

		row = append(row, cell)
		if !strings.HasPrefix(after, r.separator) {
			return row, strings.TrimPrefix(after, "\n"), true
		}
		text = after[1:]
	}
}

// cutQuoted returns the quoted cell at the start of a text, if one of the characters in ends follows it.
func cutQuoted(text, ends string) (cell, after string, ok bool) {
	after = text
	for strings.HasPrefix(after, `"`) {
		_, after, ok = strings.Cut(after[1:], `"`)
	}
	if !ok {
		return "", "", false
	}

	cell = strings.ReplaceAll(text[1:len(text)-len(after)-1], `""`, `"`)
	if ends[0] != ' ' {
		after = strings.TrimLeft(after, " ")
	}
	return cell, after, after == "" || strings.Contains(ends, after[:1])
}

// IsTabSeparated reports whether a text begins with three lines that have the same number of tabs.
func IsTabSeparated(text string) bool {
	lines := strings.SplitN(text, "\n", 4)
	tabs := strings.Count(lines[0], "\t")
	return len(lines) >= 3 && tabs > 0 && text[0] != '\t' &&
		strings.Count(lines[1], "\t") == tabs && strings.Count(lines[2], "\t") == tabs
}
