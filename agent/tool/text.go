package tool

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"unicode/utf8"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
)

// MaxOutput is the maximum size of a tool's output, in bytes of JSON; longer output is truncated.
const MaxOutput = 256 << 10

// encodedLen returns how many bytes payload.AppendString writes for the first character of s, and how many bytes that character has
// in s.
func encodedLen(s string) (encoded, size int) {
	c := s[0]
	switch {
	case c >= utf8.RuneSelf:
		r, size := utf8.DecodeRuneInString(s)
		if r == utf8.RuneError && size == 1 {
			return 6, 1
		}
		return size, size
	case c == '"' || c == '\\' || c == '\n' || c == '\r' || c == '\t':
		return 2, 1
	case c < ' ':
		return 6, 1
	}
	return 1, 1
}

// CutText returns the longest prefix of s that takes at most limit bytes as a JSON string, and whether s was truncated.
func CutText(s string, limit int) (string, bool) {
	if 6*len(s)+2 <= limit {
		return s, false
	}
	total := 2
	for i := 0; i < len(s); {
		encoded, size := encodedLen(s[i:])
		if total += encoded; total > limit {
			return s[:i], true
		}
		i += size
	}
	return s, false
}

// EncodedLen returns the size of s as a JSON string, in bytes.
func EncodedLen(s string) int {
	total := 2
	for i := 0; i < len(s); {
		encoded, size := encodedLen(s[i:])
		total += encoded
		i += size
	}
	return total
}

// maxNesting limits the nesting of a tool's input and output. They are stored in journals, inside an event, and must be accepted
// by other clusters, which limit the depth to 64.
const maxNesting = 48

// Line converts valid JSON into the form that journals store: a single line of valid UTF-8, without spaces between its parts. So what
// is compared with it later, as an approval is, is the same before and after. It returns false if raw is nested too deeply.
func Line(raw json.RawMessage) (json.RawMessage, bool) {
	raw, _ = jsontext.AppendFormat(nil, raw, // a copy of raw if it isn't valid
		jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true), jsontext.PreserveRawStrings(true))
	if !utf8.Valid(raw) { // encoding/json accepts invalid UTF-8 within strings
		raw = bytes.ToValidUTF8(raw, []byte("\ufffd"))
	}
	return raw, !rawjson.Deeper(raw, maxNesting)
}

// Cut returns raw in the form that journals store, if that has at most MaxOutput bytes. Otherwise it returns the beginning of the
// text as a JSON string, and true. JSON that is nested too deeply is also returned as a string. raw must be valid JSON.
func Cut(raw json.RawMessage) (json.RawMessage, bool) {
	raw, shallow := Line(raw)
	if len(raw) <= MaxOutput && shallow {
		return raw, false
	}

	var content string
	if raw[0] == '"' && json.Unmarshal(raw, &content) == nil { // a string must not be encoded twice
		if EncodedLen(content) <= MaxOutput { // only needless escapes have made it too long
			return payload.AppendString(nil, content), false
		}
		raw = json.RawMessage(content)
	}

	// Policy can't decode the escapes of JSON that has lost its end, so they must not hide anything.
	head, cut := CutText(string(strictjson.Readable(raw)), MaxOutput)
	mayLackEnd := len(content) >= maxResponse // even if it fits without its escapes
	return payload.AppendString(nil, head), cut || mayLackEnd
}
