package rule

import (
	"encoding/json"
	"regexp"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
)

// A pattern such as ^.*DROP.*$ fails on any text of several lines. That is safe where the pattern
// permits something, but under "not" or "oneOf" its failure can make a rule match. So a value with
// line breaks must also match a second schema, in which such patterns are widened.

// lineBreaks are the characters at which some program begins a new line, in ascending order.
const lineBreaks = "\n\v\f\r\u0085\u2028\u2029"

// hasLineBreak reports whether a string in value has several lines.
func hasLineBreak(value json.RawMessage) bool {
	for token := range rawjson.Tokens(value) {
		if token.Kind == '"' && strings.ContainsAny(strictjson.Unquote(value[token.From:token.To]), lineBreaks) {
			return true
		}
	}
	return false
}

// widening says how patterns are widened. The dot always matches a line break.
type widening struct {
	// anchors makes ^ and $ match at each line.
	anchors bool
}

// surely returns a schema that matches only what s matches whether or not its patterns are widened.
func (w widening) surely(s schema) schema {
	out := mapSubschemas(s, w.surely)
	if s["not"] != nil {
		out["not"] = mapSchema(s["not"], w.possibly)
	}

	if s["oneOf"] != nil { // one alternative surely matches, and no other possibly does
		out["oneOf"] = mapList(s["oneOf"], w.possibly)
		out.require(schema{"anyOf": mapList(s["oneOf"], w.surely)})
	}
	return out
}

// possibly returns a schema that matches at least what s matches with or without widened patterns.
func (w widening) possibly(s schema) schema {
	out := mapSubschemas(s, w.possibly)
	if s["pattern"] != nil {
		out["pattern"] = w.pattern(s["pattern"])
	}

	if s["oneOf"] != nil {
		delete(out, "oneOf")
		out.require(schema{"anyOf": mapList(s["oneOf"], w.possibly)})
	}
	return out
}

// patternToken matches the parts of a pattern that are a dot or an anchor, or may contain one.
var patternToken = regexp.MustCompile(`(?s)` + strings.Join([]string{
	`\\Q.*?(?:\\E|\z)`, // quoted text
	`\\[pP]\{[^}]*\}`,  // a Unicode class
	`\\.`,              // another escape
	`\[\^?\]?(?:\[:\^?[a-z]+:\]|\\.|[^\]])*\]`, // a class in brackets
	`[.^$]`,
}, "|"))

// pattern widens a valid pattern. It edits the text, because a parsed pattern prints each Unicode class
// as thousands of characters.
func (w widening) pattern(raw json.RawMessage) json.RawMessage {
	return rawjson.MustMarshal(patternToken.ReplaceAllStringFunc(strictjson.Unquote(raw), w.widen))
}

// widen returns the replacement for a patternToken. Its anchors know all lineBreaks, and not only the line feed.
func (w widening) widen(token string) string {
	begins := token == `^` || token == `\A`
	ends := token == `$` || token == `\z`

	switch {
	case token == `.`:
		return `(?s:.)`
	case begins && w.anchors:
		return `(?m:^|[` + lineBreaks + `])`
	case ends && w.anchors:
		return `(?m:$|[` + lineBreaks + `])`
	}
	return token
}

// require adds a condition to s.
func (s schema) require(condition schema) {
	var all []schema
	_ = json.Unmarshal(s["allOf"], &all) // it may be absent
	s["allOf"] = rawjson.MustMarshal(append(all, condition))
}

// mapSubschemas returns a copy of s in which change has replaced each subschema that can only narrow s.
func mapSubschemas(s schema, change func(schema) schema) schema {
	out := make(schema, len(s))
	for keyword, value := range s {
		switch keyword {
		case "items", "contains":
			value = mapSchema(value, change)
		case "allOf", "anyOf":
			value = mapList(value, change)
		case "properties":
			value = mapProperties(value, change)
		}
		out[keyword] = value
	}
	return out
}

// The next functions get parts of a rule that Compile has accepted, which decode without errors.

func mapSchema(raw json.RawMessage, change func(schema) schema) json.RawMessage {
	var s schema
	_ = json.Unmarshal(raw, &s)
	return rawjson.MustMarshal(change(s))
}

func mapList(raw json.RawMessage, change func(schema) schema) json.RawMessage {
	var list []schema
	_ = json.Unmarshal(raw, &list)

	for i := range list {
		list[i] = change(list[i])
	}
	return rawjson.MustMarshal(list)
}

func mapProperties(raw json.RawMessage, change func(schema) schema) json.RawMessage {
	var properties map[string]schema
	_ = json.Unmarshal(raw, &properties)

	for name, s := range properties {
		properties[name] = change(s)
	}
	return rawjson.MustMarshal(properties)
}
