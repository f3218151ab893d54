package schema

import (
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
)

// The parts of a pattern that llama.cpp translates correctly. They match neither a quote nor a
// backslash, which its grammar would write unescaped into a JSON string.
const (
	literalPart = `[\w !#%&',/:;<=>@~-]|\\[$.*+?()\[\]{}|]`
	classPart   = `\[-?(?:[a-z]-[a-z]|[A-Z]-[A-Z]|\d-\d|[\w !#$%&'()*+,./:;<=>?@|~])+-?\]`
	repeatPart  = `(?:[*+?]|\{\d{1,3}(?:,\d{0,3})?\})?`
)

var grammarPattern = regexp.MustCompile(
	`^\^(?:(?:` + literalPart + `|` + classPart + `|\))` + repeatPart + `|\((?:\?:)?|\|)*\$$`)

const (
	// maxRepetitions is the largest bound on a length that is kept. llama.cpp fails at 2,000.
	maxRepetitions = 1000
	// maxPattern is the length of the longest pattern that is kept.
	maxPattern = 1000
)

// ForLlamaCpp returns a schema that llama.cpp can turn into a grammar; LM Studio and Ollama use the
// same code. Given other patterns or larger bounds, these servers refuse the request, silently drop
// the grammar, crash or hang. Such keywords are moved into the description.
func ForLlamaCpp(raw json.RawMessage) json.RawMessage { return forLlamaCpp(raw, 0) }

func forLlamaCpp(raw json.RawMessage, depth int) json.RawMessage {
	if string(raw) == "true" { // the server knows only the other spelling of "any value"
		return json.RawMessage("{}")
	}
	var o object
	if depth > maxDepth || json.Unmarshal(raw, &o) != nil {
		return raw
	}
	if o.get("pattern") != nil && !fitsGrammar(o.text("pattern")) {
		o.note("pattern", o.take("pattern"))
	}
	for _, keyword := range []string{"minLength", "maxLength", "minItems", "maxItems"} {
		if n, _ := strconv.ParseFloat(string(o.get(keyword)), 64); n > maxRepetitions {
			o.note(keyword, o.take(keyword))
		}
	}
	o.mapSubschemas(func(inner json.RawMessage) json.RawMessage { return forLlamaCpp(inner, depth+1) })
	return encode(o)
}

// fitsGrammar reports whether llama.cpp translates a pattern correctly.
func fitsGrammar(pattern string) bool {
	if len(pattern) > maxPattern || !grammarPattern.MatchString(pattern) {
		return false
	}
	_, err := regexp.Compile(pattern) // checks the parentheses, and limits nested repetitions to 1,000
	return err == nil
}

// mapSubschemas replaces each schema directly within o by what change returns for it.
func (o object) mapSubschemas(change func(json.RawMessage) json.RawMessage) {
	for i := range o {
		switch m := &o[i]; m.Name {
		case "properties", "$defs", "definitions":
			var named object
			if json.Unmarshal(m.Value, &named) == nil {
				for j := range named {
					named[j].Value = change(named[j].Value)
				}
				m.Value = encode(named)
			}
		case "items", "prefixItems", "anyOf", "oneOf", "allOf", "additionalProperties":
			var list []json.RawMessage
			switch {
			case strings.HasPrefix(string(m.Value), "[") && json.Unmarshal(m.Value, &list) == nil:
				for j := range list {
					list[j] = change(list[j])
				}
				m.Value = encode(list)
			case m.Name != "additionalProperties" || string(m.Value) != "true":
				m.Value = change(m.Value)
			}
		}
	}
}
