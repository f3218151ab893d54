package pdf

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"unicode"
)

const (
	maxRowWords  = 200 // in a line that other lines are merged into
	maxDots      = 4   // in a line that is no entry of an index or a table of contents
	maxCellLines = 15
	lookahead    = 60 // lines that decide whether a column of text begins
)

// textLine is a sequence of words on one baseline.
type textLine struct {
	words        []word
	size, bottom float64 // of most of its letters
	length       int     // in Latin letters
	dots         int     // that stand alone
	order        int     // its place on the page
}

func (l *textLine) left() float64 { return l.words[0].left }

func (l *textLine) last() word { return l.words[len(l.words)-1] }

func (l *textLine) isAbove(other *textLine) bool { return l.bottom < other.bottom-l.size/2 }

// continuesWith reports whether the word that is drawn next belongs to the line.
func (l *textLine) continuesWith(w word) bool {
	larger, smaller := max(w.height(), l.size), min(w.height(), l.size)
	if larger > 3*smaller && !near(w.left, l.last().right, smaller) { // such as a watermark
		return false
	}
	return w.left >= l.last().right-2*w.height() && near(w.bottom, l.bottom, 0.6*larger)
}

// linesOf joins words into lines, in the order in which they are drawn.
func linesOf(words []word) (lines []*textLine) {
	var line *textLine
	votes := 0.0 // for the line's size (Boyer-Moore majority vote)
	for i, w := range words {
		if line == nil || !line.continuesWith(w) {
			line = &textLine{order: len(lines)}
			lines = append(lines, line)
			votes = 0
		}

		line.words = words[i-len(line.words) : i+1 : i+1]
		line.length += lengthOf(w.text)
		if w.text == "." {
			line.dots++
		}

		size := math.Round(2*w.height()) / 2
		weight := size * float64(len(w.text))
		switch {
		case size == line.size:
			votes += weight
		case weight <= votes:
			votes -= weight
		default:
			line.size, line.bottom = size, w.bottom
			votes = weight - votes
		}
	}
	return lines
}

func lengthOf(text string) (length int) {
	for _, r := range text {
		if r > unicode.MaxLatin1 && unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul) {
			length += 2
		} else if r != '_' { // a form's blank
			length++
		}
	}
	return length
}

// baselines has the latest line at each height, in whole points.
type baselines map[int]*textLine

// beside returns the earlier line at the height of l, or nil.
func (b baselines) beside(l *textLine) *textLine {
	for _, offset := range []int{0, 1, -1, 2, -2, 3, -3, 4, -4, 5, -5} {
		other := b[int(l.bottom)+offset]
		if other != nil && near(l.bottom, other.bottom, 0.45*l.size) && near(l.size, other.size, min(l.size, other.size)*0.7) {
			return other
		}
	}
	return nil
}

// beginsColumn reports whether lines are a column of text beside the earlier lines: the lines on both
// sides are long, unlike labels and values. More lines need less length, as in an index.
func (b baselines) beginsColumn(lines []*textLine) bool {
	var pairs, short, medium, long int
	for _, l := range lines[:min(len(lines), lookahead)] {
		other := b.beside(l)
		if other == nil {
			continue
		}

		pairs++
		switch length := min(l.length, other.length); {
		case l.dots > maxDots && other.dots > maxDots:
			return true
		case strings.HasSuffix(other.last().text, ":"), isAmount(l.words[0].text) && len(l.words) < 3:
		case length >= 26:
			long++
		case length >= 14:
			medium++
		case length >= 8:
			short++
		}
	}

	switch {
	case long >= 5:
		return true
	case pairs >= 15:
		return 2*(long+medium+short) > pairs
	case pairs >= 3:
		return 2*(long+medium) > pairs
	}
	return long > 0
}

// isBelowCell reports whether a line begins where a cell of a recent row of a table begins.
func isBelowCell(l *textLine, earlier []*textLine) bool {
	isAligned := func(cell tableCell) bool { return near(cell[0].left, l.left(), 0.3) }
	return slices.ContainsFunc(earlier[max(0, len(earlier)-maxCellLines):], func(other *textLine) bool {
		if len(other.words) > maxRowWords || !other.isAbove(l) {
			return false
		}

		cells := rowOf(other).cells
		return len(cells) > 2 && slices.ContainsFunc(cells[1:], isAligned)
	})
}

// absorb adds the words of another line, unless they cover the line's words.
func (l *textLine) absorb(other *textLine) bool {
	if len(l.words)+len(other.words) > maxRowWords {
		return false
	}

	for _, a := range l.words {
		isBlank := strings.Contains(a.text, "__") || strings.Contains(a.text, "...")
		covers := func(b word) bool { return min(a.right, b.right)-max(a.left, b.left) > 1 }
		if !isBlank && slices.ContainsFunc(other.words, covers) {
			return false
		}
	}

	l.words = append(l.words, other.words...)
	slices.SortStableFunc(l.words, func(a, b word) int { return cmp.Compare(a.left, b.left) })
	return true
}

// joinRows merges the lines that form a row but are drawn apart: a form's labels and values, or a
// table's cells after a cell of several lines. Columns of text stay in the order in which they are drawn.
func joinRows(lines []*textLine) (rows []*textLine) {
	earlier := make(baselines)
	for i, l := range lines {
		if i > 0 && l.isAbove(lines[i-1]) && earlier.beginsColumn(lines[i:]) && !isBelowCell(l, rows) {
			earlier = make(baselines)
		}

		if row := earlier.beside(l); row != nil && row.absorb(l) {
			l.order = row.order
			continue
		}

		// The further lines of a value follow its row.
		if i > 0 && lines[i-1].isAbove(l) && l.bottom-lines[i-1].bottom < 1.6*l.size && near(l.left(), lines[i-1].left(), 1) {
			if lines[i-1].order < i-1 && l.isAbove(lines[lines[i-1].order+1]) {
				l.order = lines[i-1].order
			}
		}
		earlier[int(l.bottom)] = l
		rows = append(rows, l)
	}

	slices.SortStableFunc(rows, func(a, b *textLine) int { return a.order - b.order })
	return rows
}
