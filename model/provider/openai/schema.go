package openai

import (
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/internal/rawjson"
)

// maxSchemaDepth is how deep schemas are changed; what lies deeper stays as it is.
const maxSchemaDepth = 64

// toolSchema returns the JSON Schema of a tool's arguments as services want it: it is an object's, and objects have properties. If open is
// set, additionalProperties is left out where it is false. The members keep their order, because models fill in properties in the order in
// which they read them.
func toolSchema(schema json.RawMessage, open bool) json.RawMessage {
	list, err := rawjson.Members(schema)
	if len(schema) > 0 && err != nil {
		return schema
	}
	if !slices.ContainsFunc(list, func(m rawjson.Member) bool { return m.Name == "type" }) {
		list = append([]rawjson.Member{{Name: "type", Value: json.RawMessage(`"object"`)}}, list...)
	}
	return adapted(rawjson.Object(list), open, 0)
}

// adapted returns a schema, and those in it, in the form that toolSchema describes.
func adapted(schema json.RawMessage, open bool, depth int) json.RawMessage {
	list, err := rawjson.Members(schema)
	if err != nil || depth > maxSchemaDepth {
		return schema
	}
	kind, hasProperties := "", false
	kept := list[:0]
	for _, m := range list {
		switch m.Name {
		case "type":
			_ = json.Unmarshal(m.Value, &kind) // a list of types needs no properties
		case "additionalProperties":
			if open && string(m.Value) == "false" {
				continue
			}
		case "properties", "$defs", "definitions":
			hasProperties = hasProperties || m.Name == "properties"
			if inner, err := rawjson.Members(m.Value); err == nil {
				for i := range inner {
					inner[i].Value = adapted(inner[i].Value, open, depth+1)
				}
				m.Value = rawjson.Object(inner)
			}
		case "items":
			m.Value = adapted(m.Value, open, depth+1)
		}
		kept = append(kept, m)
	}
	if kind == "object" && !hasProperties {
		kept = append(kept, rawjson.Member{Name: "properties", Value: json.RawMessage(`{}`)})
	}
	return rawjson.Object(kept)
}
