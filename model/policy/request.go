package policy

import (
	"encoding/json"
	"index/suffixarray"
	"regexp"
	"slices"

	"github.com/nexixai/agentos/internal/rawjson"
)

// Request finds out whether the caller's own texts have an address with its values. A nil Request has
// no texts. It must be used by one goroutine only.
type Request struct {
	load  func() []string
	index *suffixarray.Index // nil until it is needed, which it seldom is
	found map[string]bool
}

// NewRequest returns the Request with the texts that load returns. load is called at most once.
func NewRequest(load func() []string) *Request {
	return &Request{load: load, found: make(map[string]bool)}
}

// TakeFound returns the parts of the texts that were asked for since its last call. A Request with
// these parts as its texts gives the same answers.
func (r *Request) TakeFound() (parts []string) {
	for part := range r.found {
		parts = append(parts, part)
	}
	clear(r.found)

	slices.Sort(parts)
	return parts
}

// has reports whether a text contains part at a place that fits.
func (r *Request) has(part string, fits func(before, after []byte) bool) bool {
	if r == nil {
		return false
	}
	if r.index == nil {
		r.index = suffixarray.New(r.join())
	}

	// The places are sorted by what follows, so those where an address ends come first.
	const tried = 16
	text := r.index.Bytes()
	for _, at := range r.index.Lookup([]byte(part), tried) {
		if fits(text[:at], text[at+len(part):]) {
			r.found[part] = true
			return true
		}
	}
	return false
}

// join returns the texts between zero bytes. An answer may repeat a text as a JSON string, or the
// strings of a JSON text as they are, so those forms are included.
func (r *Request) join() []byte {
	joined := []byte{0}
	add := func(text string) { joined = append(append(joined, text...), 0) }

	for _, text := range r.load() {
		add(text)
		if quoted := rawjson.Quote(text); len(quoted) > len(text)+len(`""`) {
			add(string(quoted[1 : len(quoted)-1]))
		}

		document := []byte(text)
		if !json.Valid(document) {
			continue
		}
		for token := range rawjson.Tokens(document) {
			if literal := document[token.From:token.To]; token.Kind == '"' && slices.Contains(literal, '\\') {
				add(rawjson.TextOrRaw(literal))
			}
		}
	}
	return joined
}

// contains reports whether a text contains part anywhere.
func (r *Request) contains(part string) bool {
	return r.has(part, func(_, _ []byte) bool { return true })
}

// hasMarkup reports whether a text contains an address with its markup, and doesn't continue its host.
func (r *Request) hasMarkup(markup string) bool {
	closed := closers.MatchString(markup)
	return r.has(markup, func(_, after []byte) bool { return closed || !continuesHost.Match(after) })
}

var (
	hasScheme     = regexp.MustCompile(`^(?i:https?:|//)`)
	continuesHost = regexp.MustCompile(`^(?:[\w@%-]|\.\w)`)
)

// hasURL reports whether a text has a URL, and not only as a part of one with another host.
func (r *Request) hasURL(url string) bool {
	return r.has(url, func(before, after []byte) bool {
		c := before[len(before)-1]
		withinURL := alnum(c) || c >= 0x80 || slices.Contains([]byte(".-_@%/"), c)
		return (hasScheme.MatchString(url) || !withinURL) && !continuesHost.Match(after)
	})
}
