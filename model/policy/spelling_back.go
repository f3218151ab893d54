package policy

import (
	"encoding/json"
	"maps"
	"slices"
	"sort"
	"strings"

	"github.com/nexixai/agentos/model"
)

// unspeller turns the texts that a speller has chosen back into placeholders, in a model's output.
type unspeller struct {
	*speller
	keys []string // those of texts, sorted
}

func newUnspeller(s *speller) *unspeller {
	return &unspeller{speller: s, keys: slices.Sorted(maps.Keys(s.texts))}
}

// message turns back a complete answer.
func (u *unspeller) message(m *model.Message) {
	changeText(m, u.text)
	m.Commentary = changeAll(m.Commentary, u.text)

	m.ToolCalls = slices.Clone(m.ToolCalls)
	for i := range m.ToolCalls {
		m.ToolCalls[i].Arguments = u.document(m.ToolCalls[i].Arguments)
	}

	// A hosted service signs its thoughts, which have no values. Those of an own server may be sent to another.
	if u.trusted {
		m.Reasoning = u.text(m.Reasoning)
		m.Vendor = u.vendorState(m.Vendor)
	}
}

func (u *unspeller) text(text string) string { return new(unspelledText).push(u, text, true) }

func (u *unspeller) document(document json.RawMessage) json.RawMessage {
	t := unspelledText{isJSON: true}
	return json.RawMessage(t.push(u, string(document), true))
}

func (u *unspeller) vendorState(state *model.VendorState) *model.VendorState {
	if state == nil {
		return nil
	}

	changed := *state
	changed.Data = u.document(state.Data)
	return &changed
}

// match returns the spelled text with which s begins, and its length in s. more says that the result may
// change if s continues.
func (u *unspeller) match(s string) (t *spelledText, n int, more bool) {
	n, more = u.longestKey(s)
	t = u.texts[lowerASCII(s[:n])]
	if t == nil || t.value == nil || t.value.typ != IP {
		return t, n, more
	}

	// 10.0.0.15 is an address of its own, but must not disclose 10.0.0.1 either.
	n = len(s) - len(strings.TrimLeft(s[n:], "0123456789"))
	return t, n, more || n == len(s)
}

// longestKey returns the length of the longest key with which s begins, in any case.
func (u *unspeller) longestKey(s string) (n int, more bool) {
	keys := u.keys // which all begin with s[:i]
	for i := 0; len(keys) > 0; i++ {
		if len(keys[0]) == i {
			n = i
			keys = keys[1:]
		}
		if i == len(s) {
			return n, len(keys) > 0
		}

		c := lowerByte(s[i])
		from := sort.Search(len(keys), func(k int) bool { return keys[k][i] >= c })
		to := sort.Search(len(keys), func(k int) bool { return keys[k][i] > c })
		keys = keys[from:to]
	}
	return n, false
}

// placeholderOf returns the placeholder for a text that match has found. Another form of a value gets a
// placeholder of its own, so that it is guarded like the value, and restored as the model has written it.
func (u *unspeller) placeholderOf(t *spelledText, written string, inString bool) string {
	isEscaped := inString && (written == t.escaped || written == inASCII(t.text))
	if t.value == nil || written == t.text || isEscaped {
		return t.placeholder
	}

	r := u.rules
	r.mu.Lock()
	defer r.mu.Unlock()

	variant := r.vault.add(t.value.typ, written)
	if r.buyer != nil {
		r.buyer.decided[variant] = true
	}
	return variant.Placeholder
}

// unspelledText turns back one text, as a whole or piece by piece, with the same result.
type unspelledText struct {
	isJSON bool
	json   quoting
	last   byte   // before held
	held   string // may be the beginning of a spelled text
}

// push returns as much of the text as is decided. final means that the text ends with this piece.
func (t *unspelledText) push(u *unspeller, piece string, final bool) string {
	text := t.held + piece
	var out strings.Builder
	at := 0
	for at < len(text) {
		spelled, n, more := u.match(text[at:])
		isNumber := t.isJSON && !t.json.inString && n > 0
		awaitsEnd := isNumber && at+n == len(text)
		if !final && (more || awaitsEnd) {
			break
		}

		switch {
		case n == 0 || (isNumber && !t.isWholeNumber(text[at+n:])):
			n = 1
			out.WriteByte(text[at])
		case isNumber:
			out.WriteString(`"` + u.placeholderOf(spelled, text[at:at+n], false) + `"`)
		default:
			out.WriteString(u.placeholderOf(spelled, text[at:at+n], t.json.inString))
		}

		for end := at + n; at < end; at++ {
			t.json.feed(text[at])
			t.last = text[at]
		}
	}

	t.held = text[at:]
	return out.String()
}

// isWholeNumber reports whether the match before rest is a whole value of the JSON text.
func (t *unspelledText) isWholeNumber(rest string) bool {
	begins := blank(t.last) || strings.IndexByte(":[,", t.last) >= 0
	return begins && rest != "" && (blank(rest[0]) || strings.IndexByte(",]}", rest[0]) >= 0)
}

// unspellingStream turns back a streamed answer.
type unspellingStream struct {
	*unspeller
	sink   model.Sink
	failed bool // the sink has returned an error

	said, thought unspelledText
	newPart       bool // a block has begun, and all of its text is held back
	arguments     [maxHeldCalls]*unspelledText
}

func (s *unspellingStream) push(d model.Delta) error {
	endsText := d.NewPart || d.ToolCall != nil || d.Commentary != ""
	if endsText && s.said.held != "" {
		if err := s.flush(); err != nil {
			return err
		}
	}

	if s.trusted {
		endsThought := endsText || d.Text != "" || d.Vendor != nil
		d.Reasoning = s.thought.push(s.unspeller, d.Reasoning, endsThought)
		d.Vendor = s.vendorState(d.Vendor)
	}

	d.Text = s.said.push(s.unspeller, d.Text, d.ToolCall != nil)
	begins := s.newPart || d.NewPart
	d.NewPart = begins && d.Text != ""
	s.newPart = begins && d.Text == ""

	d.Commentary = s.text(d.Commentary)

	if c := d.ToolCall; c != nil && c.Index >= 0 && c.Index < maxHeldCalls {
		if s.arguments[c.Index] == nil {
			s.arguments[c.Index] = &unspelledText{isJSON: true}
		}

		d.ToolCall = new(*c)
		d.ToolCall.Arguments = s.arguments[c.Index].push(s.unspeller, c.Arguments, false)
	}
	return s.emit(d)
}

func (s *unspellingStream) emit(d model.Delta) error {
	err := s.sink(d)
	s.failed = s.failed || err != nil
	return err
}

// flush emits the text that is held back. Complete arguments end with a brace, so none of them is.
func (s *unspellingStream) flush() error {
	if s.failed || s.said.held+s.thought.held == "" {
		return nil
	}

	d := model.Delta{Reasoning: s.thought.push(s.unspeller, "", true), Text: s.said.push(s.unspeller, "", true)}
	d.NewPart = s.newPart
	s.newPart = false
	return s.emit(d)
}

func lowerByte(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}

// lowerASCII changes only ASCII letters, so that the length stays.
func lowerASCII(text string) string {
	lower := []byte(text)
	for i, c := range lower {
		lower[i] = lowerByte(c)
	}
	return string(lower)
}
