package policy

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
)

// A chat application fetches an image without a click, so whoever gets a value into an image's address
// obtains that value. This file follows an answer, and says whether its end is inside such an address.
//
// It is no parser. Renderers disagree, and a stream doesn't show what follows, so each construct is
// followed on its own from wherever it may begin. One that turns out to be something else, such as
// code, can then never hide a real one.

// urlGuard says where in an answer no value is restored.
type urlGuard struct {
	// written follows the text as it is. decoded follows it as the reader of a JSON string sees it.
	written, decoded urlTracker
	escape           [len(`\u0000`)]byte
	escapeLen        int
	marked           *markedText // nil unless rules redact the restored answer
	// bySchema says that the reader has asked for JSON, and so sees bare URLs only in decoded strings.
	bySchema bool
	syntax   jsonSyntax // followed only for links
	// endedByJSON says that the present word has a bare URL, which has ended only for a reader of JSON.
	endedByJSON bool
}

// markedText follows an answer as it is after the rules for answers. Their marks have brackets, which
// turn "!word(…)" into an image.
type markedText struct {
	rules   *compiled
	pending strings.Builder // what guard hasn't got yet
	guard   urlGuard
	changed bool // the rules have written a mark
}

func (m *markedText) admits(before, value string) bool {
	p := pass{rules: m.rules}
	m.guard.feed(p.text(m.pending.String(), noPath))
	m.pending.Reset()
	m.changed = m.changed || len(p.redactions) > 0
	return m.guard.admits(before, value)
}

// imageGuard returns a guard for the addresses of images in a model's answer.
func (r *Rules) imageGuard() *urlGuard {
	if len(r.out.types) == 0 {
		return new(urlGuard)
	}
	return &urlGuard{marked: &markedText{rules: &r.out}}
}

// admits reports whether a value may follow the text so far and before. A nil guard admits all.
func (g *urlGuard) admits(before, value string) bool {
	if g == nil {
		return true
	}

	if g.marked != nil && !g.marked.admits(before, value) {
		return false
	}

	ahead := *g
	ahead.marked = nil
	ahead.feed(before)
	if ahead.endedByJSON && !ahead.inJSONString() {
		return false
	}
	return ahead.written.admits(value) && ahead.decoded.admits(value)
}

// changedByRules reports whether the reader gets another text than the guard has seen up to its last admits.
func (g *urlGuard) changedByRules() bool { return g.marked != nil && g.marked.changed }

func (g *urlGuard) inAddress() bool { return g.written.inAddress() || g.decoded.inAddress() }

// inMarkup reports whether the present address is one of Markdown or HTML.
func (g *urlGuard) inMarkup() bool { return g.inAddress() && !g.written.bare && !g.decoded.bare }

// idle reports whether no address is open, or about to begin.
func (g *urlGuard) idle() bool { return g.escapeLen == 0 && g.written.idle() && g.decoded.idle() }

// feedValue is feed for a restored value, whose dots don't make it a host, and whose at sign begins no
// rule of a style sheet.
func (g *urlGuard) feedValue(value string) {
	written, decoded := g.written.html.rules, g.decoded.html.rules
	g.feed(value)

	g.written.dotted = false
	g.decoded.dotted = false
	g.written.html.rules = written
	g.decoded.html.rules = decoded
}

func (g *urlGuard) feed(text string) {
	if g.marked != nil {
		g.marked.pending.WriteString(text)
	}

	for i := range len(text) {
		g.written.feed(text[i])
		if c, complete := g.decode(text[i]); complete {
			g.decoded.feed(c)
		}

		if g.written.links {
			g.feedJSON(text[i])
		}
	}
}

// feedJSON ends a bare URL with its JSON string or, by a schema, where it ends in the decoded string.
func (g *urlGuard) feedJSON(c byte) {
	wasBare := g.written.bare || g.decoded.bare
	afterToken := g.syntax.at == afterValue || g.syntax.at == afterName
	g.syntax.feed(c)

	switch {
	case afterToken && g.syntax.at != notJSON:
		g.written.endWord()
		g.decoded.endWord()
	case g.bySchema && g.inJSONString():
		g.written.bare = g.decoded.bare
		g.written.dotted = g.decoded.dotted
	}

	if blank(c) {
		g.endedByJSON = false
	} else if wasBare && !g.written.bare {
		g.endedByJSON = true
	}
}

func (g *urlGuard) inJSONString() bool { return g.syntax.at == inString && g.syntax.depth > 0 }

// beginAnswer lets the answer to a schema be JSON after earlier steps in prose, unless it continues a URL.
func (g *urlGuard) beginAnswer(bySchema bool) {
	g.bySchema = bySchema

	inURL := g.written.bare || g.decoded.bare || g.endedByJSON
	if bySchema && !inURL {
		g.syntax = jsonSyntax{}
	}
}

// decode returns the byte that c stands for, or that the escape sequence stands for which c completes.
func (g *urlGuard) decode(c byte) (decoded byte, complete bool) {
	if g.escapeLen == 0 && c != '\\' {
		return c, true
	}

	g.escape[g.escapeLen] = c
	g.escapeLen++
	if g.escapeLen == 1 {
		return 0, false
	}

	if g.escape[1] != 'u' {
		g.escapeLen = 0
		if i := strings.IndexByte("nrtf", c); i >= 0 {
			return "\n\r\t\f"[i], true
		}
		return c, true
	}

	if g.escapeLen > 2 && !is(c, cHex) { // it was no escape sequence, but c may begin one
		g.escapeLen = 0
		return g.decode(c)
	}
	if g.escapeLen < len(g.escape) {
		return 0, false
	}

	g.escapeLen = 0
	code, _ := strconv.ParseUint(string(g.escape[2:]), 16, 16) // the digits were checked
	return byte(min(code, 0x80)), true
}

