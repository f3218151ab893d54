package policy

import (
	"bytes"
	"regexp"
	"strings"
)

// Whoever writes an answer chooses its addresses, and a value in an address goes to that address's host.
// So a value is restored there only if the author has chosen nothing: the placeholder is an IP address and
// the whole host, or the request has the same address with the value. Both depend on how the address
// ends, so the text is held back from the placeholder to there.

// guardedText collects a restored text, and decides about the placeholders in its addresses.
type guardedText struct {
	urls    *urlGuard // nil if values are restored in addresses too
	request *Request  // may be nil

	text  []byte
	taken int // the length of what has been released
	word  int // the start of the latest word that has begun outside an address
	// foreign says that the word has begun in an earlier text, so that its address isn't known.
	foreign bool
	// endsApproved says that the text has ended within an address that has got its values.
	endsApproved bool

	address *openAddress // the open one, or nil
	// restored is called for each value that is put into an address.
	restored func(*hidden)
}

// openAddress is an address in a guardedText that hasn't ended yet.
type openAddress struct {
	start int
	// markup says that start follows the Markdown or HTML that has begun the address.
	markup bool
	// sheet says that the address is all of a style sheet.
	sheet bool
	// isWord says that the guard has refused a value outside an address. The word then counts as one.
	isWord bool
	held   []heldValue
}

// heldValue is a placeholder in an open address, and the text that it may be replaced by.
type heldValue struct {
	*hidden
	start, end int
	text       string
}

// write adds a text that stays as it is.
func (g *guardedText) write(text string) {
	if g.urls == nil {
		g.text = append(g.text, text...)
		return
	}

	if g.endsApproved && text != "" {
		g.endsApproved = false
		g.write(" ") // so that a later block can't continue the address
	}

	for i := range len(text) {
		g.urls.feed(text[i : i+1])
		g.add(text[i:i+1], text[i])
	}
}

// writeValue adds a value that the guard admits.
func (g *guardedText) writeValue(value string) {
	if g.urls == nil {
		g.write(value)
		return
	}

	if g.endsApproved {
		g.write(" ")
	}
	g.urls.feedValue(value)
	g.add(value, 'x')
}

// add appends a text that the guard has seen, and that counts as the byte c.
func (g *guardedText) add(text string, c byte) {
	inWord := g.address != nil && g.address.isWord && !blank(c)
	inAddress := inWord || g.urls.inAddress()

	ends := g.address != nil && !inAddress
	if ends && (blank(c) || c == '<') { // which is no part of the address
		g.endAddress(false)
	}

	g.text = append(g.text, text...)
	switch {
	case !inAddress:
		g.endAddress(false)
	case g.address == nil:
		g.beginAddress()
	}

	if blank(c) && g.address == nil {
		g.word = len(g.text)
		g.foreign = false
	}
}

// openers are the bytes after which a URL without markup can begin within a word.
const openers = "\"'(<=,*`"

func (g *guardedText) beginAddress() {
	if g.urls.inMarkup() {
		g.address = &openAddress{start: len(g.text), markup: true, sheet: g.urls.written.html.rules}
		return
	}

	g.address = &openAddress{start: g.afterOpener()}
	for _, scheme := range []string{"http:", "https:"} {
		if start := len(g.text) - len(scheme); start >= 0 && bytes.EqualFold(g.text[start:], []byte(scheme)) {
			g.address.start = start
		}
	}
}

func (g *guardedText) afterOpener() int {
	return g.word + bytes.LastIndexAny(g.text[g.word:], openers) + 1
}

// hold adds a placeholder that the guard has refused. It is replaced by text if its address turns out to be safe.
func (g *guardedText) hold(h *hidden, written, text string) {
	if g.endsApproved {
		g.write(" ")
	}

	if g.address == nil {
		g.address = &openAddress{start: g.afterOpener(), isWord: true}
		if g.urls.endedByJSON { // the word has a URL
			g.address.start = g.word
		}
	}

	a, start := g.address, len(g.text)
	g.urls.feed(written)
	g.text = append(g.text, written...)

	if !g.foreign && !g.urls.changedByRules() {
		a.held = append(a.held, heldValue{hidden: h, start: start, end: len(g.text), text: text})
	}
}

