package openapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/getkin/kin-openapi/openapi2"
	"github.com/getkin/kin-openapi/openapi2conv"
	"github.com/getkin/kin-openapi/openapi3"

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
	*importer
	source *Operation
	// stored is the operation that this conversion replaces, or nil.
	stored *storedOperation
	basic  bool
	result rest.Operation

	arguments, form fields
	declared        []string          // the names of all parameters
	inPath          map[string]string // the arguments for the path's parameters
	query           []string          // variables of the template
	warnings        []string
}

func (c *conversion) warn(format string, args ...any) {
	c.warnings = append(c.warnings, fmt.Sprintf(format, args...))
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
	for _, p := range parameters {
		c.declared = append(c.declared, p.get("name").text())
	}

	c.convertPath(parameters)
	for _, p := range parameters {
		c.omit(p, "parameter "+p.get("name").text(), c.addParameter(p))
	}
	for _, p := range parameters { // they come last, so that they never take another argument's name
		c.omit(p, "parameter "+p.get("name").text(), c.addHeader(p))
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
	c.pinAliases()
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
func (c *conversion) described(schema, owner *node, s scope) object {
	out := c.keywords(schema, 4, s)
	if text := c.description(owner.get("description")); text != "" && c.spend(len(text), 0) {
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
			if p.get("x-ms-skip-url-encoding").isTrue() {
				c.warn("a slash in %.100s is sent as %%2F despite x-ms-skip-url-encoding; write its segments into the path", name)
			}
			schema = c.described(schemaOf(p), p, scope{})
		}
		return "{" + rest.Variable(c.addPathVariable(name, schema)) + "}"
	})
}

// addPathVariable adds the argument for a variable of the path, and returns the argument's name.
func (c *conversion) addPathVariable(name string, schema object) string {
	if c.inPath[name] != "" {
		return c.inPath[name]
	}
	if c.omits(name) {
		c.fail("its path needs the omitted parameter %.100s", name)
	}

	argument := c.argumentName(name, openapi3.ParameterInPath)
	if why := c.withheld(argument, name, nil); argument != name && why != "" {
		c.fail("its path parameter %.100s has the name of another argument%s", name, why)
	}
	c.addArgument(argument, rest.Argument{Name: name}, schema, true)
	c.inPath[name] = argument
	return argument
}

// addParameter adds a parameter as an argument, or returns why it can't be sent.
func (c *conversion) addParameter(p *node) (why string) {
	name := p.get("name").text()
	in := p.get("in").text()
	if in == "body" || c.omits(name) { // see convertBody
		return ""
	}

	switch in {
	case openapi3.ParameterInPath: // see convertPath
		if strings.Contains(c.result.Path+"/", "/:"+name+"/") {
			c.fail("its path must have {%.100s} instead of :%.100s", name, name)
		} else if c.inPath[name] == "" {
			c.warnings = append(c.warnings, fmt.Sprintf("the parameter %.100s is left out: the path has no such variable", name))
		}
	case openapi3.ParameterInQuery:
		return c.addQuery(p, name)
	case openapi3.ParameterInCookie:
		return "is a cookie" + omitHint(p)
	case openapi3.ParameterInHeader: // see addHeader
	case "formData":
		c.warnOfCredential(name)
		if p.get("type").text() == "file" {
			return "is a file, which needs multipart"
		} else if style := c.style(p, openapi3.ParameterInQuery); !style.Explode {
			c.form.add(name, delimited(p, style.Style), p.get("required").isTrue())
		} else {
			c.form.add(name, c.described(p, p, scope{}), p.get("required").isTrue())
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
