package schema

import (
	"encoding/json"
	"slices"
	"strings"
)

// Arguments returns the schema of a tool's arguments for services that want an object at the top: without alternatives there, and with
// properties even if there are none.
func Arguments(raw json.RawMessage) json.RawMessage {
	var o object
	if json.Unmarshal(raw, &o) != nil {
		o = nil
	}
	if o.text("type") != "object" {
		o.take("type")
		o = append(object{{Name: "type", Value: encode("object")}}, o...)
	}
	var all []object
	for _, keyword := range []string{"anyOf", "oneOf", "allOf"} {
		if alternatives := o.take(keyword); alternatives != nil {
			o.note(keyword, alternatives)
			var list []object
			_ = json.Unmarshal(alternatives, &list) // an invalid list has no properties
			all = append(all, list...)
		}
	}
	if len(all) > 0 {
		o.merge(all)
	}
	for _, keyword := range []string{"enum", "const", "not"} {
		if value := o.take(keyword); value != nil {
			o.note(keyword, value)
		}
	}
	if o.get("properties") == nil {
		o.set("properties", json.RawMessage("{}"))
	}
	return encode(o)
}

// NotAtTop reports whether services refuse a keyword at the top of a tool's schema. Arguments removes these.
func NotAtTop(keyword string) bool {
	return slices.Contains([]string{"anyOf", "oneOf", "allOf", "enum", "const", "not"}, keyword)
}

// merge adds the properties of alternatives, or of the definitions that they refer to, that o doesn't have yet.
func (o *object) merge(alternatives []object) {
	definitions := map[string]json.RawMessage{}
	for _, section := range []string{"$defs", "definitions"} {
		for _, m := range o.members(section) {
			definitions["#/"+section+"/"+m.Name] = m.Value
		}
	}
	var merged object
	known := map[string]bool{}
	for _, a := range append([]object{*o}, alternatives...) {
		if ref := a.text("$ref"); definitions[ref] != nil {
			a = nil
			_ = json.Unmarshal(definitions[ref], &a) // an invalid one has no properties
			delete(definitions, ref)
		}
		for _, m := range a.members("properties") {
			if !known[m.Name] {
				merged, known[m.Name] = append(merged, m), true
			}
		}
	}
	o.set("properties", encode(merged))
}

// unchecked are the keywords that services with a grammar for their answers refuse.
var unchecked = []string{
	"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf", "minLength", "maxLength", "pattern", "maxItems", "uniqueItems",
	"contains", "minContains", "maxContains", "prefixItems", "minProperties", "maxProperties", "patternProperties", "propertyNames",
	"dependentRequired", "dependentSchemas", "dependencies", "if", "then", "else", "not", "unevaluatedProperties", "unevaluatedItems",
}

// formats are the string formats that these services know.
var formats = []string{"date-time", "time", "date", "duration", "email", "hostname", "uri", "ipv4", "ipv6", "uuid"}

// maxDepth limits the nesting of a schema.
const maxDepth = 64

// Closed returns a schema for services that write an answer by a grammar: every object lists all of its properties, and what a grammar
// can't check becomes part of a description. It returns false if the schema allows objects with any keys, which no grammar can express.
func Closed(raw json.RawMessage) (json.RawMessage, bool) { return closed(raw, 0) }

func closed(raw json.RawMessage, depth int) (json.RawMessage, bool) {
	var o object
	if depth > maxDepth || json.Unmarshal(raw, &o) != nil { // also true and false, which are schemas
		return nil, false
	}
	if alternatives := o.take("oneOf"); alternatives != nil {
		if o.get("anyOf") != nil {
			return nil, false
		}
		o.set("anyOf", alternatives)
	}
	for _, keyword := range unchecked {
		if value := o.take(keyword); value != nil {
			o.note(keyword, value)
		}
	}
	if f := o.text("format"); f != "" && !slices.Contains(formats, f) {
		o.note("format", o.take("format"))
	}
	if n := string(o.get("minItems")); n != "" && n != "0" && n != "1" {
		o.note("minItems", o.take("minItems"))
	}
	if o.text("type") == "object" || o.get("properties") != nil {
		if more := string(o.get("additionalProperties")); o.get("properties") == nil || more != "" && more != "false" && more != "true" {
			return nil, false
		}
		o.set("additionalProperties", json.RawMessage("false"))
	}
	return o.inside(depth)
}

// inside closes the schemas within o.
func (o object) inside(depth int) (json.RawMessage, bool) {
	for i := range o {
		var ok bool
		switch m := &o[i]; m.Name {
		case "properties", "$defs", "definitions":
			var inner object
			if json.Unmarshal(m.Value, &inner) != nil {
				return nil, false
			}
			for j := range inner {
				if inner[j].Value, ok = closed(inner[j].Value, depth+1); !ok {
					return nil, false
				}
			}
			m.Value = encode(inner)
		case "anyOf", "allOf":
			var list []json.RawMessage
			if json.Unmarshal(m.Value, &list) != nil {
				return nil, false
			}
			for j := range list {
				if list[j], ok = closed(list[j], depth+1); !ok {
					return nil, false
				}
			}
			m.Value = encode(list)
		case "items":
			if m.Value, ok = closed(m.Value, depth+1); !ok {
				return nil, false
			}
		}
	}
	return encode(o), true
}

// Answer returns the schema that an answer must have according to a response format of OpenAI's kind, nil if any JSON object will do, and
// false if the answer is ordinary text.
func Answer(format json.RawMessage) (json.RawMessage, bool) {
	var f struct {
		Type       string `json:"type"`
		JSONSchema struct {
			Schema json.RawMessage `json:"schema"`
		} `json:"json_schema"`
	}
	if len(format) == 0 || json.Unmarshal(format, &f) != nil {
		return nil, false
	}
	switch f.Type {
	case "json_schema":
		return f.JSONSchema.Schema, true
	case "json_object":
		return nil, true
	}
	return nil, false
}

// Instruction tells a model in words what its answer must be, for models that can't be forced. schema may be nil.
func Instruction(schema json.RawMessage) string {
	var b strings.Builder
	b.WriteString("Answer with one JSON object and nothing else: no other text, and no code fence.")
	if schema != nil {
		b.WriteString(" It must be valid by this JSON Schema:\n")
		b.Write(schema)
	}
	return b.String()
}
