package mcp

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
)

// textSchema is the input of an agent without an input schema.
const textSchema = `{"type":"object",
	"properties":{"text":{"type":"string","description":"The task or the question for the agent."}},
	"required":["text"],"additionalProperties":false}`

// unfinishedSchema is what every result of the type unfinished fits.
const unfinishedSchema = `{"description":"The run is unfinished; next says how to continue.","type":"object",
	"properties":{"run_id":{"type":"string"},"next":{"type":"string"},
		"status":{"enum":["working","input_required","approval_required"]}},
	"required":["run_id","status","next"]}`

// schema is a JSON Schema by keyword.
type schema map[string]json.RawMessage

// parseSchema returns the keywords of raw. A boolean schema becomes the equivalent object.
func parseSchema(raw json.RawMessage) schema {
	var s schema
	switch {
	case string(raw) == "false":
		return schema{"not": json.RawMessage("{}")}
	case json.Unmarshal(raw, &s) != nil || s == nil:
		return schema{}
	}
	return s
}

// encode returns the JSON of a value that consists of valid JSON.
func encode(v any) json.RawMessage {
	raw, _ := rawjson.Marshal(v)
	return raw
}

func (s schema) isObject() bool { return string(s["type"]) == `"object"` }

// wrapsInput reports whether the tool's arguments are {"value": …}. MCP requires an object, and model
// vendors refuse one with alternatives at its top.
func (s schema) wrapsInput() bool {
	keywords := []string{"anyOf", "oneOf", "allOf", "not", "enum", "$ref"}
	combined := slices.ContainsFunc(keywords, func(k string) bool { return s[k] != nil })
	return combined || !s.isObject() && (s["type"] != nil || s["properties"] == nil)
}

// wrapped returns the schema of an object whose member "value" fits the schema raw.
func wrapped(raw json.RawMessage) json.RawMessage {
	return json.RawMessage(`{"type":"object","properties":{"value":` + string(raw) + `},"required":["value"]}`)
}

// inputSchema returns the schema of a tool's arguments for the input schema of its agent.
func inputSchema(raw json.RawMessage) json.RawMessage {
	if len(raw) == 0 {
		return json.RawMessage(textSchema)
	}
	s := parseSchema(raw)
	if s.wrapsInput() {
		return wrapped((&embedding{at: "/properties/value", input: true}).rewrite(raw))
	}
	properties := parseSchema(s["properties"]) // some vendors insist on the keyword
	for name, property := range properties {
		if property[0] != '{' { // the TypeScript SDK refuses the whole list for a boolean here
			properties[name] = encode(parseSchema(property))
		}
	}
	s["type"], s["properties"] = json.RawMessage(`"object"`), encode(properties)
	return encode(s)
}

// outputSchema returns the schema of a tool's structured results for the output schema of its agent.
// It returns nil if there is none, or if clients might not be able to compile it.
func outputSchema(raw json.RawMessage) json.RawMessage {
	if len(raw) == 0 {
		return nil
	}
	e := &embedding{at: "/anyOf/0"}
	var answer json.RawMessage
	if parseSchema(raw).isObject() {
		answer = e.rewrite(raw)
	} else {
		e.at += "/properties/value"
		answer = wrapped(e.rewrite(raw))
	}
	if e.unportable {
		return nil
	}
	return json.RawMessage(`{"type":"object","anyOf":[` + string(answer) + `,` + unfinishedSchema + `]}`)
}

// embedding rewrites a schema for a place within another one.
type embedding struct {
	at    string // the JSON pointer of that place
	depth int    // of the subschema that is being rewritten; 1 for the root
	// input is set for an input schema. It is never omitted, so all its references must stay intact.
	input bool
	// unportable is set if the schema has something that a validator for draft 7 with the regular
	// expressions of ECMAScript rejects or reads otherwise. Clients use such a validator, and fail to
	// list any tool if one schema doesn't compile.
	unportable bool
}

