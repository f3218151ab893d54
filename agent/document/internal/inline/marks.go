package inline

import (
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Marks are the kinds of formatting that change what a text means, one byte each, the outermost first.
type Marks string

// These marks stand for superscript, subscript and strikethrough.
const (
	Raised  Marks = "^"
	Lowered Marks = "_"
	Struck  Marks = "~"
)

// MaxMarks limits nested marks, because each mark copies its text once.
const MaxMarks = 8

// StrikeOut encloses struck text.
const StrikeOut = "~~"

// These texts stand for the states of a check box.
const (
	TickedBox = "[x]"
	EmptyBox  = "[ ]"
)

var (
	singleTerm    = regexp.MustCompile(`^(?:[-+−]?(?:\pN+(?:\.\pN+)?|\pL+)|\[[^][]*\]|\([^()]*\)|.)$`)
	mixedFraction = regexp.MustCompile(`(\d) ?\^(\d+)[/⁄]_(\d+)`)
	ordinalSuffix = regexp.MustCompile(`^(?:st|nd|rd|th|er|re|ère|ème)$`)
)

// With returns the marks of a text that has inner marks within m.
func (m Marks) With(inner Marks) Marks {
	if strings.Contains(string(m), string(Struck)) {
		inner = Marks(strings.ReplaceAll(string(inner), string(Struck), ""))
	}

	m += inner
	return m[:min(len(m), MaxMarks)]
}

// Checkbox returns the text of a check box.
func Checkbox(ticked bool) string {
	if ticked {
		return TickedBox
	}
	return EmptyBox
}

// IsSingleTerm reports whether a text needs no parentheses as an exponent or in a fraction.
func IsSingleTerm(text string) bool { return singleTerm.MatchString(text) }

// Text joins pieces of text, and spells out their marks in the notation that all formats share.
// Adjacent pieces share a mark, because editors divide a text anywhere, even within a number.
type Text struct {
	text      []byte
	open      Marks
	starts    [MaxMarks]int // where each open mark begins in text
	separated bool
}

// Add appends a piece of text that has the marks m.
func (t *Text) Add(piece string, m Marks) {
	if piece == "" {
		return
	}

	next := FirstRune(piece)
	for !strings.HasPrefix(string(m), string(t.open)) {
		t.closeMark(next)
	}

	last, _ := utf8.DecodeLastRune(t.text)
	if t.separated && m == t.open && IsAlphanumeric(last) && IsAlphanumeric(next) {
		t.text = append(t.text, ' ')
	}
	t.separated = false

	for i := len(t.open); i < len(m); i++ {
		t.starts[i] = len(t.text)
	}
	t.open = m
	t.text = append(t.text, piece...)
}

// Separate keeps the next piece from continuing a word or a number.
func (t *Text) Separate() { t.separated = true }

// IsEmpty reports whether t has no text.
func (t *Text) IsEmpty() bool { return len(t.text) == 0 }

// Take returns the text, and empties t.
func (t *Text) Take() string {
	for t.open != "" {
		t.closeMark(' ')
	}

	text := string(t.text)
	if strings.Contains(text, "/_") || strings.Contains(text, "⁄_") {
		text = mixedFraction.ReplaceAllString(text, "$1 $2/$3")
	}

	t.text = t.text[:0]
	return text
}

// closeMark spells out the innermost open mark. next is the character that follows its text.
func (t *Text) closeMark(next rune) {
	depth := len(t.open) - 1
	mark := t.open[depth:]
	t.open = t.open[:depth]

	padded := string(t.text[t.starts[depth]:])
	content := strings.TrimSpace(padded)
	if content == "" {
		return
	}

	before, after, _ := strings.Cut(padded, content)
	t.text = append(t.text[:t.starts[depth]], before...)
	previous, _ := utf8.DecodeLastRune(t.text)

	// People search for "1st" and "CO2", which mean the same without a mark.
	isOrdinal := mark == Raised && unicode.IsDigit(previous) && ordinalSuffix.MatchString(content)
	isIndex := mark == Lowered && unicode.IsLetter(previous) && strings.Trim(content, "0123456789") == ""
	switch {
	case mark == Struck:
		content = StrikeOut + content + StrikeOut
	case isOrdinal, isIndex && !unicode.IsDigit(next), strings.Trim(content, "®™©*†‡°′,.") == "":
	case IsSingleTerm(content):
		content = string(mark) + content
		t.Separate()
	default:
		content = string(mark) + "(" + content + ")"
	}
	t.text = append(t.text, content+after...)
}
