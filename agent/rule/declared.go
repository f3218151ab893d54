package rule

import (
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/caller"
)

// maxSubschemas limits the search for one property, because references may be circular.
const maxSubschemas = 200

// reliesOnUndeclared reports whether the rule names an argument of the call that a server's tool
// doesn't declare. Servers often ignore such arguments, so a model could add a small amount to any call.
func (r *Rule) reliesOnUndeclared(t *agent.Tool, arguments json.RawMessage) bool {
	if t.Server == "" {
		return false
	}

	return slices.ContainsFunc(r.paths, func(path []string) bool {
		return undeclared(t, path) && hasValue(arguments, path)
	})
}

// undeclared reports whether a server's tool may ignore the argument at path. A rule that was written
// for this tool is trusted where the input schema says nothing; a rule for the whole server is not.
func undeclared(t *agent.Tool, path []string) bool {
	if t.InheritsRule {
		return !declares(t.InputSchema, path)
	}
	return caller.Properties(t.InputSchema) != nil && firstMissing(t.InputSchema, path[:1]) != ""
}

// hasValue reports whether value has anything at path.
func hasValue(value json.RawMessage, path []string) bool {
	if len(path) == 0 {
		return value != nil
	}

	var items []json.RawMessage
	if path[0] == anyItem && json.Unmarshal(value, &items) == nil {
		return slices.ContainsFunc(items, func(item json.RawMessage) bool { return hasValue(item, path[1:]) })
	}

	var members map[string]json.RawMessage
	return json.Unmarshal(value, &members) == nil && hasValue(members[path[0]], path[1:])
}

// declares reports whether an input schema names the property at path in each of its alternatives.
func declares(inputSchema json.RawMessage, path []string) bool {
	search := propertySearch{root: inputSchema, budget: maxSubschemas}
	return search.find(inputSchema, path)
}

type propertySearch struct {
	root   json.RawMessage
	budget int
}

func (p *propertySearch) find(raw json.RawMessage, path []string) bool {
	if raw == nil || p.budget == 0 {
		return false
	}
	if len(path) == 0 {
		return true
	}
	p.budget--

	var s struct {
		Ref        string            `json:"$ref"`
		Properties schema            `json:"properties"`
		Items      json.RawMessage   `json:"items"`
		AllOf      []json.RawMessage `json:"allOf"`
		AnyOf      []json.RawMessage `json:"anyOf"`
		OneOf      []json.RawMessage `json:"oneOf"`
	}
	_ = json.Unmarshal(raw, &s) // any other schema declares nothing

	member := s.Properties[path[0]]
	if path[0] == anyItem {
		member = s.Items
	}

	return p.find(member, path[1:]) ||
		p.find(caller.ResolveRef(p.root, s.Ref), path) ||
		slices.ContainsFunc(s.AllOf, func(part json.RawMessage) bool { return p.find(part, path) }) ||
		p.findInEach(s.AnyOf, path) ||
		p.findInEach(s.OneOf, path)
}

// findInEach ignores an alternative for null, with which generated schemas mark an optional object.
func (p *propertySearch) findInEach(alternatives []json.RawMessage, path []string) (found bool) {
	for _, alternative := range alternatives {
		var s schema
		if json.Unmarshal(alternative, &s) == nil && string(s["type"]) == `"null"` {
			continue
		}

		found = p.find(alternative, path)
		if !found {
			break
		}
	}
	return found
}
