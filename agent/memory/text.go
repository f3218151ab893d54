package memory

import (
	"bytes"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
)

// maxEmbedded limits how much of a value's text is embedded, in bytes.
const maxEmbedded = 32 << 10

// leaves calls visit with the text of each string and number in compact JSON, except for member names. It stops when visit
// returns false.
func leaves(value []byte, visit func(text []byte) bool) {
	for token := range rawjson.Tokens(value) {
		text := value[token.From:token.To]
		switch {
		case token.Name, token.Kind != '"' && token.Kind != '0':
			continue
		case bytes.IndexByte(text, '\\') >= 0:
			text = []byte(strictjson.Unquote(text))
		case token.Kind == '"':
			text = text[1 : len(text)-1]
		}
		if !visit(text) {
			return
		}
	}
}

// textOf joins the texts of a value, up to limit bytes.
func textOf(value []byte, limit int) string {
	var b strings.Builder
	leaves(value, func(text []byte) bool {
		if b.Len() > 0 {
			b.WriteByte(' ')
		}
		if room := limit - b.Len(); len(text) > room {
			for room > 0 && !utf8.RuneStart(text[room]) {
				room--
			}
			b.Write(text[:max(room, 0)])
			return false
		}
		b.Write(text)
		return true
	})
	return norm.NFC.String(strings.TrimSpace(b.String()))
}

// hasMoreText reports whether textOf cuts the text of a value at limit.
func hasMoreText(value []byte, limit int) bool {
	size := -1 // the first text has no space before it
	leaves(value, func(text []byte) bool {
		size += 1 + len(text)
		return size <= limit
	})

	return size > limit
}

// normalized returns a JSON value with its texts in the form in which equal words are equal.
func normalized(v any) any {
	switch v := v.(type) {
	case string:
		return norm.NFC.String(v)
	case []any:
		out := make([]any, len(v))
		for i, item := range v {
			out[i] = normalized(item)
		}
		return out
	case map[string]any:
		out := make(map[string]any, len(v))
		for name, member := range v {
			out[norm.NFC.String(name)] = normalized(member)
		}
		return out
	}
	return v
}
