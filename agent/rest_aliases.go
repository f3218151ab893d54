package agent

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/internal/rawjson"
)

// Anthropic refuses a whole request if a tool's argument has these characters, or a longer name.
var notInArgument = regexp.MustCompile(`[^\w.-]+`)

const maxArgumentName = 64

// NeedsAlias reports whether some vendors refuse an argument with this name, such as page[size].
func NeedsAlias(name string) bool {
	return len(name) > maxArgumentName || notInArgument.MatchString(name)
}

func aliasStem(name string) string {
	return strings.Trim(notInArgument.ReplaceAllString(name, "_"), "_")
}

// Aliases maps the arguments of a REST operation that need an alias to the names that models see.
// pinned has the aliases that the operation sets itself.
func Aliases(schema json.RawMessage, pinned map[string]string) map[string]string {
	taken := make(map[string]bool)
	for _, alias := range pinned {
		taken[alias] = true
	}

	aliases := make(map[string]string)
	properties := caller.Properties(schema)
	for i, name := range slices.Sorted(maps.Keys(properties)) {
		if !NeedsAlias(name) {
			continue
		}

		stem := aliasStem(name)
		alias := stem
		for n := i; alias == "" || len(alias) > maxArgumentName || properties[alias] != nil || taken[alias]; n++ {
			alias = fmt.Sprintf("%.56s_%d", stem, n)
		}
		aliases[name] = cmp.Or(pinned[name], alias)
		taken[aliases[name]] = true
	}
	return aliases
}

// aliases returns the Aliases of a REST operation, and the reverse.
func (t *Tool) aliases() (byName, byAlias map[string]string) {
	if t.Kind != KindREST || t.Server == "" {
		return nil, nil
	}

	var config struct {
		Operations [1]struct {
			Arguments map[string]struct{ Alias string }
		}
	}
	_ = json.Unmarshal(t.Config, &config) // the kind has accepted it
	pinned := make(map[string]string)
	for name, argument := range config.Operations[0].Arguments {
		pinned[name] = argument.Alias
	}

	byName = Aliases(t.InputSchema, pinned)
	byAlias = make(map[string]string)
	for name, alias := range byName {
		byAlias[alias] = name
	}
	return byName, byAlias
}

// RealNameNote returns the sentence that tells a model which parameter an alias stands for.
func RealNameNote(name string) string { return "The API calls this parameter `" + name + "`." }

// withRealNames adds the real name to the description of each property whose alias hides its
// meaning, because the alias is numbered or has lost an operator. It adds at most room bytes.
func withRealNames(properties json.RawMessage, aliases map[string]string, room int) json.RawMessage {
	members, _ := rawjson.Members(properties) // the aliases were derived from them
	for i, m := range members {
		alias := aliases[m.Name]
		evident := alias == aliasStem(m.Name) && !strings.ContainsAny(m.Name, "<>=!~")
		if alias == "" || evident {
			continue
		}

		described := withNote(m.Value, RealNameNote(m.Name))
		if growth := len(described) - len(m.Value) + len(alias); growth <= room {
			members[i].Value = described
			room -= growth
		}
	}
	return rawjson.Object(members)
}

// withNote returns a schema whose description begins with note.
func withNote(schema json.RawMessage, note string) json.RawMessage {
	members, err := rawjson.Members(schema)
	if err != nil {
		return schema
	}

	if i := slices.IndexFunc(members, func(m rawjson.Member) bool { return m.Name == "description" }); i >= 0 {
		note += " " + rawjson.TextOrRaw(members[i].Value)
		members = slices.Delete(members, i, i+1)
	}
	return rawjson.Object(append(members, rawjson.Member{Name: "description", Value: rawjson.Quote(note)}))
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
			members[i].Value = renamed(withRealNames(m.Value, aliases, maxSchema-len(schema)), aliases)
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
