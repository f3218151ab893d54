package openapi

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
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
	defs     []*node // the targets of references
	defNames []string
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
		c.fail("its schema is too large")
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

// reference returns the $ref to a copy of ref's target in $defs. Nothing is inlined, so schemas may be recursive.
func (c *copier) reference(ref *node) json.RawMessage {
	target, name, err := c.target(ref)
	if err != nil {
		c.fail("%w", err)
	} else if len(target.names) == 1 { // it may only lead to another file
		target = c.follow(target)
	}
	i := slices.Index(c.defs, target)
	if i < 0 {
		i, name = len(c.defs), identifier(name)
		for name == "" || slices.Contains(c.defNames, name) {
			name += "_" + strconv.Itoa(i)
		}
		c.defs, c.defNames = append(c.defs, target), append(c.defNames, name)
	}
	c.spend(len(ref.Value), 0)
	return rawjson.Quote("#/$defs/" + c.defNames[i])
}

// definitions returns the content of $defs. It is called last.
func (c *copier) definitions() (defs object) {
	for i := 0; i < len(c.defs); i++ { // which grows
		schema := c.schema(c.defs[i], 2, nil)
		defs = append(defs, rawjson.Member{Name: c.defNames[i], Value: schema})
	}
	return defs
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

// readOnly returns the names of n's properties that only responses have.
func (c *copier) readOnly(n *node) (names []string) {
	marked := func(n *node) bool { return n.get("readOnly").isTrue() }
	for _, part := range c.parts(n, "allOf") {
		for name, property := range part.get("properties").all() {
			if c.spend(0, 0) && (marked(property) || slices.ContainsFunc(c.parts(property, "allOf"), marked)) {
				names = append(names, name)
			}
		}
	}
	return names
}

// schema converts n, without the properties in omit and its own read-only ones.
func (c *copier) schema(n *node, depth int, omit []string) json.RawMessage {
	if c.spend(0, depth); n.isTrue() || n.isFalse() {
		return rawjson.MustMarshal(n.isTrue())
	}
	return rawjson.Object(c.keywords(n, depth, omit))
}

func (c *copier) keywords(n *node, depth int, omit []string) (out object) {
	if n.text() != "" || n.is(yaml.SequenceNode) {
		c.fail("the schema on line %d of %s is not an object", n.Line, n.file)
	}
	if c.err == nil && (n.get("properties") != nil || n.get("allOf") != nil || n.get("required") != nil) {
		omit = append(c.readOnly(n), omit...)
	}
	for name, value := range n.all() {
		if !c.spend(0, depth) {
			break
		}
		overridden := n.get("$ref") != nil && !c.siblings && name != "$ref" && name != "description"
		if overridden || n.get(name) == nil && name != "const" {
			continue
		}
		if name == "oneOf" && n.get("discriminator") != nil && n.get("anyOf") == nil {
			name = "anyOf" // the alternatives may differ only by the discriminator
		}
		if converted := c.keyword(n, name, value, depth+1, omit); converted != nil {
			out.set(name, converted)
		}
	}
	if nullable(n) && len(out) > 0 && (n.get("type") == nil || n.get("$ref") != nil || n.get("allOf") != nil) {
		return object{{Name: "anyOf", Value: fmt.Appendf(nil, `[%s,{"type":"null"}]`, rawjson.Object(out))}}
	}
	return out
}

func nullable(n *node) bool { return n.get("nullable").isTrue() || n.get("x-nullable").isTrue() }

// keyword converts the value of a keyword of the schema n. It returns nil for one that is dropped.
func (c *copier) keyword(n *node, name string, value *node, depth int, omit []string) json.RawMessage {
	switch name {
	case "$ref":
		return c.reference(value)
	case "properties", "patternProperties", "dependentSchemas":
		var members object
		for key, member := range value.all() {
			if c.spend(len(key), depth) && !slices.Contains(omit, key) {
				members = append(members, rawjson.Member{Name: key, Value: c.schema(member, depth+1, nil)})
			}
		}
		return rawjson.Object(members)
	case "allOf", "anyOf", "oneOf":
		return c.array(value, func(item *node) json.RawMessage { return c.schema(item, depth+1, omit) })
	case "items", "prefixItems", "additionalProperties", "unevaluatedProperties", "unevaluatedItems", "propertyNames",
		"contains", "not", "if", "then", "else":
		if value.is(yaml.SequenceNode) {
			return c.array(value, func(item *node) json.RawMessage { return c.schema(item, depth+1, nil) })
		}
		return c.schema(value, depth, nil)
	case "required":
		names := c.array(value, func(item *node) json.RawMessage {
			if slices.Contains(omit, item.Value) {
				return nil
			}
			omit = append(slices.Clip(omit), item.Value) // duplicates are invalid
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
		if nullable(n) && !slices.Contains(types, "null") {
			types = append(types, "null")
		}
		if len(types) > 1 && !slices.ContainsFunc(types, func(t string) bool { return !c.spend(len(t), depth) }) {
			return rawjson.MustMarshal(types)
		} else if len(types) == 1 && c.spend(len(types[0]), depth) {
			return rawjson.Quote(strings.ToLower(types[0]))
		}
	case "description":
		if text := prose(value.text()); text != "" && c.spend(len(text), depth) {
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
