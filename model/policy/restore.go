package policy

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model"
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
	urls  *urlGuard  // nil if values are restored in addresses too
	buyer *buyerView // nil if all values are restored
	size  int        // of the values so far
	limit int        // of size; 0 means maxRestored
	// restored lists the values since the last call of take, each once.
	restored []model.Restored
	listed   map[*hidden]bool
}

// push returns as much of the text as is decided. final means that the text ends with this piece.
func (r *restorer) push(piece string, final bool) string {
	if len(r.vault.labels) == 0 {
		return piece
	}
	text := r.held + piece
	var out strings.Builder
	at, copied := 0, 0
	for at < len(text) {
		h, more := r.vault.placeholderAt(text[at:], final)
		if more {
			break
		}
		if h.hidden == nil || r.size > cmp.Or(r.limit, maxRestored) {
			r.skip(text[at : at+1])
			at++
			continue
		}
		if !r.buyer.shows(h.hidden) || !r.urls.admits(h.before, h.Value) {
			r.skip(text[at : at+h.size])
			at += h.size
			continue
		}
		value := h.Value
		if r.json.inString {
			value = h.escaped
		}
		out.WriteString(text[copied:at])
		out.WriteString(h.before + value + h.after)
		r.record(h.hidden)
		for i := range len(h.before) {
			r.json.feed(h.before[i])
		}
		r.json.feed('x') // a value counts as a word, whatever it contains
		r.urls.feed(h.before)
		r.urls.feedValue(value)
		r.urls.feed(h.after)
		at += h.size
		copied = at
	}
	if r.held = text[at:]; final {
		r.json = quoting{}
	}
	if copied == 0 {
		return text[:at]
	}
	out.WriteString(text[copied:at])
	return out.String()
}

// skip follows a text that stays as it is.
func (r *restorer) skip(text string) {
	for i := range len(text) {
		r.json.feed(text[i])
	}
	r.urls.feed(text)
}

func (r *restorer) record(h *hidden) {
	r.size += len(h.escaped)
	if r.listed[h] {
		return
	}
	if r.listed == nil {
		r.listed = map[*hidden]bool{}
	}
	r.listed[h], r.restored = true, append(r.restored, h.Restored)
}

// take returns the values that were restored since its last call.
func (r *restorer) take() []model.Restored {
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
		return json.RawMessage(r.push(string(raw), true))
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
		if restored := r.push(text, true); restored != text {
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
