package openapi

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/nexixai/agentos/agent/tool/rest"
)

// convertBody adds the argument body, from a request body or from the parameters of 2.0.
func (c *conversion) convertBody(parameters []*node) {
	body, content := c.follow(c.source.node.get("requestBody")), make(map[string]*node)
	for mediaType, media := range body.get("content").all() {
		content[bareMediaType(mediaType)] = media
	}
	consumes := cmp.Or(c.source.node.get("consumes"), c.doc.root.get("consumes")).texts()
	for i := range consumes {
		consumes[i] = bareMediaType(consumes[i])
	}
	if i := slices.IndexFunc(parameters, func(p *node) bool { return p.get("in").text() == "body" }); i >= 0 {
		body = parameters[i]
		if len(consumes) == 0 {
			consumes = []string{"application/json"}
		}
		for _, mediaType := range consumes {
			content[mediaType] = body
		}
	} else if slices.ContainsFunc(parameters, func(p *node) bool { return p.get("in").text() == "formData" }) {
		if slices.Contains(consumes, "multipart/form-data") && !slices.Contains(consumes, rest.FormMediaType) {
			c.fail("its body must be JSON or a form, not multipart/form-data")
		}
		c.result.Encoding = rest.Form
		c.arguments.add(rest.Body, c.form.schema(), len(c.form.required) > 0)
	}
	required := body.get("required").isTrue()
	if body != nil && len(content) == 0 {
		c.omit(body, "request body", "has no media type under content")
	}
	needless := c.result.Safe() && !required
	if len(content) == 0 || needless {
		return
	}
	types := slices.Sorted(maps.Keys(content))
	media := cmp.Or(content["application/json"], content["*/*"], content["application/*"])
	if mediaType := c.jsonType(types, content); media == nil && mediaType != "" {
		media = content[mediaType]
		c.result.Encoding = mediaType
	}
	switch form := content[rest.FormMediaType]; {
	case media != nil && c.follow(media.get("schema")).get("format").text() != "binary":
		c.arguments.add(rest.Body, c.described(media.get("schema"), body, c.bodyScope(media.get("schema"))), required)
	case form != nil:
		c.result.Encoding = rest.Form
		c.arguments.add(rest.Body, c.formSchema(form), required)
	default:
		c.fail("its body must be JSON or a form, not %.200s", strings.Join(types, " or "))
	}
}

// jsonType chooses among a body's JSON media types, which are sorted. Kubernetes lists all formats
// of patches with one schema for an object, although a JSON Patch is a list.
func (c *conversion) jsonType(types []string, content map[string]*node) string {
	first := slices.IndexFunc(types, rest.IsJSON)
	if first < 0 {
		return ""
	}

	merge := slices.IndexFunc(types, func(t string) bool { return strings.HasSuffix(t, "merge-patch+json") })
	severalPatches := merge > first && strings.Contains(types[first], "patch")
	if severalPatches && !c.hasType(content[types[first]].get("schema"), "array") {
		return types[merge]
	}
	return types[first]
}

// bodyScope returns the scope of a body's schema, which drops the omitted fields.
func (c *conversion) bodyScope(schema *node) scope {
	s := scope{level: 1}
	for _, name := range c.fieldNames(schema) {
		if c.omits(name) {
			s.dropped = append(s.dropped, name)
		} else {
			c.warnOfCredential(name)
		}
	}

	if c.levels > 0 && c.declaresBound(schema) { // the node can't find it in a level that is cut
		c.fail("its body has a field with the name of a bound argument")
	}
	return s
}

// fieldsOf yields the properties of an object's schema and of its alternatives.
func (c *conversion) fieldsOf(schema *node) iter.Seq2[string, *node] {
	return func(yield func(string, *node) bool) {
		for _, part := range c.parts(schema, "allOf", "anyOf", "oneOf") {
			for name, property := range part.get("properties").all() {
				if c.err != nil || !yield(name, property) {
					return
				}
			}
		}
	}
}

// formSchema converts the schema of a form, without the fields that can't be sent.
func (c *conversion) formSchema(media *node) object {
	schema := c.follow(media.get("schema"))
	s := c.bodyScope(schema)
	required := schema.get("required").texts()

	for name, property := range c.fieldsOf(schema) {
		if c.omits(name) {
			continue
		}
		why := c.addFormField(name, property, media.get("encoding").get(name))
		if why == "" {
			continue
		}

		if c.spend(len(required), 0) && slices.Contains(required, name) {
			c.fail("its required form field %.100s %s", name, why)
		}
		c.omit(nil, "form field "+name, why)
		s.dropped = append(s.dropped, name)
	}
	return c.keywords(schema, 4, s)
}

// addFormField records how a field is encoded, or returns why it can't be sent.
func (c *conversion) addFormField(name string, schema, encoding *node) (why string) {
	style := c.style(encoding, openapi3.ParameterInQuery)
	deep := style.Style == openapi3.SerializationDeepObject
	repeats := style.Style == openapi3.SerializationForm && style.Explode
	styledList := !repeats && c.hasType(schema, "array")
	if !styledList && !c.isNested(schema) {
		return ""
	}

	prescribed := !repeats || encoding.get("style") != nil || rest.IsJSON(bareMediaType(encoding.get("contentType").text()))
	if prescribed && !deep {
		return "is not flat, and has another encoding than deepObject"
	}
	if obstacle := c.obstacle(c.stored.lacksField(name), name, schema); obstacle != "" {
		return "is not flat" + obstacle
	}

	if fields := c.result.Arguments[rest.Body].DeepFields; styledList && !slices.Contains(fields, name) {
		c.result.Arguments[rest.Body] = rest.Argument{DeepFields: append(fields, name)}
	}
	return ""
}

func bareMediaType(mediaType string) string {
	mediaType, _, _ = strings.Cut(mediaType, ";")
	return strings.ToLower(strings.TrimSpace(mediaType))
}
