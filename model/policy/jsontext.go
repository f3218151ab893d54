package policy

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
)

// maxDepth is the nesting depth up to which JSON is parsed; a value below it is treated as one text.
const maxDepth = 128

// data is like text, but for strings that are often JSON, such as tool output: an escape sequence must not hide anything.
func (p *pass) data(s string, path func() string) string {
	if start := strings.TrimLeft(s, " \t\r\n"); start != "" && strings.IndexByte(`{["`, start[0]) >= 0 {
		return string(p.json(json.RawMessage(s), path))
	}
	return p.text(s, path)
}

// json returns raw with all redactions applied to its strings, member names and numbers. It checks the decoded strings, so an
// escape sequence hides nothing. If raw isn't valid JSON, it is treated as text. raw is never modified; if nothing is redacted,
// it is returned as it is.
func (p *pass) json(raw json.RawMessage, path func() string) json.RawMessage {
	if len(raw) == 0 {
		return raw
	}
	text := string(raw)
	if len(p.rules.custom) == 0 && p.vault == nil && strings.IndexByte(text, '\\') < 0 {
		// Without escapes, the strings appear verbatim in the JSON text, between delimiters that can't be part of a match. So if
		// nothing is found in the whole text, there is nothing in the strings either.
		kinds := p.rules.possible(text)
		if kinds == 0 {
			return raw
		}
		scan := scanner{rules: p.rules, kinds: kinds, buf: text}
		if scan.decide(true); len(scan.redactions) == 0 {
			return raw
		}
	}
	if !json.Valid(raw) {
		if got := p.text(text, path); got != text {
			return json.RawMessage(got)
		}
		return raw
	}
	w := jsonWalk{pass: p, in: text, root: path}
	w.value(nil)
	if !w.changed {
		return raw
	}
	w.out.WriteString(w.in[w.copied:])
	return w.out.Bytes()
}

// jsonWalk makes a single pass over valid JSON and copies it, except for redacted values.
type jsonWalk struct {
	pass    *pass
	in      string
	i       int
	copied  int
	out     bytes.Buffer
	changed bool
	root    func() string
}

// step is one member or element on the path to a value.
type step struct {
	up    *step
	name  string
	index int
	depth int
}

func (s *step) level() int {
	if s == nil {
		return 0
	}
	return s.depth
}

// member returns the name of the nearest member around s, or outer if there is none.
func (s *step) member(outer string) string {
	for ; s != nil; s = s.up {
		if s.index < 0 {
			return s.name
		}
	}
	return outer
}

func (s *step) path(root string) string {
	if s == nil {
		return root
	}
	if s.index >= 0 {
		return s.up.path(root) + "[" + strconv.Itoa(s.index) + "]"
	}
	return s.up.path(root) + "." + s.name
}

func (w *jsonWalk) space() {
	for w.i < len(w.in) && (w.in[w.i] == ' ' || w.in[w.i] == '\n' || w.in[w.i] == '\t' || w.in[w.i] == '\r') {
		w.i++
	}
}

func (w *jsonWalk) value(at *step) {
	w.space()
	if at.level() > maxDepth {
		w.deep(at)
		return
	}
	switch w.in[w.i] {
	case '{':
		w.members(at)
	case '[':
		w.elements(at)
	case '"':
		w.text(at)
	default:
		from := w.i
		for w.i < len(w.in) && !strings.ContainsRune(",]} \n\t\r", rune(w.in[w.i])) {
			w.i++
		}
		if token := w.in[from:w.i]; token != "true" && token != "false" && token != "null" {
			w.check(token, from, at)
		}
	}
}

func (w *jsonWalk) members(at *step) {
	w.i++
	here := &step{up: at, index: -1, depth: at.level() + 1}
	for w.space(); w.in[w.i] != '}'; w.space() {
		if w.in[w.i] == ',' {
			w.i++
			w.space()
		}
		here.name = w.text(at)
		w.space()
		w.i++ // the colon
		w.value(here)
	}
	w.i++
}

func (w *jsonWalk) elements(at *step) {
	w.i++
	here := &step{up: at, index: 0, depth: at.level() + 1}
	for w.space(); w.in[w.i] != ']'; w.space() {
		if w.in[w.i] == ',' {
			w.i++
			here.index++
		}
		w.value(here)
	}
	w.i++
}

// text consumes the string at w.i and returns its decoded value.
func (w *jsonWalk) text(at *step) string {
	from := w.i
	for w.i++; w.in[w.i] != '"'; w.i++ {
		if w.in[w.i] == '\\' {
			w.i++
		}
	}
	w.i++
	literal := w.in[from:w.i]
	means := literal[1 : len(literal)-1]
	if strings.IndexByte(means, '\\') >= 0 {
		_ = json.Unmarshal([]byte(literal), &means) // known to be valid
	}
	w.check(means, from, at)
	return means
}

// check redacts the value between from and w.i, whose decoded text is means. A redacted value becomes a string.
func (w *jsonWalk) check(means string, from int, at *step) {
	outer := w.pass.label
	w.pass.label, w.pass.value = at.member(outer), w.in[from] == '-' || is(w.in[from], cDigit)
	got := w.pass.data(means, func() string { return at.path(w.root()) })
	w.pass.label, w.pass.value = outer, false
	if got == means {
		return
	}
	w.out.WriteString(w.in[w.copied:from])
	w.out.Write(rawjson.Quote(got))
	w.copied, w.changed = w.i, true
}

// deep treats a value that is nested too deeply as one text.
func (w *jsonWalk) deep(at *step) {
	from := w.i
	dec := json.NewDecoder(strings.NewReader(w.in[from:]))
	var raw json.RawMessage
	_ = dec.Decode(&raw) // known to be valid
	w.i = from + int(dec.InputOffset())
	w.check(w.in[from:w.i], from, at)
}