// take returns the text that is decided. final means that the text or one of its blocks ends here.
func (g *guardedText) take(final bool) string {
	end := len(g.text)
	switch a := g.address; {
	case a == nil || len(a.held) == 0:
	case final:
		g.endsApproved = g.endAddress(true)
		g.address = &openAddress{start: len(g.text), isWord: a.isWord}
		g.foreign = true
		end = len(g.text)
	default:
		end = a.held[0].start
	}

	taken := string(g.text[g.taken:end])
	g.taken = end
	return taken
}

// endAddress restores those values of the open address that it may have, and reports whether there are
// any. unclosed says that the text ends before the address does.
func (g *guardedText) endAddress(unclosed bool) bool {
	a := g.address
	g.address = nil
	if a == nil || len(a.held) == 0 {
		return false
	}

	safe := a.held
	switch {
	case g.isRequested(a, unclosed):
	case !g.isHost(a):
		return false
	case len(safe) != 2 || !linksToItself(string(g.text[a.start:])):
		safe = a.held[:1]
	}

	first := safe[0].start
	g.text = append(g.text[:first], g.withValues(first, safe)...)
	for _, v := range safe {
		g.restored(v.hidden)
	}
	return true
}

// withValues returns the text from a position on, with these values.
func (g *guardedText) withValues(from int, values []heldValue) string {
	var text strings.Builder
	for _, v := range values {
		text.Write(g.text[from:v.start])
		text.WriteString(v.text)
		from = v.end
	}
	text.Write(g.text[from:])
	return text.String()
}

// isRequested reports whether the request has an address with its values.
func (g *guardedText) isRequested(a *openAddress, unclosed bool) bool {
	url := bareURL(g.withValues(a.start, a.held))
	isOneWord := !strings.ContainsAny(bareURL(string(g.text[a.start:])), " \t\r\n\f")
	isURL := !a.markup || (isOneWord && strings.Contains(url, "/"))
	if isURL && g.request.hasURL(url) {
		return true
	}
	if !a.markup {
		return false
	}

	// Any words of the request could be put between quotes, so the request must have the markup too.
	const opener = len("](")
	markup := g.withValues(max(a.start-opener, 0), a.held)

	// A sheet may be no more than a mention of the tag, and so last to the end. Its URLs end with their line.
	rest := g.text[a.held[len(a.held)-1].end:]
	if lineEnd := bytes.IndexByte(rest, '\n'); a.sheet && lineEnd >= 0 {
		markup = markup[:len(markup)-len(rest)+lineEnd]
	}

	if g.request.hasMarkup(markup) {
		return true
	}

	// The text may be a string of a JSON document.
	return unclosed && g.request.hasMarkup(strings.TrimRight(markup, `"]}`))
}

// closers matches the punctuation after a URL, which can't change where the URL leads.
var closers = regexp.MustCompile(`(?:\\[nrt]|[\s"'>)\]}.,;:!?*\\` + "`" + `])+$`)

// bareURL returns an address without its delimiters. A link whose text is its destination counts once.
func bareURL(address string) string {
	if linksToItself(address) {
		_, address, _ = strings.Cut(address, "](")
	}
	return closers.ReplaceAllString(strings.TrimLeft(address, " \t\r\n\"'<"), "")
}

// linksToItself reports whether an address goes on from the text of a link to an equal destination.
func linksToItself(address string) bool {
	text, rest, isLink := strings.Cut(address, "](")
	after, repeats := strings.CutPrefix(rest, text)
	return isLink && repeats && strings.HasPrefix(after, ")") && closers.FindString(after) == after
}

var (
	// beforeHost matches all of an address before its host.
	beforeHost = regexp.MustCompile(`^[\s"'<\\]*(?i:[a-z][a-z0-9+.-]*:)?\\?/\\?/(?:[\w.:%-]*@)?\[?$`)
	// afterHost matches what may stand between a host and the path: a port, or text that makes no other host.
	afterHost = regexp.MustCompile(`^(?:$|[\s"'<>)\],;:*` + "`" + `]|\\[nrt"])(?:[^.@%&\\[:^ascii:]]|\\[nrt"])*$`)
)

// isHost reports whether the first placeholder of an address is an IP address, and its whole host.
func (g *guardedText) isHost(a *openAddress) bool {
	first := a.held[0]
	if labelOf(first.typ) != labelOf(IP) || !beforeHost.Match(g.text[a.start:first.start]) {
		return false
	}

	rest := g.text[first.end:]
	if path := bytes.IndexAny(rest, "/?#"); path >= 0 {
		rest = rest[:path]
	}
	return afterHost.Match(closers.ReplaceAll(rest, nil))
}
