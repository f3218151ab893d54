package schema

import (
	"encoding/json"
	"slices"
	"strconv"

	"github.com/nexixai/agentos/internal/rawjson"
)

// maxDepth is how deep schemas are changed; what lies deeper stays as it is.
const maxDepth = 64

// node is a schema at its place in the whole schema.
type node struct {
	object
	// literal is set instead of object for true, false, an invalid schema, or a schema beyond maxDepth.
	literal json.RawMessage

	parent *node // nil at the top
	// keyword is the parent's member that holds the node, and key its name or index there, if it has any.
	keyword, key string
	depth        int
}

// rule changes one schema, before the schemas within it are visited.
type rule func(*node)

// walk applies the rules to a schema and to all schemas within it. Data, such as the value of const,
// is not visited.
func walk(raw json.RawMessage, rules ...rule) json.RawMessage { return new(node).visit(raw, rules) }

func (n *node) visit(raw json.RawMessage, rules []rule) json.RawMessage {
	members, err := rawjson.Members(raw)
	isObject := err == nil && n.depth <= maxDepth
	if isObject {
		n.object = members
	} else {
		n.literal = raw
	}

	for _, apply := range rules {
		apply(n)
	}
	if !isObject {
		return n.literal
	}

	for i, m := range n.object {
		n.object[i].Value = mapSubschemas(m, func(key string, inner json.RawMessage) json.RawMessage {
			child := node{parent: n, keyword: m.Name, key: key, depth: n.depth + 1}
			return child.visit(inner, rules)
		})
	}
	return rawjson.Object(n.object)
}

// mapSubschemas returns a keyword's value, with each schema in it replaced by the result of change.
func mapSubschemas(m rawjson.Member, change func(key string, inner json.RawMessage) json.RawMessage) json.RawMessage {
	switch m.Name {
	case "properties", "patternProperties", "dependentSchemas", "dependencies", "$defs", "definitions":
		named, err := rawjson.Members(m.Value)
		if err != nil {
			return m.Value
		}

		for i := range named {
			named[i].Value = change(named[i].Name, named[i].Value)
		}
		return rawjson.Object(named)

	case "items", "prefixItems", "additionalItems", "unevaluatedItems", "contains", "anyOf", "oneOf", "allOf",
		"additionalProperties", "unevaluatedProperties", "propertyNames", "not", "if", "then", "else":
		var list []json.RawMessage
		if !isList(m.Value) || json.Unmarshal(m.Value, &list) != nil {
			return change("", m.Value)
		}

		for i := range list {
			list[i] = change(strconv.Itoa(i), list[i])
		}
		return encode(list)
	}
	return m.Value
}

func isList(raw json.RawMessage) bool { return len(raw) > 0 && raw[0] == '[' }

// within reports whether the path to n leads through one of the keywords.
func (n *node) within(keywords ...string) bool {
	if n == nil {
		return false
	}
	return slices.Contains(keywords, n.keyword) || n.parent.within(keywords...)
}
