package openapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/getkin/kin-openapi/openapi2"
	"github.com/getkin/kin-openapi/openapi2conv"
	"github.com/getkin/kin-openapi/openapi3"

	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/tool/rest"
	"github.com/nexixai/agentos/internal/rawjson"
)

// fields collects the properties of an object's schema.
type fields struct {
	properties object
	required   []string
}

func (f *fields) has(name string) bool {
	return slices.ContainsFunc(f.properties, func(m rawjson.Member) bool { return m.Name == name })
}

func (f *fields) add(name string, schema object, required bool) {
	if f.properties.set(name, rawjson.Object(schema)); required {
		f.required = append(f.required, name)
	}
}

func (f *fields) schema() object {
	schema := object{{Name: "type", Value: rawjson.Quote("object")}, {Name: "properties", Value: rawjson.Object(f.properties)}}
	if len(f.required) > 0 {
		schema.set("required", rawjson.MustMarshal(f.required))
	}
	return schema
}

// conversion is the state of converting one operation.
type conversion struct {
	copier
	doc     *Document
	options *Options
	source  *Operation
	result  rest.Operation

	arguments, form fields
	query           []string // variables of the template
	warnings        []string
}

var misspelledField = regexp.MustCompile(`(?i)^((request.?)?body|param(eter)?s?)$`)

// convert fills in c.result, or sets c.err to the reason why it can't.
func (c *conversion) convert() {
	o := c.source
	description := prose(o.node.get("description").text())
	if !strings.HasPrefix(description, o.Summary) {
		description = prose(o.Summary + "\n\n" + description)
	}
	c.result.Method, c.result.Description = o.Method, cmp.Or(description, prose(o.Method+" "+o.Path))
	for key := range o.node.all() {
		if !c.spend(0, 0) {
			return
		} else if key != "requestBody" && key != "parameters" && misspelledField.MatchString(key) {
			c.fail("its field %s must be spelled requestBody or parameters", key)
		}
	}
	c.checkServer()
	c.checkSecurity()
	parameters := c.parameters()
	c.convertPath(parameters)
	for _, p := range parameters {
		c.omit(p, "parameter "+p.get("name").text(), c.addParameter(p))
	}
	if len(c.query) > 0 && strings.Contains(c.result.Path, "?") {
		c.result.Path += "{&" + strings.Join(c.query, ",") + "}"
	} else if len(c.query) > 0 {
		c.result.Path += "{?" + strings.Join(c.query, ",") + "}"
	}
	c.convertBody(parameters)
	schema := c.arguments.schema()
	schema.set("additionalProperties", json.RawMessage("false"))
	if defs := c.definitions(); len(defs) > 0 {
		schema.set("$defs", rawjson.Object(defs))
	}
	c.result.InputSchema = rawjson.Object(schema)
}

// omit handles a part that can't be sent, unless why is "". Only a required one spoils the operation.
func (c *conversion) omit(part *node, name, why string) {
	if why != "" && part.get("required").isTrue() {
		c.fail("its required %.100s %s", name, why)
	} else if why != "" {
		c.warnings = append(c.warnings, fmt.Sprintf("the optional %.100s is left out: it %s", name, why))
	}
}

// parameters returns those of the path item and of the operation, which overrides them.
func (c *conversion) parameters() (all []*node) {
	position := make(map[[2]string]int)
	for _, owner := range []*node{c.source.item, c.source.node} {
		if list := owner.get("parameters"); list != nil && len(list.names) > 0 {
			c.fail("its parameters must be a list")
		}
		for _, p := range owner.get("parameters").list() {
			p = c.follow(p)
			key := [2]string{p.get("in").text(), p.get("name").text()}
			if !c.spend(len(key[1]), 0) {
				return nil
			} else if i, overrides := position[key]; overrides {
				all[i] = p
			} else {
				position[key], all = len(all), append(all, p)
			}
		}
	}
	return all
}

// schemaOf returns a parameter's schema. In 2.0, its keywords stand in the parameter itself.
func schemaOf(parameter *node) *node { return cmp.Or(parameter.get("schema"), parameter) }

