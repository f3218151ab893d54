package policy

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
)

// maxRestored limits the bytes of the values that are restored in one answer. Without it, a short
// answer that repeats the placeholder of a long value could take any amount of memory.
const maxRestored = 8 << 20

// restorer replaces the placeholders of one answer by their values. It restores one text after the
// other, each as a whole or piece by piece, with the same result however the text is split.
type restorer struct {
	vault *vault
	held  string // may be the beginning of a placeholder
	json  quoting
	// guard returns the guard of a text. It is nil if values are restored in addresses too.
	guard   func() *urlGuard
	request *Request     // may be nil
	out     *guardedText // nil before a text begins
	buyer   *buyerView   // nil if all values are restored
	size    int          // of the values so far
	limit   int          // of size; 0 means maxRestored
	// restored lists the values since the last call of take, each once.
	restored []*hidden
	listed   map[*hidden]bool
	any      bool // a value has been restored
}

// begin starts another text.
func (r *restorer) begin() {
	r.out = &guardedText{request: r.request, restored: r.record}
	if r.guard != nil {
		r.out.urls = r.guard()
	}
}

// whole restores a text on its own.
func (r *restorer) whole(text string) string {
	r.out = nil
	return r.push(text, true)
}

// push returns as much of the text as is decided. final means that the text, or a block of it, ends with
// this piece.
func (r *restorer) push(piece string, final bool) string {
	if len(r.vault.labels) == 0 {
		return piece
	}
	if r.out == nil {
		r.begin()
	}

	text := r.held + piece
	at := 0
	for at < len(text) {
		h, more := r.vault.placeholderAt(text[at:], final)
		if more {
			break
		}

		if h.hidden == nil || !r.buyer.shows(h.hidden) || r.size > cmp.Or(r.limit, maxRestored) {
			h.size = max(h.size, 1)
			r.follow(text[at : at+h.size])
			r.out.write(text[at : at+h.size])
		} else {
			h = r.asRequested(h)
			r.restore(h, text[at:at+h.size])
		}
		at += h.size
	}

	r.held = text[at:]
	if final {
		r.json = quoting{}
	}
	return r.out.take(final)
}

// restore writes the value for a placeholder, or leaves the decision to the end of its address.
func (r *restorer) restore(h spelling, written string) {
	value := h.Value
	if r.json.inString {
		value = h.escaped
	}

	r.size += len(h.escaped)           // also if the value is withheld in the end, because it takes memory until then
	r.follow(h.before + "x" + h.after) // a value counts as a word, whatever it contains

	if !r.out.urls.admits(h.before, h.Value) {
		r.out.hold(h.hidden, written, h.before+value+h.after)
		return
	}

	r.record(h.hidden)
	r.out.write(h.before)
	r.out.writeValue(value)
	r.out.write(h.after)
}

// asRequested returns a placeholder without the brackets that a link would need, if the request has the
// value without them.
func (r *restorer) asRequested(h spelling) spelling {
	plain := spelling{hidden: h.hidden, size: h.size}
	switch {
	case h.before == "":
	case h.before == "[" && r.request.contains(h.Value+"("):
		plain.size += len("]")
		return plain
	case h.before != "[":
		plain.before = strings.Replace(h.before, "<", "", 1)
		plain.after = ")"
		if r.request.contains(plain.before + h.Value + plain.after) {
			return plain
		}
	}
	return h
}

func (r *restorer) follow(text string) {
	for i := range len(text) {
		r.json.feed(text[i])
	}
}

func (r *restorer) record(h *hidden) {
	r.any = true
	if r.listed[h] {
		return
	}
	if r.listed == nil {
		r.listed = map[*hidden]bool{}
	}
	r.listed[h], r.restored = true, append(r.restored, h)
}

// take returns the values that were restored since its last call.
func (r *restorer) take() []*hidden {
	restored := r.restored
	r.restored, r.listed = nil, nil
	return restored
}

// err returns an error once the values have exceeded maxRestored.
func (r *restorer) err() error {
	if r.size <= maxRestored {
		return nil
	}
	return fault.New(fault.PayloadTooLarge,
		"Failed to restore redacted values in the model's response: the values exceed %d bytes in total; request a shorter "+
			"response.", maxRestored)
}

// arguments restores the strings of a tool call's arguments, and leaves all else as it is. A
// placeholder is always a string, so one that stands for a number becomes a number again where the
// tool's schema asks for one.
func (r *restorer) arguments(raw, schema json.RawMessage) json.RawMessage {
	if !rawjson.Valid(raw) {
		return json.RawMessage(r.whole(string(raw)))
	}
	var out json.RawMessage
	var member string
	var numeric map[string]bool
	copied := 0
	for token := range rawjson.Tokens(raw) {
		if token.Kind != '"' {
			continue
		}
		text := strictjson.Unquote(raw[token.From:token.To])
		if token.Name {
			member = text
		}
		if restored := r.whole(text); restored != text {
			literal := rawjson.Quote(restored)
			if !token.Name && isNumber(restored) {
				if numeric == nil {
					numeric = numericMembers(schema)
				}
				if numeric[member] {
					literal = []byte(restored)
				}
			}
			out, copied = append(append(out, raw[copied:token.From]...), literal...), token.To
		}
	}
	if out == nil {
		return raw
	}
	return append(out, raw[copied:]...)
}

func isNumber(s string) bool { return s != "" && is(s[0], cDigit) && json.Valid([]byte(s)) }

func validInString(s string) bool { return json.Valid([]byte(`"` + s + `"`)) }

// schemaNode is the part of a JSON Schema that says which members are numbers.
type schemaNode struct {
	Type       json.RawMessage       `json:"type"`
	Properties map[string]schemaNode `json:"properties"`
	Items      *schemaNode           `json:"items"`
}

// numericMembers returns the names of the members that take numbers, and nowhere strings.
func numericMembers(schema json.RawMessage) map[string]bool {
	var root schemaNode
	_ = json.Unmarshal(schema, &root) // what has another form names no number
	numeric := map[string]bool{}
	var visit func(name string, node *schemaNode)
	visit = func(name string, node *schemaNode) {
		switch typ := string(node.Type); {
		case strings.Contains(typ, "string"):
			numeric[name] = false
		case strings.Contains(typ, "integer"), strings.Contains(typ, "number"):
			if _, decided := numeric[name]; !decided {
				numeric[name] = true
			}
		}
		if node.Items != nil {
			visit(name, node.Items)
		}
		for name, property := range node.Properties {
			visit(name, &property)
		}
	}
	visit("", &root)
	return numeric
}

// quoting follows a text and knows whether its end is inside a JSON string, where a value has to be
// escaped. The JSON may be the whole text, or stand in a code fence, a sentence or a command.
type quoting struct {
	begun     bool // something other than white space has been seen
	depth     int  // of open objects and arrays
	inString  bool
	backslash bool
}

func (q *quoting) feed(c byte) {
	switch {
	case c == '\n': // no JSON string has one, so that was some other quote
		q.inString, q.backslash = false, false
	case q.backslash:
		q.backslash = false
	case q.inString:
		q.inString, q.backslash = c != '"', c == '\\'
	case c == '"':
		q.inString = q.depth > 0 || !q.begun
	case c == '{' || c == '[':
		q.depth++
	case c == '}' || c == ']':
		q.depth = max(q.depth-1, 0)
	}
	q.begun = q.begun || c > ' '
}
