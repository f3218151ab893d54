package openapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/nexixai/agentos/internal/rawjson"
)

const (
	// maxSchemaDepth leaves room for the levels of JSON above a schema in a request.
	maxSchemaDepth = 48
	// maxWork bounds the conversion of an operation, in values visited and bytes copied. References and
	// aliases can make it exponential. A schema that a node accepts needs far less.
	maxWork = 1 << 20
	// maxDescription limits each description, in bytes. Models get them all with every step.
	maxDescription = 1024
)

// object is a JSON object whose members keep their order.
type object []rawjson.Member

func (o *object) set(name string, value json.RawMessage) {
	if i := slices.IndexFunc(*o, func(m rawjson.Member) bool { return m.Name == name }); i >= 0 {
		(*o)[i].Value = value
	} else {
		*o = append(*o, rawjson.Member{Name: name, Value: value})
	}
}

// copier converts the schemas of one operation to JSON Schema 2020-12. It keeps its first error, after
// which its results have no meaning.
type copier struct {
	*loader
	// siblings says that keywords beside a $ref apply, as they do since OpenAPI 3.1.
	siblings bool
	detail
	// mayKeep reports whether an object may keep its read-only properties. If it is nil, none may.
	mayKeep  func(*node) bool
	onlyRead map[*node]bool // the results of allReadOnly
	defs     []*definition
	work     int
	err      error
}

func (c *copier) fail(format string, args ...any) {
	if c.err == nil {
		c.err = fmt.Errorf(format, args...)
	}
}

// spend accounts for a value of some size, and reports whether to go on.
func (c *copier) spend(size, depth int) bool {
	const perValue = 16
	if c.work += size + perValue; c.work > maxWork {
		c.fail("%w", errTooLarge)
	} else if depth > maxSchemaDepth {
		c.fail("its schema is circular, or nested more than %d levels deep", maxSchemaDepth)
	}
	return c.err == nil
}

// follow is resolve, and records its error.
func (c *copier) follow(n *node) *node {
	n, err := c.resolve(n)
	if err != nil {
		c.fail("%w", err)
	}
	return n
}

// parts returns n and the schemas that it includes through $ref and the given keywords, such as allOf.
func (c *copier) parts(n *node, keywords ...string) []*node {
	all := []*node{n}
	for i := 0; i < len(all); i++ {
		next := []*node{c.follow(all[i])}
		for _, keyword := range keywords {
			next = append(next, all[i].get(keyword).list()...)
		}
		for _, part := range next {
			if c.spend(0, 0) && !slices.Contains(all, part) {
				all = append(all, part)
			}
		}
	}
	return all
}

// hasType reports whether the schema n, or one of its alternatives, describes objects or arrays.
func (c *copier) hasType(n *node, name string) bool {
	return slices.ContainsFunc(c.parts(n, "allOf", "anyOf", "oneOf"), func(part *node) bool {
		return slices.Contains(part.get("type").texts(), name) || name == "object" && part.get("properties") != nil
	})
}

// propertyNames returns the properties of n and of the schemas that it includes through keywords.
func (c *copier) propertyNames(n *node, keywords ...string) (names []string) {
	for _, part := range c.parts(n, keywords...) {
		for name := range part.get("properties").all() {
			if !c.spend(0, 0) {
				return nil
			}
			names = append(names, name)
		}
	}
	return names
}

// fieldNames returns the names that n or one of its alternatives declares or requires.
func (c *copier) fieldNames(n *node) []string {
	names := c.propertyNames(n, "allOf", "anyOf", "oneOf")
	for _, part := range c.parts(n, "allOf", "anyOf", "oneOf") {
		if required := part.get("required"); c.spend(len(required.list()), 0) {
			names = append(names, required.texts()...)
		}
	}
	return names
}

// scope is what a schema inherits from the schemas around it that describe the same value.
type scope struct {
	// dropped are properties that the import leaves out.
	dropped []string
	// readOnly properties are never required, and are left out unless keep is set.
	readOnly []string
	// decided says that an enclosing schema has set keep.
	decided, keep bool
	// level is 1 for a body, 2 for its fields, and so on. It is 0 at any depth of a parameter.
	level int
}