// described converts a schema, with the description of the parameter or body that has it.
func (c *conversion) described(schema, owner *node) object {
	out := c.keywords(schema, 4, nil)
	if text := prose(owner.get("description").text()); text != "" && c.spend(len(text), 0) {
		out = slices.DeleteFunc(out, func(m rawjson.Member) bool { return m.Name == "description" })
		out.set("description", rawjson.Quote(text))
	}
	return out
}

// style returns how a path, query or form parameter is serialized.
func (c *conversion) style(p *node, in string) openapi3.SerializationMethod {
	parameter := &openapi3.Parameter{In: in, Style: p.get("style").text()}
	if explode := p.get("explode"); explode != nil {
		parameter.Explode = new(explode.isTrue())
	}
	if p.get("type").text() == "array" { // 2.0
		format := cmp.Or(p.get("collectionFormat").text(), "csv")
		old := &openapi2.Parameter{In: in, Type: &openapi3.Types{"array"}, CollectionFormat: format}
		converted, _, _, err := openapi2conv.ToV3Parameter(nil, old, nil)
		if err != nil || converted.Value.Style == "" && format != "csv" {
			return openapi3.SerializationMethod{Style: format}
		}
		parameter = converted.Value
	}
	method, _ := parameter.SerializationMethod() // it fails only for other locations
	return *method
}

// pathToken matches a variable, or text that has to be percent-encoded.
var pathToken = regexp.MustCompile(`\{[^{}]+\}|[^!-~]+`)

func (c *conversion) convertPath(parameters []*node) {
	path, _, _ := strings.Cut(c.source.Path, "#") // generators add a fragment to list a path twice
	if !c.spend(len(path), 0) {
		return
	}
	c.result.Path = pathToken.ReplaceAllStringFunc(path, func(token string) string {
		if token[0] != '{' {
			return url.PathEscape(token)
		}
		name, schema := token[1:len(token)-1], object{{Name: "type", Value: rawjson.Quote("string")}}
		if !c.spend(len(parameters), 0) {
			return ""
		}
		for _, p := range parameters {
			if p.get("in").text() != openapi3.ParameterInPath || p.get("name").text() != name {
				continue
			}
			if c.style(p, openapi3.ParameterInPath).Style != openapi3.SerializationSimple || c.hasType(schemaOf(p), "object") {
				c.fail("its path parameter %.100s is not a simple value or a comma-separated list", name)
			}
			schema = c.described(schemaOf(p), p)
		}
		if !c.arguments.has(name) {
			c.arguments.add(name, schema, true)
		}
		return "{" + rest.Variable(name) + "}"
	})
}

// addParameter adds a parameter as an argument, or returns why it can't be sent.
func (c *conversion) addParameter(p *node) (why string) {
	switch name := p.get("name").text(); p.get("in").text() {
	case "body": // see convertBody
	case openapi3.ParameterInPath: // see convertPath
		if strings.Contains(c.result.Path+"/", "/:"+name+"/") {
			c.fail("its path must have {%.100s} instead of :%.100s", name, name)
		} else if !c.arguments.has(name) {
			c.warnings = append(c.warnings, fmt.Sprintf("the parameter %.100s is left out: the path has no such variable", name))
		}
	case openapi3.ParameterInQuery:
		return c.addQuery(p, name)
	case openapi3.ParameterInCookie:
		return "is a cookie"
	case openapi3.ParameterInHeader:
		if !c.options.sendsHeader(name) && !containsFold([]string{"Accept", "Content-Type", "User-Agent", tool.HeaderEffect}, name) {
			return "is a header that isn't configured"
		}
	case "formData":
		if p.get("type").text() == "file" {
			return "is a file, which needs multipart"
		} else if style := c.style(p, openapi3.ParameterInQuery); !style.Explode {
			c.form.add(name, delimited(p, style.Style), p.get("required").isTrue())
		} else {
			c.form.add(name, c.described(p, p), p.get("required").isTrue())
		}
	default:
		return "has an unsupported location"
	}
	return ""
}

// delimited returns the schema of a list that the model has to join, because no template can.
func delimited(p *node, style string) object {
	separators := map[string]string{openapi3.SerializationSpaceDelimited: " ", openapi3.SerializationPipeDelimited: "|", "tsv": "\t"}
	text := fmt.Sprintf("A list, separated by %q. %s", cmp.Or(separators[style], ","), prose(p.get("description").text()))
	return object{{Name: "type", Value: rawjson.Quote("string")}, {Name: "description", Value: rawjson.Quote(prose(text))}}
}