// urlTracker follows the constructs of Markdown and HTML that contain an address.
type urlTracker struct {
	// links makes the addresses of links and bare URLs count too.
	links bool

	recent  recentText
	escaped bool // the last byte is a backslash that escapes the next
	// head is the beginning of the present address, without its delimiters.
	head    [len("mailto:") + 1]byte
	headLen int

	markdown markdownURLs
	html     htmlURLs

	bare   bool // in a word that has turned out to be a URL
	dotted bool // the word has a dot before a letter, as a host has
}

func (t *urlTracker) inAddress() bool { return t.bare || t.markdown.inAddress() || t.html.inAddress() }

func (t *urlTracker) idle() bool {
	opens := t.escaped || strings.IndexByte("]</", t.recent.last()) >= 0
	return !opens && !t.inAddress()
}

func (t *urlTracker) admits(value string) bool {
	// If this text is sent again as JSON, decoding changes the value, which is then not recognised.
	if t.recent.continuesCodePoint(value) || (t.links && t.recent.startsEscape(value)) {
		return false
	}

	if !t.inAddress() {
		return true
	}

	switch string(t.head[:t.headLen]) {
	case "mailto:", "tel:", "sms:":
		return true
	}

	// A line such as "[INFO]: user=…" has the form of a definition, but leads nowhere.
	onlyDefinition := !t.bare && !t.html.inAddress() && !t.markdown.inInline()
	return onlyDefinition && !t.markdown.mayBeFetched && !strings.Contains(value, "/")
}

func (t *urlTracker) feed(c byte) {
	c = lowerByte(c)

	was := t.inAddress()
	t.markdown.feed(t, c)
	t.html.feed(t, c)
	if t.links {
		t.feedBare(c)
	}

	delimiter := blank(c) || c == '<' || c == '"' || c == '\'' || c == '\\'
	switch {
	case !was:
		t.headLen = 0
	case !delimiter && t.headLen < len(t.head):
		t.head[t.headLen] = c
		t.headLen++
	}

	if t.bare {
		t.head[0] = 0 // a bare URL has begun before it was recognised
		t.headLen = len(t.head)
	}

	t.escaped = c == '\\' && !t.escaped
	if c != '>' || !t.markdown.inMargin { // Markdown removes the marks of a quotation
		t.recent.add(c)
	}
}

// feedBare follows URLs without markup, which last to the end of their word or to the next tag.
func (t *urlTracker) feedBare(c byte) {
	beginsTag := c == '<' && !t.html.inTag()
	if blank(c) || beginsTag {
		t.endWord()
		return
	}

	switch c {
	case '/':
		t.bare = t.bare || t.dotted || t.recent.last() == '/'
	case '?':
		t.bare = t.bare || t.dotted
	case '.':
		t.bare = t.bare || t.recent.endsWith("www")
	case ':':
		t.bare = t.bare || t.recent.endsWith("http", "https")
	default:
		afterDot := t.recent.last() == '.' && is(c, cLetter)
		t.dotted = t.dotted || afterDot
	}
}

func (t *urlTracker) endWord() {
	t.bare = false
	t.dotted = false
}

func blank(c byte) bool { return c == ' ' || c == '\n' || c == '\t' || c == '\r' || c == '\f' }

// recentText is the end of a text, with one space for each run of white space.
type recentText [12]byte

func (r *recentText) last() byte { return r[len(r)-1] }

func (r *recentText) add(c byte) {
	if blank(c) {
		c = ' '
	}
	if c == ' ' && r.last() == ' ' {
		return
	}

	copy(r[:], r[1:])
	r[len(r)-1] = c
}

func (r *recentText) endsWith(suffixes ...string) bool {
	for _, suffix := range suffixes {
		if string(r[len(r)-len(suffix):]) == suffix {
			return true
		}
	}
	return false
}

// startsEscape reports whether the first character of next would make an escape sequence of JSON with a
// backslash before it. That changes only one letter, and paths such as C:\Users\ have such backslashes.
func (r *recentText) startsEscape(next string) bool {
	return r.last() == '\\' && next != "" && strings.IndexByte(`"\/bfnrtu`, next[0]) >= 0
}

// continuesCodePoint reports whether the beginning of next would become digits of an escape such as \u00e9.
func (r *recentText) continuesCodePoint(next string) bool {
	at := bytes.LastIndex(r[:], []byte(`\u`))
	if at < 0 || next == "" {
		return false
	}

	digits := r[at+len(`\u`):]
	isOpen := len(digits) < len("0000") && !slices.ContainsFunc(digits, func(c byte) bool { return !is(c, cHex) })
	return isOpen && is(next[0], cHex)
}

// endsWithWord is endsWith, but ignores white space at the end.
func (r *recentText) endsWithWord(suffixes ...string) bool {
	text := *r
	if text.last() == ' ' {
		copy(text[1:], r[:])
	}
	return text.endsWith(suffixes...)
}
