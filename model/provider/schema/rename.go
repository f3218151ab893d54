package schema

import (
	"encoding/json"
	"strings"
	"unicode/utf8"

	"github.com/nexixai/agentos/internal/rawjson"
)

// RenameProperties returns a schema whose properties have the names that rename gives them, at any depth.
func RenameProperties(raw json.RawMessage, rename func(string) string) json.RawMessage {
	return walk(raw, func(n *node) {
		if properties := n.members("properties"); len(properties) > 0 {
			for i := range properties {
				properties[i] = renamedProperty(properties[i], rename)
			}
			n.set("properties", encode(properties))
		}

		if names := n.required(); len(names) > 0 {
			for i := range names {
				names[i] = rename(names[i])
			}
			n.set("required", encode(names))
		}

		if pointer := n.text("$ref"); pointer != "" {
			n.set("$ref", encode(renamedPointer(pointer, rename)))
		}
	})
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
		segments[i] = rename(unescaped(segments[i]))
	}
	return strings.Join(segments, "/")
}