func (c *conversion) addQuery(p *node, name string) (why string) {
	schema, style, required := schemaOf(p), c.style(p, openapi3.ParameterInQuery), p.get("required").isTrue()
	isObject, isList := c.hasType(schema, "object"), c.hasType(schema, "array")
	add := func(name, modifier string, schema object, required bool) {
		if c.spend(len(name), 0) && !c.arguments.has(name) {
			c.arguments.add(name, schema, required)
			c.query = append(c.query, rest.Variable(name)+modifier)
		}
	}
	switch resolved := c.follow(schema); {
	case hasQuery(c.options.URL, name), hasQuery(c.result.Path, name): // its value is fixed
	case name == rest.Body || c.arguments.has(name):
		return "has the name of another argument"
	case p.get("content") != nil, c.hasType(resolved.get("items"), "object"), isObject && !c.flat(schema):
		return "has nested values"
	case style.Style == openapi3.SerializationDeepObject && resolved.get("properties") != nil:
		for key, property := range resolved.get("properties").all() {
			needed := required && slices.Contains(resolved.get("required").texts(), key)
			if add(name+"["+key+"]", "*", c.described(property, nil), needed); c.err != nil {
				break
			}
		}
	case style.Style == openapi3.SerializationDeepObject && (isObject || isList), isObject && !style.Explode:
		return "has an unsupported style"
	case (isList || isObject) && style.Explode:
		add(name, "*", c.described(schema, p), required)
	case isList && style.Style != openapi3.SerializationForm:
		add(name, "", delimited(p, style.Style), required)
	default:
		add(name, "", c.described(schema, p), required)
	}
	return ""
}

// nested returns the properties of an object's schema that a flat form can't hold.
func (c *conversion) nested(schema *node) (names []string) {
	for _, part := range c.parts(schema, "allOf", "anyOf", "oneOf") {
		for name, property := range part.get("properties").all() {
			if c.err == nil && (c.hasType(property, "object") || c.hasType(c.follow(property).get("items"), "object")) {
				names = append(names, name)
			}
		}
	}
	return names
}

func (c *conversion) flat(schema *node) bool { return len(c.nested(schema)) == 0 }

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
		if body = parameters[i]; len(consumes) == 0 {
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
	if len(content) == 0 || c.result.Safe() && !required {
		return
	}
	types := slices.Sorted(maps.Keys(content))
	media := cmp.Or(content["application/json"], content["*/*"], content["application/*"])
	if i := slices.IndexFunc(types, rest.IsJSON); media == nil && i >= 0 {
		media, c.result.Encoding = content[types[i]], types[i]
	}
	switch form := content[rest.FormMediaType]; {
	case media != nil && c.follow(media.get("schema")).get("format").text() != "binary":
		c.arguments.add(rest.Body, c.described(media.get("schema"), body), required)
	case form != nil:
		c.result.Encoding = rest.Form
		c.arguments.add(rest.Body, c.formSchema(form), required)
	default:
		c.fail("its body must be JSON or a form, not %.200s", strings.Join(types, " or "))
	}
}

// formSchema converts the schema of a form, without the fields that aren't flat.
func (c *conversion) formSchema(media *node) object {
	schema := c.follow(media.get("schema"))
	omitted := c.nested(schema)
	for name, encoding := range media.get("encoding").all() {
		if style := c.style(encoding, openapi3.ParameterInQuery); (style.Style != openapi3.SerializationForm || !style.Explode) &&
			c.hasType(schema.get("properties").get(name), "array") {
			omitted = append(omitted, name)
		}
	}
	required := schema.get("required").texts()
	for _, name := range omitted {
		if c.spend(len(required), 0) && slices.Contains(required, name) {
			c.fail("its required form field %.100s is not flat", name)
		}
		c.omit(nil, "form field "+name, "is not flat")
	}
	return c.keywords(schema, 4, omitted)
}

func bareMediaType(mediaType string) string {
	mediaType, _, _ = strings.Cut(mediaType, ";")
	return strings.ToLower(strings.TrimSpace(mediaType))
}