// inner returns the scope of a property or an item.
func (s scope) inner() scope {
	if s.level == 0 {
		return scope{}
	}
	return scope{level: s.level + 1}
}

func (s scope) hides(property string) bool {
	lost := !s.keep && slices.Contains(s.readOnly, property)
	return lost || slices.Contains(s.dropped, property)
}

// schema converts n, without the properties that s hides and its own read-only properties.
func (c *copier) schema(n *node, depth int, s scope) json.RawMessage {
	if c.spend(0, depth); n.isTrue() || n.isFalse() {
		return rawjson.MustMarshal(n.isTrue())
	}
	return rawjson.Object(c.keywords(n, depth, s))
}

func (c *copier) keywords(n *node, depth int, s scope) (out object) {
	if n.text() != "" || n.is(yaml.SequenceNode) {
		c.fail("the schema on line %d of %s is not an object", n.Line, n.file)
	}
	if c.err == nil && cmp.Or(n.get("properties"), n.get("allOf"), n.get("required")) != nil {
		s = c.withReadOnly(n, s)
	}

	for name, value := range n.all() {
		if !c.spend(0, depth) {
			break
		}

		overridden := n.get("$ref") != nil && !c.siblings && name != "$ref" && name != "description"
		unset := n.get(name) == nil && name != "const"
		if overridden || unset || c.cuts(name, s) {
			continue
		}
		if name == "oneOf" && n.get("anyOf") == nil && c.overlaps(n, s) {
			name = "anyOf"
		}
		if converted := c.keyword(n, name, value, depth+1, s); converted != nil {
			out.set(name, converted)
		}
	}

	if nullable(n) && len(out) > 0 && (n.get("type") == nil || n.get("$ref") != nil || n.get("allOf") != nil) {
		return object{{Name: "anyOf", Value: fmt.Appendf(nil, `[%s,{"type":"null"}]`, rawjson.Object(out))}}
	}
	return out
}

// overlaps reports whether a correct value may match several alternatives of n's oneOf: they may
// differ only by a discriminator, which n or they have or inherit, or in levels that are cut.
func (c *copier) overlaps(n *node, s scope) bool {
	discriminated := func(n *node) bool {
		return slices.ContainsFunc(c.parts(n, "allOf"), func(part *node) bool { return part.get("discriminator") != nil })
	}
	if discriminated(n) || slices.ContainsFunc(n.get("oneOf").list(), discriminated) {
		return true
	}
	if !c.cutting(s) {
		return false
	}
	return c.hasType(n, "object") || c.hasType(n, "array")
}

func nullable(n *node) bool { return n.get("nullable").isTrue() || n.get("x-nullable").isTrue() }

// keyword converts the value of a keyword of the schema n. It returns nil for one that is dropped.
func (c *copier) keyword(n *node, name string, value *node, depth int, s scope) json.RawMessage {
	switch name {
	case "$ref":
		return c.reference(value, s)
	case "properties", "patternProperties", "dependentSchemas":
		var members object
		for key, member := range value.all() {
			if c.spend(len(key), depth) && !s.hides(key) {
				members = append(members, rawjson.Member{Name: key, Value: c.schema(member, depth+1, s.inner())})
			}
		}
		return rawjson.Object(members)
	case "allOf", "anyOf", "oneOf":
		return c.array(value, func(item *node) json.RawMessage { return c.schema(item, depth+1, s) })
	case "not", "if": // further properties would change which values meet the condition
		return c.schema(value, depth, scope{decided: true, level: s.level})
	case "items", "prefixItems", "additionalProperties", "unevaluatedProperties", "unevaluatedItems", "propertyNames",
		"contains", "then", "else":
		if value.is(yaml.SequenceNode) {
			return c.array(value, func(item *node) json.RawMessage { return c.schema(item, depth+1, s.inner()) })
		}
		return c.schema(value, depth, s.inner())
	case "required":
		omit := slices.Concat(s.dropped, s.readOnly)
		names := c.array(value, func(item *node) json.RawMessage {
			if slices.Contains(omit, item.Value) {
				return nil
			}
			omit = append(omit, item.Value) // duplicates are invalid
			return rawjson.Quote(item.Value)
		})
		if string(names) == "[]" { // also for a parameter's boolean
			return nil
		}
		return names
	}
	return c.constraint(n, name, value, depth)
}