// rewrite returns a schema or a list of schemas with adjusted references. It drops "format", which
// the node doesn't enforce and clients do. An output schema also loses unknown keywords, to which a
// client may give a meaning.
func (e *embedding) rewrite(raw json.RawMessage) json.RawMessage {
	var list []json.RawMessage
	if len(raw) > 0 && raw[0] == '[' && json.Unmarshal(raw, &list) == nil {
		for i := range list {
			list[i] = e.rewrite(list[i])
		}
		return encode(list)
	}
	if len(raw) == 0 || raw[0] != '{' {
		return raw
	}
	e.depth++
	defer func() { e.depth-- }()
	s := parseSchema(raw)
	for keyword, value := range s {
		var text string
		_ = json.Unmarshal(value, &text)
		switch keyword {
		case "$schema", "$id", "format":
			e.unportable = e.unportable || keyword == "$id" && e.depth > 1 || strings.Contains(text, "/draft-04/")
			delete(s, keyword)
		case "enum":
			e.unportable = e.unportable || string(encode(value)) == "[]"
		case "$ref":
			e.unportable = e.unportable || !portableRef.MatchString(text) || strings.Contains(strings.ToUpper(text), "%2F")
			if text == "#" || strings.HasPrefix(text, "#/") {
				s[keyword] = encode("#" + e.at + text[1:])
			}
		case "pattern":
			e.unportable = e.unportable || !isPortablePattern(text)
		case "id", "nullable", "$async", "$anchor", "$dynamicRef", "$recursiveRef", "minContains":
			e.unportable = true
		case "items", "prefixItems", "additionalItems", "unevaluatedItems", "contains", "additionalProperties",
			"unevaluatedProperties", "propertyNames", "allOf", "anyOf", "oneOf", "not", "if", "then", "else":
			e.unportable = e.unportable || keyword == "prefixItems" && s["items"] != nil
			s[keyword] = e.rewrite(value)
		case "properties", "patternProperties", "$defs", "definitions", "dependentSchemas", "dependencies":
			members := parseSchema(value)
			for name := range members {
				e.unportable = e.unportable || keyword == "patternProperties" && !isPortablePattern(name)
				members[name] = e.rewrite(members[name])
			}
			s[keyword] = encode(members)
		default:
			if !e.input && !slices.Contains(plainKeywords, keyword) {
				delete(s, keyword)
			}
		}
	}
	return encode(s)
}

// plainKeywords are the known keywords whose values are no schemas, and need no rewriting.
var plainKeywords = []string{
	"type", "const", "required", "dependentRequired", "multipleOf", "minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum",
	"minLength", "maxLength", "minItems", "maxItems", "uniqueItems", "maxContains", "minProperties", "maxProperties",
	"title", "description", "default", "examples", "deprecated", "readOnly", "writeOnly", "$comment",
	"contentEncoding", "contentMediaType",
}

// portableRef matches the references to places that rewrite visits.
var portableRef = regexp.MustCompile(`^#(/(` +
	`items|additionalItems|unevaluatedItems|contains|additionalProperties|unevaluatedProperties|propertyNames|not|if|then|else|` +
	`(items|prefixItems|allOf|anyOf|oneOf)/\d+|` +
	`(properties|patternProperties|\$defs|definitions|dependentSchemas|dependencies)/[^/]*))*$`)

// isPortablePattern reports whether ECMAScript's Unicode mode reads a regular expression as Go does.
func isPortablePattern(pattern string) bool {
	return portablePattern.MatchString(pattern) && !repeatedAnchor.MatchString(escapeOrClass.ReplaceAllString(pattern, "a"))
}

var (
	// repeatedAnchor matches a quantifier after ^ or $, which only Go allows.
	repeatedAnchor = regexp.MustCompile(`[$^][*+?{]`)
	escapeOrClass  = regexp.MustCompile(portableEscape + `|` + portableClass)
)

// portablePattern matches the regular expressions whose syntax Go shares with ECMAScript's Unicode mode.
var portablePattern = regexp.MustCompile(`^(?:` +
	`[^\\\[\]{}(]|` + portableEscape + `|` + portableRepetition + `|` + // a character, or a repetition
	`\(+(?:\?:|[^?\\\[\]{}(]|` + portableEscape + `|` + portableClass + `)|` + // a group without flags or a name
	portableClass + `)*$`)

const (
	// Go takes a count with a leading zero for literal text.
	portableRepetition = `\{(?:0|[1-9]\d*)(?:,(?:0|[1-9]\d*)?)?\}`

	portableEscape = `\\[dDwWsSnrt.*+?()\[\]{}|^$\\/]`
	portableClass  = `\[\^?-?(?:[^\\\[\]-](?:-[^\\\[\]-])?|\\-|` + portableEscape + `)+-?\]`
)
