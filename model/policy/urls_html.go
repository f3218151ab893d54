package policy

// htmlURLs follows the attributes of HTML and SVG whose addresses a browser fetches, and style sheets.
type htmlURLs struct {
	// tag is anywhere in a tag, and address in the value of an attribute that is fetched.
	tag, address quotedSpan
	awaited      bool // such a value begins with the next word
	anchor       bool // the only open tag is <a>, whose href needs a click
	style        bool // in a style element
	rules        bool // that element has something that may begin a rule, without which nothing is fetched
	styleName    bool // the last byte has completed "<style", which may be the beginning of another name
	embeds       bool // an open tag is that of an element which fetches its src or data
}

// quotedSpan says in which ways the text may be inside something. Several can hold at once.
type quotedSpan struct{ unquoted, double, single bool }

func (s *quotedSpan) open() bool { return s.unquoted || s.double || s.single }

func (h *htmlURLs) inTag() bool { return h.tag.open() }

func (h *htmlURLs) inAddress() bool { return h.awaited || h.rules || h.address.open() }

// feed takes the next byte, which t doesn't have yet.
func (h *htmlURLs) feed(t *urlTracker, c byte) {
	if h.style || h.inAddress() {
		h.continueAddress(t, c)
	}
	if h.inTag() {
		h.continueName(t, c)
		h.continueTag(t, c)
		h.embeds = h.embeds && h.inTag()
	}

	// An escape of CSS or an entity of SVG may stand for either of the first two.
	beginsRule := c == '{' || c == '@' || c == '\\' || c == '&'
	h.rules = h.style && (h.rules || beginsRule)

	if t.recent.last() == '<' && is(c, cLetter) {
		h.anchor = c == 'a' && !h.inTag()
		h.tag.unquoted = true
	}
}

func (h *htmlURLs) continueAddress(t *urlTracker, c byte) {
	a := &h.address
	a.unquoted = a.unquoted && !blank(c) && c != '>'
	a.double = a.double && c != '"'
	a.single = a.single && c != '\''

	if c == '>' && t.recent.endsWith("</style") {
		h.style = false
	}

	// Markdown removes the ">" of a quotation that continues on the next line.
	if !h.awaited || blank(c) || c == '>' {
		return
	}

	h.awaited = false
	switch c {
	case '"':
		a.double = true
	case '\'':
		a.single = true
	default:
		a.unquoted = true
	}
}

// embeddingTags begin the elements that fetch their attribute src or data, in browsers and mail programs.
var embeddingTags = []string{
	"<amp-anim", "<amp-img", "<audio", "<bgsound", "<embed", "<frame", "<iframe", "<image", "<img", "<input", "<mglyph",
	"<mj-image", "<object", "<script", "<source", "<track", "<v:fill", "<v:image", "<v:imagedata", "<video",
}

// continueName follows the name of a tag.
func (h *htmlURLs) continueName(t *urlTracker, c byte) {
	if t.recent.endsWith("<a") && !blank(c) {
		h.anchor = false
	}

	endsName := !is(c, cToken)
	if endsName && t.recent.endsWith(embeddingTags...) {
		h.embeds = true
	}
	if h.styleName {
		h.style = endsName
	}

	h.styleName = !h.style && c == 'e' && t.recent.endsWith("<styl")
	h.style = h.style || h.styleName
}

func (h *htmlURLs) continueTag(t *urlTracker, c byte) {
	if c == '=' && h.fetches(t) {
		h.awaited = true
	}

	before := h.tag
	opens := before.unquoted && t.recent.endsWithWord("=")
	switch c {
	case '>':
		h.tag.unquoted = before.unquoted && t.markdown.inMargin
	case '"':
		h.tag.double = opens
		h.tag.unquoted = before.unquoted || before.double
	case '\'':
		h.tag.single = opens
		h.tag.unquoted = before.unquoted || before.single
	}
}

// fetches reports whether the text ends with the name of an attribute that has an address.
func (h *htmlURLs) fetches(t *urlTracker) bool {
	if t.recent.endsWithWord("href") {
		return t.links || !h.anchor
	}
	if t.recent.endsWithWord("action", "content") {
		return t.links
	}
	if t.recent.endsWithWord("src", "data") {
		return h.embeds
	}
	return t.recent.endsWithWord("srcset", "srcdoc", "poster", "background", "style", "mask", "cursor")
}
