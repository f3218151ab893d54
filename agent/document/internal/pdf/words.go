package pdf

import (
	"html"
	"math"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/nexixai/agentos/agent/document/internal/inline"
)

// word is a word and its box, in points from the top left corner of the page.
type word struct {
	text                     string
	left, top, right, bottom float64
}

func (w word) width() float64 { return w.right - w.left }

func (w word) height() float64 { return w.bottom - w.top }

// baseline estimates where the letters stand; the box includes the font's descent.
func (w word) baseline() float64 { return w.bottom - 0.22*w.height() }

// turned returns the word after a quarter turn of the page, counterclockwise.
func (w word) turned() word { return word{w.text, w.top, -w.right, w.bottom, -w.left} }

func near(a, b, tolerance float64) bool { return math.Abs(a-b) <= tolerance }

// parseWords reads a page of pdftotext's output, which isn't always well-formed XML.
func parseWords(page string) (words []word) {
	for line := range strings.Lines(page) {
		fields := strings.SplitN(strings.TrimSpace(line), `"`, 9)
		if len(fields) < 9 || fields[0] != "<word xMin=" {
			continue
		}

		var box [4]float64
		for i := range box {
			if value, _ := strconv.ParseFloat(fields[2*i+1], 64); math.Abs(value) < 1e9 { // false for NaN
				box[i] = value
			}
		}

		text := html.UnescapeString(strings.TrimSuffix(strings.TrimPrefix(fields[8], ">"), "</word>"))
		if strings.TrimSpace(text) != "" {
			words = append(words, word{text, box[0], box[1], box[2], box[3]})
		}
	}
	return words
}

// sideBySide reports whether two words are in a horizontal line. Boxes of the same size prove nothing,
// since they may be a column of numbers.
func sideBySide(a, b word) bool {
	return near(a.top, b.top, 0.02) && near(a.bottom, b.bottom, 0.02) && !near(a.width(), b.width(), 0.05)
}

// upright turns a page so that most of its text runs from left to right. pdftotext doesn't report a
// word's direction, but the next word of its line shows it.
func upright(words []word) []word {
	var votes [4]int
	for i := 1; i < len(words); i++ {
		a, b := words[i-1], words[i]
		for turns := range votes {
			if sideBySide(a, b) && b.left >= a.right {
				votes[turns]++
				if b.left-a.right < a.height()/2 { // cells can be drawn in any order, unlike words
					votes[turns] += 10
				}
			}
			a, b = a.turned(), b.turned()
		}
	}

	best := 0
	for turns, count := range votes {
		if count > votes[best] {
			best = turns
		}
	}
	for range best {
		for i, w := range words {
			words[i] = w.turned()
		}
	}
	return joinVertical(words)
}

// joinVertical makes one word of each vertical line, such as a rotated column header. Its box is a
// square at the line's lower end, so that its length isn't taken for the size of its type.
func joinVertical(words []word) []word {
	joined := words[:0]
	for start, end := 0, 0; start < len(words); start = end {
		w := words[start]
		end = start + 1
		for end < len(words) && sideBySide(words[end-1].turned(), words[end].turned()) {
			end++
		}

		isNarrow := utf8.RuneCountInString(w.text) > 3 && w.height() > 1.5*w.width()
		if end > start+1 || isNarrow {
			var texts []string
			for _, part := range words[start:end] {
				texts = append(texts, part.text)
				w.bottom = max(w.bottom, part.bottom)
			}
			w.text = strings.Join(texts, " ")
			w.top = w.bottom - w.width()
		}
		joined = append(joined, w)
	}
	return joined
}

// scriptOf returns the mark of a word beside the word base. Fonts of one size differ in their boxes,
// so a small shift counts only together with smaller type.
func scriptOf(w, base word) inline.Marks {
	size := base.height()
	rise := (w.baseline() - base.baseline()) / -size
	gap := max(w.left-base.right, base.left-w.right) / size
	scale := w.height() / size
	isShort := utf8.RuneCountInString(w.text) <= 3

	switch {
	case scale < 0.4, scale > 1.05, gap > 0.7: // such as beside a drop cap
	case strings.ContainsFunc(w.text, isUnknownGlyph):
	case rise > 0.17 && scale < 0.9, rise > 0.25 && gap < 0.1:
		return inline.Raised
	case gap > 0.1:
	case rise < -0.06 && scale < 0.8 && isShort, rise < -0.035 && scale < 0.7, rise < -0.12 && scale < 0.85, rise < -0.2:
		return inline.Lowered
	}
	return ""
}

// joinWords returns the text of adjacent words, with the marks of raised and lowered words.
func joinWords(words []word) string {
	var text inline.Text
	var base word // the last word on the baseline
	var lastMark inline.Marks
	for i, w := range words {
		var mark inline.Marks
		switch {
		case base.text != "":
			base.right = words[i-1].right
			mark = scriptOf(w, base)
		case i+1 < len(words) && w.height() < 0.9*words[i+1].height() && scriptOf(w, words[i+1]) == inline.Raised:
			mark = inline.Raised // a footnote's number
		}

		if i > 0 {
			previous := words[i-1]
			gap := (w.left - previous.right) / w.height()
			betweenDigits := unicode.IsDigit(inline.LastRune(previous.text)) && unicode.IsDigit(inline.FirstRune(w.text))
			switch {
			case mark != "" && mark != lastMark && gap < 0.2:
			case betweenDigits && gap > cellGap: // a single space also groups thousands
				text.Add("  ", "")
			case !near(gap, 0, 0.05) && mark == lastMark:
				text.Add(" ", mark)
			case !near(gap, 0, 0.05):
				text.Add(" ", "")
			case betweenDigits && !near(w.height()/previous.height(), 1, 0.2): // such as cents in small type
				text.Separate()
			}
		}

		text.Add(w.text, mark)
		lastMark = mark
		if mark == "" && strings.ContainsFunc(w.text, inline.IsAlphanumeric) {
			base = w
		}
	}
	return text.Take()
}
