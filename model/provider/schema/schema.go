package schema

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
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

// NeedsFlattening reports whether a tool's schema has a keyword at its top that Arguments removes.
func NeedsFlattening(raw json.RawMessage) bool {
	members, _ := rawjson.Members(raw)
	return slices.ContainsFunc(members, func(m rawjson.Member) bool { return notAtTop(m.Name) })
}

// notAtTop reports whether services refuse a keyword at the top of a tool's schema.
func notAtTop(keyword string) bool {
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
