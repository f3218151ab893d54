package openai

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model/provider/schema"
)

// maxSchemaDepth is how deep schemas are changed; what lies deeper stays as it is.
const maxSchemaDepth = 64

// schemaForm says how a service wants the schemas of tools: see toolSchema and schema.ForLlamaCpp.
type schemaForm struct{ open, grammar bool }

// of returns a schema in this form.
func (f schemaForm) of(cache *memo.Memo, raw json.RawMessage) json.RawMessage {
	return memo.Bytes(cache, f, raw, func() json.RawMessage {
		if f.grammar {
			return schema.ForLlamaCpp(toolSchema(raw, f.open))
		}
		if conforms(raw, f.open) {
			return raw
		}
		if needsFlattening(raw) {
			return toolSchema(schema.Arguments(raw), f.open)
		}
		return toolSchema(raw, f.open)
	})
}

// needsFlattening reports whether a schema has alternatives or the like at its top.
func needsFlattening(raw json.RawMessage) bool {
	members, _ := rawjson.Members(raw)
	return slices.ContainsFunc(members, func(m rawjson.Member) bool { return schema.NotAtTop(m.Name) })
}

// toolSchema returns the JSON Schema of a tool's arguments as services want it: it is an object's,
// objects have properties, and arrays have items. If open is set, additionalProperties is left out
// where it is false. The members keep their order, because models fill in properties in the order
// in which they read them.
func toolSchema(schema json.RawMessage, open bool) json.RawMessage {
	if conforms(schema, open) {
		return schema
	}
	list, err := rawjson.Members(schema)
	if len(schema) > 0 && err != nil {
		return schema
	}
	if !slices.ContainsFunc(list, func(m rawjson.Member) bool { return m.Name == "type" }) {
		list = append([]rawjson.Member{{Name: "type", Value: json.RawMessage(`"object"`)}}, list...)
	}
	return adapted(rawjson.Object(list), open, 0)
}

// conforms reports in a single pass that toolSchema has nothing to change, as with most schemas. It
// takes every object for a schema, so it may also return false for one that conforms.
func conforms(raw json.RawMessage, open bool) bool {
	type object struct{ typed, isObject, hasProperties, isArray, hasItems bool }
	objects := make([]object, 0, 16)
	d := jsontext.NewDecoder(bytes.NewBuffer(raw), jsontext.AllowDuplicateNames(true))
	for {
		if kind, n := d.StackIndex(d.StackDepth()); kind == '{' && n%2 == 0 && d.PeekKind() == '"' {
			name, err := d.ReadValue()
			if err != nil || bytes.IndexByte(name, '\\') >= 0 || len(objects) == 1 && schema.NotAtTop(string(name[1:len(name)-1])) {
				return false
			}
			switch o := &objects[len(objects)-1]; string(name) {
			case `"properties"`:
				o.hasProperties = true
			case `"items"`:
				o.hasItems = true
			case `"additionalProperties"`:
				if open && d.PeekKind() == 'f' {
					return false
				}
			case `"type"`:
				if o.typed = true; d.PeekKind() == '"' {
					value, _ := d.ReadValue() // the next read fails too
					o.isObject = o.isObject || string(value) == `"object"` || bytes.IndexByte(value, '\\') >= 0
					o.isArray = o.isArray || string(value) == `"array"` || bytes.IndexByte(value, '\\') >= 0
				}
			}
			continue
		}
		switch token, err := d.ReadToken(); {
		case err != nil:
			return false
		case token.Kind() == '{':
			objects = append(objects, object{})
		case len(objects) == 0:
			return false
		case token.Kind() == '}':
			o := objects[len(objects)-1]
			if objects = objects[:len(objects)-1]; o.isObject && !o.hasProperties || o.isArray && !o.hasItems {
				return false
			}
			if len(objects) == 0 {
				return o.typed && int(d.InputOffset()) == len(bytes.TrimRight(raw, " \t\r\n"))
			}
		}
	}
}

// adapted returns a schema, and those in it, in the form that toolSchema describes.
func adapted(schema json.RawMessage, open bool, depth int) json.RawMessage {
	list, err := rawjson.Members(schema)
	if err != nil || depth > maxSchemaDepth {
		return schema
	}
	kind, hasProperties, hasItems := "", false, false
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
			m.Value, hasItems = adapted(m.Value, open, depth+1), true
		case "anyOf", "oneOf", "allOf":
			var inner []json.RawMessage
			if json.Unmarshal(m.Value, &inner) == nil {
				for i := range inner {
					inner[i] = adapted(inner[i], open, depth+1)
				}
				m.Value = encode(inner)
			}
		}
		kept = append(kept, m)
	}
	if kind == "object" && !hasProperties {
		kept = append(kept, rawjson.Member{Name: "properties", Value: json.RawMessage(`{}`)})
	}
	if kind == "array" && !hasItems {
		kept = append(kept, rawjson.Member{Name: "items", Value: json.RawMessage(`{}`)})
	}
	return rawjson.Object(kept)
}
