package agent

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/caller"
	"github.com/nexixai/agentos/internal/rawjson"
)

// Anthropic refuses a whole request if a tool's argument has these characters, or a longer name.
var notInArgument = regexp.MustCompile(`[^\w.-]+`)

const maxArgumentName = 64

// aliases maps a REST operation's arguments with names such as page[size] to those that models see,
// and the reverse.
func (t *Tool) aliases() (byName, byAlias map[string]string) {
	if t.Kind != KindREST || t.Server == "" {
		return nil, nil
	}
	byName, byAlias = make(map[string]string), make(map[string]string)
	properties := caller.Properties(t.InputSchema)
	for i, name := range slices.Sorted(maps.Keys(properties)) {
		if len(name) <= maxArgumentName && !notInArgument.MatchString(name) {
			continue
		}
		stem := strings.Trim(notInArgument.ReplaceAllString(name, "_"), "_")
		alias := stem
		for n := i; alias == "" || len(alias) > maxArgumentName || properties[alias] != nil || byAlias[alias] != ""; n++ {
			alias = fmt.Sprintf("%.56s_%d", stem, n)
		}
		byName[name], byAlias[alias] = alias, name
	}
	return byName, byAlias
}

// withAliases returns a schema of t with the names that models see.
func (t *Tool) withAliases(schema json.RawMessage) json.RawMessage {
	aliases, _ := t.aliases()
	if len(aliases) == 0 {
		return schema
	}
	members, _ := rawjson.Members(schema) // it has properties
	for i, m := range members {
		var required []string
		if m.Name == "properties" {
			members[i].Value = renamed(m.Value, aliases)
		} else if m.Name == "required" && json.Unmarshal(m.Value, &required) == nil {
			for j, name := range required {
				required[j] = cmp.Or(aliases[name], name)
			}
			members[i].Value = rawjson.MustMarshal(required)
		}
	}
	return rawjson.Object(members)
}

// ResolveAliases returns an input for ModelSchema with the names that t's own schema has.
func (t *Tool) ResolveAliases(input json.RawMessage) json.RawMessage {
	if _, names := t.aliases(); len(names) > 0 {
		return renamed(input, names)
	}
	return input
}

// renamed renames the members of an object, unless that would duplicate a name.
func renamed(object json.RawMessage, names map[string]string) json.RawMessage {
	members, err := rawjson.Members(object)
	if err != nil {
		return object
	}
	for i, m := range members {
		name, ok := names[m.Name]
		if ok && !slices.ContainsFunc(members, func(other rawjson.Member) bool { return other.Name == name }) {
			members[i].Name = name
		}
	}
	return rawjson.Object(members)
}
