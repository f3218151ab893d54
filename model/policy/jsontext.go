package policy

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
)

// maxDepth is the nesting depth up to which JSON is parsed; a value below it is treated as one text.
const maxDepth = 128

// data is like text, but for strings that are often JSON, such as tool output: an escape sequence must not hide anything.
func (p *pass) data(s string, path func() string) string {
	if start := strings.TrimLeft(s, " \t\r\n"); start != "" && strings.IndexByte(`{["`, start[0]) >= 0 {
		if got := p.json(json.RawMessage(s), path); string(got) != s {
			return string(got)
		}
		return s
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
	if len(p.rules.custom) == 0 && bytes.IndexByte(raw, '\\') < 0 {
		// Without escapes, the strings appear verbatim in the JSON text, between delimiters that can't be part of a match. So if
		// nothing is found in the whole text, there is nothing in the strings either.
		text := string(raw)
		scan := scanner{rules: p.rules, tally: p.tally}
		scan.scan(text)

		if known, _, _ := p.vault.nextKnown(text, 0); known == nil && len(scan.redactions) == 0 {
			return raw
		}
	}
	if !rawjson.Valid(raw) {
		text := string(raw)
		if got := p.text(text, path); got != text {
			return json.RawMessage(got)
		}
		return raw
	}
	w := jsonWalk{pass: p, in: raw, root: path}
	for token := range rawjson.Tokens(raw) {
		w.token(token)
	}
	if w.out == nil {
		return raw
	}
	return append(w.out, raw[w.copied:]...)
}

// jsonWalk follows the tokens of valid JSON and copies it, except for redacted values.
type jsonWalk struct {
	pass   *pass
	in     []byte
	out    []byte // nil as long as nothing is redacted
	copied int
	root   func() string
	at     *step // of the next value
	deep   int   // start of the value that is nested too deeply
}

// step is one member or element on the path to a value.
type step struct {
	up    *step
	name  string
	index int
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

func (w *jsonWalk) token(t rawjson.Token) {
	opens, closes := t.Kind == '{' || t.Kind == '[', t.Kind == '}' || t.Kind == ']'
	literal := w.in[t.From:t.To]
	switch {
	case t.Depth > maxDepth+1:
		return
	case t.Name:
		name := strictjson.Unquote(literal)
		w.check(name, t.From, t.To, w.at.up)
		w.at.name = name
		return
	case opens && t.Depth > maxDepth:
		w.deep = t.From
		return
	case closes && t.Depth > maxDepth:
		w.check(string(w.in[w.deep:t.To]), w.deep, t.To, w.at)
	case t.Kind == '{':
		w.at = &step{up: w.at, index: -1}
		return
	case t.Kind == '[':
		w.at = &step{up: w.at}
		return
	case closes:
		w.at = w.at.up
	case t.Kind == '"':
		w.check(strictjson.Unquote(literal), t.From, t.To, w.at)
	case t.Kind == '0':
		w.check(string(literal), t.From, t.To, w.at)
	}
	if w.at != nil && w.at.index >= 0 {
		w.at.index++
	}
}

// check redacts the value between from and to, whose decoded text is means. A redacted value becomes a string.
func (w *jsonWalk) check(means string, from, to int, at *step) {
	outer := w.pass.label
	w.pass.label, w.pass.value = at.member(outer), w.in[from] == '-' || is(w.in[from], cDigit)
	got := w.pass.data(means, func() string { return at.path(w.root()) })
	w.pass.label, w.pass.value = outer, false
	if got != means {
		w.out, w.copied = append(append(w.out, w.in[w.copied:from]...), w.literal(got, from, to)...), to
	}
}

// literal returns what is written for the value between from and to, whose redacted text is got.
func (w *jsonWalk) literal(got string, from, to int) []byte {
	if w.pass.exact {
		replaced, _ := w.pass.vault.conceal(string(w.in[from:to]), nil, nil)
		literal := []byte(replaced)
		if replaced == got || (rawjson.Valid(literal) && rawjson.TextOrRaw(literal) == got) {
			return literal
		}
	}
	return rawjson.Quote(got)
}
