package document

import (
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// marks are the kinds of formatting that change what a text means, one byte each, the outermost first.
type marks string

const (
	raised  marks = "^"
	lowered marks = "_"
	struck  marks = "~"
)

const (
	maxMarks  = 8 // nested marks; each copies its text once
	strikeOut = "~~"
	tickedBox = "[x]"
	emptyBox  = "[ ]"
)

var (
	tagMarks = map[string]marks{"sup": raised, "sub": lowered, "del": struck, "s": struck, "strike": struck}
	// singleTerm matches what needs no parentheses as an exponent or in a fraction.
	singleTerm    = regexp.MustCompile(`^(?:[-+−]?(?:\pN+(?:\.\pN+)?|\pL+)|\[[^][]*\]|\([^()]*\)|.)$`)
	mixedFraction = regexp.MustCompile(`(\d) ?\^(\d+)[/⁄]_(\d+)`)
	ordinalSuffix = regexp.MustCompile(`^(?:st|nd|rd|th|er|re|ère|ème)$`)
)

// with returns the marks of a text that has inner marks within m.
func (m marks) with(inner marks) marks {
	if strings.Contains(string(m), string(struck)) {
		inner = marks(strings.ReplaceAll(string(inner), string(struck), ""))
	}

	m += inner
	return m[:min(len(m), maxMarks)]
}

func checkbox(ticked bool) string {
	if ticked {
		return tickedBox
	}
	return emptyBox
}

func isAlphanumeric(r rune) bool { return unicode.IsLetter(r) || unicode.IsNumber(r) }

func firstRune(text string) rune {
	r, _ := utf8.DecodeRuneInString(text)
	return r
}

func lastRune(text string) rune {
	r, _ := utf8.DecodeLastRuneInString(text)
	return r
}

// markedText joins pieces of text, and spells out their marks in the notation that all formats share.
// Adjacent pieces share a mark, because editors divide a text anywhere, even within a number.
type markedText struct {
	text      []byte
	open      marks
	starts    [maxMarks]int // where each open mark begins in text
	separated bool
}

func (t *markedText) add(piece string, m marks) {
	if piece == "" {
		return
	}

	next := firstRune(piece)
	for !strings.HasPrefix(string(m), string(t.open)) {
		t.closeMark(next)
	}

	last, _ := utf8.DecodeLastRune(t.text)
	if t.separated && m == t.open && isAlphanumeric(last) && isAlphanumeric(next) {
		t.text = append(t.text, ' ')
	}
	t.separated = false

	for i := len(t.open); i < len(m); i++ {
		t.starts[i] = len(t.text)
	}
	t.open = m
	t.text = append(t.text, piece...)
}

// separate keeps the next piece from continuing a word or a number.
func (t *markedText) separate() { t.separated = true }

// take returns the text, and empties t.
func (t *markedText) take() string {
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
func (t *markedText) closeMark(next rune) {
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
	isOrdinal := mark == raised && unicode.IsDigit(previous) && ordinalSuffix.MatchString(content)
	isIndex := mark == lowered && unicode.IsLetter(previous) && strings.Trim(content, "0123456789") == ""
	switch {
	case mark == struck:
		content = strikeOut + content + strikeOut
	case isOrdinal, isIndex && !unicode.IsDigit(next), strings.Trim(content, "®™©*†‡°′,.") == "":
	case singleTerm.MatchString(content):
		content = string(mark) + content
		t.separate()
	default:
		content = string(mark) + "(" + content + ")"
	}
	t.text = append(t.text, content+after...)
}