// constraint is keyword for those without subschemas.
func (c *copier) constraint(n *node, name string, value *node, depth int) json.RawMessage {
	switch name {
	case "type":
		types := value.texts()
		if value.text() == "string" && n.get("format").text() == "int-or-string" { // Kubernetes' ports, in 2.0
			types = append(types, "integer")
		}
		if nullable(n) && !slices.Contains(types, "null") {
			types = append(types, "null")
		}
		if len(types) > 1 && !slices.ContainsFunc(types, func(t string) bool { return !c.spend(len(t), depth) }) {
			return rawjson.MustMarshal(types)
		} else if len(types) == 1 && c.spend(len(types[0]), depth) {
			return rawjson.Quote(strings.ToLower(types[0]))
		}
	case "description":
		if text := c.description(value); text != "" && c.spend(len(text), depth) {
			return rawjson.Quote(text)
		}
	case "format", "pattern":
		return c.literal(value, "string", depth)
	case "enum", "const", "default":
		return c.literal(value, n.get("type").text(), depth)
	case "uniqueItems":
		return c.literal(value, "boolean", depth)
	case "minimum", "maximum":
		if !n.get("exclusiveM" + name[1:]).isTrue() {
			return c.literal(value, "number", depth)
		}
	case "exclusiveMinimum", "exclusiveMaximum":
		if value.isTrue() { // before 3.1, it qualifies the other keyword
			value = n.get(strings.ToLower(strings.TrimPrefix(name, "exclusive")))
		}
		if value != nil && !value.isFalse() {
			return c.literal(value, "number", depth)
		}
	case "multipleOf", "minLength", "maxLength", "minItems", "maxItems", "minProperties", "maxProperties", "minContains",
		"maxContains", "dependentRequired":
		return c.literal(value, "number", depth)
	}
	return nil
}

// array converts the items of a list, and drops those that become nil.
func (c *copier) array(list *node, convert func(*node) json.RawMessage) json.RawMessage {
	items := []json.RawMessage{}
	for _, item := range list.list() {
		if !c.spend(len(item.Value), 0) {
			break
		} else if converted := convert(item); converted != nil {
			items = append(items, converted)
		}
	}
	return rawjson.MustMarshal(items)
}

// literal returns n as JSON. Its scalars are read as the JSON type as, if they can be: in YAML, people
// write the strings 1.10 and 007 without quotes.
func (c *copier) literal(n *node, as string, depth int) json.RawMessage {
	switch {
	case !c.spend(len(n.Value), depth):
		return json.RawMessage("null")
	case n.is(yaml.SequenceNode):
		return c.array(n, func(item *node) json.RawMessage { return c.literal(item, as, depth+1) })
	case n.is(yaml.MappingNode):
		var members object
		for name, value := range n.all() {
			if c.spend(len(name), depth) {
				members = append(members, rawjson.Member{Name: name, Value: c.literal(value, "", depth+1)})
			}
		}
		return rawjson.Object(members)
	case as == "string" && n.text() != "":
		return rawjson.Quote(n.Value)
	case as == "boolean" && (n.isTrue() || n.isFalse()):
		return rawjson.MustMarshal(n.isTrue())
	case (as == "number" || as == "integer") && json.Unmarshal([]byte(n.Value), new(float64)) == nil:
		return json.RawMessage(strings.TrimSpace(n.Value))
	}
	return n.scalar()
}

// prose returns a description, trimmed and cut to its limit.
func prose(text string) string {
	text = strings.TrimSpace(strings.ReplaceAll(text[:min(len(text), 4*maxDescription)], "\r\n", "\n"))
	if len(text) > maxDescription {
		return strings.ToValidUTF8(text[:maxDescription], "") + "…"
	}
	return strings.ToValidUTF8(text, "")
}
