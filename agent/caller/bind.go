package caller

import (
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
)

// Bindings maps the names of a tool's arguments to the sources that fill them in.
type Bindings map[string]string

// Limits that keep a bound input within the room that an event has beside the model's arguments.
const (
	maxBindings = 4
	maxName     = 64
)

// Names returns the bound arguments, sorted.
func (b Bindings) Names() []string { return slices.Sorted(maps.Keys(b)) }

// Validate checks the names and the sources.
func (b Bindings) Validate() error {
	if len(b) > maxBindings {
		return fault.Invalid("tool.bind", "tool.bind must have at most %d arguments.", maxBindings)
	}
	for _, name := range b.Names() {
		if name == "" || len(name) > maxName {
			return fault.Invalid("tool.bind", "Argument names in tool.bind must be 1 to %d bytes.", maxName)
		}
		if !slices.Contains([]string{UserID, PrincipalID, Partner, Origin}, b[name]) {
			return fault.Invalid("tool.bind."+name,
				"Invalid value %.64q for tool.bind.%s; it must be \"user_id\", \"principal_id\", \"partner\" or \"origin\".", b[name], name)
		}
	}
	return nil
}

// Declared returns the bindings whose arguments a schema has. The error names one that isn't a string.
func (b Bindings) Declared(schema json.RawMessage) (declared Bindings, err error) {
	if len(b) == 0 {
		return nil, nil
	}
	declared, properties := make(Bindings), Properties(schema)
	for _, name := range b.Names() {
		property, ok := properties[name]
		if !ok {
			continue
		}
		if declared[name] = b[name]; !takesString(schema, property, new(maxRefs)) {
			err = fault.Invalid("tool.bind."+name, "Cannot use the argument %s in tool.bind: its type must be string.", name)
		}
	}
	return declared, err
}

// Properties returns the schemas of the members that a schema names at its top level.
func Properties(schema json.RawMessage) (properties map[string]json.RawMessage) {
	var members map[string]json.RawMessage
	_ = json.Unmarshal(schema, &members) // any other schema names none
	_ = json.Unmarshal(members["properties"], &properties)
	return properties
}

// maxRefs limits the references that are followed for one argument. They may be circular.
const maxRefs = 32

// takesString reports whether a part of the schema root names the type string, alone or as one of
// several. refs is how many references may still be followed.
func takesString(root, schema json.RawMessage, refs *int) bool {
	var s struct {
		Type  json.RawMessage   `json:"type"`
		Ref   string            `json:"$ref"`
		AnyOf []json.RawMessage `json:"anyOf"`
		OneOf []json.RawMessage `json:"oneOf"`
		AllOf []json.RawMessage `json:"allOf"`
	}
	var types []string
	if json.Unmarshal(schema, &s) != nil {
		return false
	}
	_ = json.Unmarshal(s.Type, &types) // or it is a single name
	parts := slices.Concat(s.AnyOf, s.OneOf, s.AllOf)
	if s.Ref != "" && *refs > 0 {
		*refs--
		parts = append(parts, ResolveRef(root, s.Ref))
	}
	return string(s.Type) == `"string"` || slices.Contains(types, "string") ||
		slices.ContainsFunc(parts, func(part json.RawMessage) bool { return takesString(root, part, refs) })
}

// ResolveRef returns the part of schema that a JSON Pointer (RFC 6901) in a URI fragment names, or nil.
func ResolveRef(schema json.RawMessage, ref string) json.RawMessage {
	ref, _ = url.PathUnescape(ref)
	pointer, ok := strings.CutPrefix(ref, "#/")
	if !ok {
		return nil
	}
	for name := range strings.SplitSeq(pointer, "/") {
		var members map[string]json.RawMessage
		var items []json.RawMessage
		if i, err := strconv.Atoi(name); err == nil && json.Unmarshal(schema, &items) == nil && i >= 0 && i < len(items) {
			schema = items[i]
		} else if json.Unmarshal(schema, &members) == nil {
			schema = members[strings.NewReplacer("~1", "/", "~0", "~").Replace(name)]
		} else {
			return nil
		}
	}
	return schema
}

// covers reports whether a server could take name for a bound argument. Go's servers ignore case.
func (b Bindings) covers(name string) bool {
	for bound := range b {
		if strings.EqualFold(bound, name) {
			return true
		}
	}
	return false
}

// Hide returns a schema without the bound arguments.
func (b Bindings) Hide(schema json.RawMessage) json.RawMessage {
	if len(b) == 0 {
		return schema
	}
	members, err := rawjson.Members(schema)
	if err != nil {
		return schema
	}
	for i := range members {
		var required []string
		switch m := &members[i]; {
		case m.Name == "properties":
			if free, err := b.free(m.Value); err == nil {
				m.Value = rawjson.Object(free)
			}
		case m.Name == "required" && json.Unmarshal(m.Value, &required) == nil:
			m.Value = rawjson.MustMarshal(append([]string{}, slices.DeleteFunc(required, b.covers)...))
		}
	}
	return rawjson.Object(members)
}

// free returns the members of an object that aren't bound.
func (b Bindings) free(object json.RawMessage) ([]rawjson.Member, error) {
	members, err := rawjson.Members(object)
	if err != nil {
		return nil, fault.Invalid("arguments", "The tool call's arguments must be a JSON object.")
	}
	return slices.DeleteFunc(members, func(m rawjson.Member) bool { return b.covers(m.Name) }), nil
}

// Fill returns a call's input with c's values in place of whatever it says for the bound arguments.
// Filling the result again doesn't change it. The error is fault.Forbidden if c, which may be nil,
// lacks a value.
func (b Bindings) Fill(input json.RawMessage, c *Caller) (json.RawMessage, error) {
	members, err := b.free(input)
	if err != nil {
		return nil, err
	}
	for _, name := range b.Names() {
		value, err := c.value(b[name])
		if err != nil {
			return nil, err
		}
		members = append(members, rawjson.Member{Name: name, Value: rawjson.Quote(value)})
	}
	return rawjson.Object(members), nil
}

// Keep returns an approver's edit with the bound arguments of the call's input. The edit may leave
// them out, but not change them.
func (b Bindings) Keep(edit, input json.RawMessage) (json.RawMessage, error) {
	if len(b) == 0 {
		return edit, nil
	}
	members, err := b.free(edit)
	if err != nil {
		return nil, err
	}
	var edited, bound map[string]json.RawMessage
	_, _ = json.Unmarshal(edit, &edited), json.Unmarshal(input, &bound)
	for name, value := range edited {
		if b.covers(name) && (bound[name] == nil || rawjson.TextOrRaw(value) != rawjson.TextOrRaw(bound[name])) {
			return nil, fault.Invalid("resolve.input", "Cannot edit the tool argument %.64s: it is set automatically by tool.bind.",
				name)
		}
	}
	for _, name := range b.Names() {
		if bound[name] != nil {
			members = append(members, rawjson.Member{Name: name, Value: bound[name]})
		}
	}
	return rawjson.Object(members), nil
}
