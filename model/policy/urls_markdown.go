package policy

import "strings"

// markdownURLs follows the destinations in ![text](destination) and in [label]: destination. The image
// that uses a definition may come after it, so every definition counts.
type markdownURLs struct {
	image     bool // the paragraph has "![", so that any "](" may end the text of an image
	anyImage  bool // so has the text
	lineEmpty bool // the line has only white space so far
	inMargin  bool // the line has only that and the marks of quotations
	lineWords bool // the line has letters outside of brackets, so that no definition begins in it
	brackets  bool // after "["
	label     bool // that bracket may begin a definition

	depth      int  // of the parentheses of an inline destination
	awaited    bool // a destination begins with the next word
	angled     bool // in a destination in angle brackets
	definition bool // in the destination of a definition, or before it
	// mayBeFetched says that this destination has the form of a URL, or that an image may use it.
	mayBeFetched bool
}

func (m *markdownURLs) inInline() bool { return m.depth > 0 || m.angled }

func (m *markdownURLs) inAddress() bool { return m.inInline() || m.definition }

// feed takes the next byte, which t doesn't have yet.
func (m *markdownURLs) feed(t *urlTracker, c byte) {
	m.continueDestination(c, t.escaped)
	m.followLine(c)

	afterBracket := t.recent.last() == ']'
	switch {
	case c == '[' && t.recent.last() == '!':
		m.image = true
		m.anyImage = true
	case c == '(' && t.recent.endsWithWord("]") && m.image, c == '(' && afterBracket && t.links:
		m.depth = max(m.depth, 1)
		m.awaited = true
	case c == ':' && afterBracket && m.label, c == ':' && afterBracket && t.links:
		m.mayBeFetched = m.anyImage || m.definition
		m.definition = true
		m.awaited = true
	}

	if c == '[' && !t.escaped {
		m.brackets = true
		m.label = !m.lineWords
	}
}

func (m *markdownURLs) continueDestination(c byte, escaped bool) {
	switch {
	case m.awaited && c == '<':
		m.awaited = false
		m.angled = true
	case m.awaited:
		m.awaited = blank(c) || c == '>' // a quotation may continue on the next line
	case c == ' ', c == '\t', c == '\n':
		m.definition = false
	}

	if m.definition && strings.IndexByte(`:/\&?`, c) >= 0 {
		m.mayBeFetched = true
	}

	switch {
	case c == '\n':
		m.angled = false
	case escaped:
	case c == '>':
		m.angled = false
	case c == '(' && m.depth > 0:
		m.depth++
	case c == ')' && m.depth > 0:
		m.depth--
	}
}

func (m *markdownURLs) followLine(c byte) {
	if c == '\n' && m.lineEmpty { // nothing continues in another paragraph
		*m = markdownURLs{anyImage: m.anyImage}
	}

	marginal := blank(c) || c == '>'
	lineBreak := c == '\n' || c == '\r'
	m.inMargin = lineBreak || (m.inMargin && marginal)

	switch {
	case c == '\n':
		m.lineEmpty = true
		m.lineWords = false
	case c == '\r':
		m.lineWords = false
	case c == ' ', c == '\t':
	case c == '"': // a JSON string may begin
		m.lineEmpty = false
		m.lineWords = false
	default:
		m.lineEmpty = false
		m.brackets = m.brackets && c != ']'
		word := !m.brackets && is(c, cLetter)
		m.lineWords = m.lineWords || word
	}
}
