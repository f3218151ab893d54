package schema

import (
	"encoding/json"
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/nexixai/agentos/internal/rawjson"
)

// RenameProperties returns a schema whose properties have the names that rename gives them, at any depth.
func RenameProperties(raw json.RawMessage, rename func(string) string) json.RawMessage {
	return renamed(raw, rename, 0)
}

// renamed takes a schema or a list of schemas.
func renamed(raw json.RawMessage, rename func(string) string, depth int) json.RawMessage {
	var list []json.RawMessage
	var o object
	switch {
	case depth > maxDepth:
		return raw
	case json.Unmarshal(raw, &list) == nil && list != nil:
		for i := range list {
			list[i] = renamed(list[i], rename, depth+1)
		}
		return encode(list)
	case json.Unmarshal(raw, &o) != nil:
		return raw
	}
	for i := range o {
		switch m := &o[i]; m.Name {
		case "properties", "$defs", "definitions", "patternProperties":
			var inner object
			if json.Unmarshal(m.Value, &inner) != nil {
				continue
			}
			for j := range inner {
				if inner[j].Value = renamed(inner[j].Value, rename, depth+1); m.Name == "properties" {
					inner[j] = renamedProperty(inner[j], rename)
				}
			}
			m.Value = encode(inner)
		case "$ref":
			m.Value = encode(renamedPointer(o.text("$ref"), rename))
		case "required":
			var names []string
			if json.Unmarshal(m.Value, &names) != nil {
				continue
			}
			for j := range names {
				names[j] = rename(names[j])
			}
			m.Value = encode(names)
		case "items", "prefixItems", "additionalProperties", "anyOf", "oneOf", "allOf", "not", "if", "then", "else":
			m.Value = renamed(m.Value, rename, depth+1)
		}
	}
	return encode(o)
}

// renamedProperty keeps a name that isn't ASCII in the description: the new one says nothing to the model.
func renamedProperty(m rawjson.Member, rename func(string) string) rawjson.Member {
	var o object
	name := rename(m.Name)
	if name != m.Name && utf8.RuneCountInString(m.Name) < len(m.Name) && json.Unmarshal(m.Value, &o) == nil {
		o.note("name", encode(m.Name))
		m.Value = encode(o)
	}
	m.Name = name
	return m
}

// renamedPointer renames the properties through which a JSON pointer leads.
func renamedPointer(pointer string, rename func(string) string) string {
	segments := strings.Split(pointer, "/")
	for i := 1; i+1 < len(segments); i++ {
		if segments[i] != "properties" {
			continue
		}
		i++
		if name, err := url.PathUnescape(segments[i]); err == nil {
			segments[i] = rename(strings.ReplaceAll(strings.ReplaceAll(name, "~1", "/"), "~0", "~"))
		}
	}
	return strings.Join(segments, "/")
}
