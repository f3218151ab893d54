package openapi

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/tool/rest"
	"github.com/nexixai/agentos/internal/rawjson"
)

// argumentName returns the name of the argument for a parameter. A name that is taken gets the
// parameter's location as a suffix, and keeps it in later imports.
func (c *conversion) argumentName(parameter, in string) string {
	free := parameter != rest.Body && !c.arguments.has(parameter) && !c.stored.reserves(parameter, in, c.declared)
	suffixed := parameter + "_" + in
	if free && !c.stored.sends(suffixed, parameter) {
		return parameter
	}

	for c.arguments.has(suffixed) || slices.Contains(c.declared, suffixed) {
		if !c.arguments.has(suffixed) && c.stored.sends(suffixed, parameter) {
			break
		}
		suffixed += "_"
	}
	return suffixed
}

// addArgument adds an argument for the parameter how.Name.
func (c *conversion) addArgument(name string, how rest.Argument, schema object, required bool) {
	if how.Name == name {
		how.Name = ""
	} else {
		note := agent.RealNameNote(how.Name)
		for _, m := range schema {
			if m.Name == "description" {
				note += " " + rawjson.TextOrRaw(m.Value)
			}
		}
		schema.set("description", rawjson.Quote(note))
	}

	if how.Name != "" || how.Header || how.Deep {
		c.result.Arguments[name] = how
	}
	c.arguments.add(name, schema, required)
}

var credentialName = regexp.MustCompile(`(?i)^((access|o?auth|api|private)[_-]?)?token$|^api[_-]?key$`)

func (c *conversion) warnOfCredential(name string) {
	if credentialName.MatchString(name) {
		c.warn("the model is asked for %s, which looks like a credential; if the tool sends its own, add --omit %[1]s", name)
	}
}

// omitHint returns the end of the reason why a parameter can't be sent.
func omitHint(p *node) string {
	if !p.get("required").isTrue() {
		return ""
	}
	return fmt.Sprintf("; if the API works without it, add --omit %.100s", p.get("name").text())
}

// addHeader is addParameter for headers, and ignores other parameters.
func (c *conversion) addHeader(p *node) (why string) {
	name := p.get("name").text()
	if p.get("in").text() != openapi3.ParameterInHeader || c.omits(name) || c.options.sendsHeader(name) {
		return ""
	}

	if !containsFold(c.options.HeaderArguments, name) {
		if containsFold([]string{"Accept", "Content-Type", "User-Agent", tool.HeaderEffect}, name) {
			return ""
		}
		why = "is a header that isn't configured"
		if c.config.CheckHeaderArgument(name) == nil {
			why += fmt.Sprintf("; to let the model set it, add --header-argument %.100s", name)
		}
		return why + omitHint(p)
	}

	c.found[strings.ToLower(name)] = true
	for argument, how := range c.result.Arguments {
		if how.Header && strings.EqualFold(c.result.Parameter(argument), name) {
			return "" // the path item and the operation spell it differently
		}
	}

	argument := c.argumentName(name, openapi3.ParameterInHeader)
	switch {
	case c.isNested(schemaOf(p)):
		return "has nested values"
	case c.options.Bind[argument] == "" && rest.Collides(name, c.options.Bind.Names()):
		return "has the name of a bound argument"
	}
	c.addArgument(argument, rest.Argument{Name: name, Header: true}, c.described(schemaOf(p), p, scope{}), p.get("required").isTrue())
	return ""
}

// addQuery is addParameter for the query.
func (c *conversion) addQuery(p *node, name string) (why string) {
	if hasQuery(c.options.URL, name) || hasQuery(c.result.Path, name) { // its value is fixed
		return ""
	}

	schema := schemaOf(p)
	style := c.style(p, openapi3.ParameterInQuery)
	isObject := c.hasType(schema, "object")
	isList := c.hasType(schema, "array")
	hasParts := isObject || isList
	deepStyle := style.Style == openapi3.SerializationDeepObject
	v := queryVariable{name: name, schema: schema, owner: p, required: p.get("required").isTrue()}

	switch {
	case p.get("content") != nil:
		return "has nested values"
	case deepStyle && c.splits(name, schema):
		return c.addProperties(v)
	case deepStyle && hasParts:
		v.deep = true
	case c.isNested(schema) && !style.Explode:
		return "has an unsupported style"
	case c.hasType(c.follow(schema).get("items"), "object"):
		v.deep = true
	case hasParts && style.Explode:
		v.explode = true
		v.nested = !c.isFlat(schema)
	case isList && style.Style != openapi3.SerializationForm:
		v.converted = delimited(p, style.Style)
	}
	return c.addVariable(v)
}

// queryVariable is a query parameter, or a property that is sent like a parameter.
type queryVariable struct {
	name                            string
	schema, owner                   *node
	converted                       object // replaces schema, unless it is nil
	required, explode, deep, nested bool
}

func (c *conversion) addVariable(v queryVariable) (why string) {
	argument := c.argumentName(v.name, openapi3.ParameterInQuery)
	if v.deep || v.nested {
		why = "has nested values"
	} else if argument != v.name {
		why = "has the name of another argument"
	}
	if why != "" {
		if obstacle := c.withheld(argument, v.name, v.schema); obstacle != "" {
			return why + obstacle
		}
	}

	if v.converted == nil {
		v.converted = c.described(v.schema, v.owner, scope{})
	}
	c.spend(len(argument), 0)
	c.warnOfCredential(v.name)
	c.addArgument(argument, rest.Argument{Name: v.name, Deep: v.deep}, v.converted, v.required)

	variable := rest.Variable(argument)
	if v.explode {
		variable += "*"
	}
	c.query = append(c.query, variable)
	return ""
}

// splits reports whether a deepObject becomes an argument for each property, such as filter[size].
// A flat object does, and so does an object with a property that is bound or is an argument already.
func (c *conversion) splits(name string, schema *node) bool {
	properties := c.follow(schema).get("properties")
	if properties == nil {
		return false
	}

	storedWhole := c.stored.sends(name, name)
	mayExtend := !c.basic && (c.stored == nil || c.options.Extend || storedWhole)
	for key := range properties.all() {
		part := name + "[" + key + "]"
		bound := mayExtend && c.options.Bind[part] != ""
		storedPart := !storedWhole && c.stored.sends(part, part)
		if bound || storedPart {
			return true
		}
	}
	return !storedWhole && c.isFlat(schema)
}

func (c *conversion) addProperties(whole queryVariable) (why string) {
	schema := c.follow(whole.schema)
	for key, property := range schema.get("properties").all() {
		v := queryVariable{name: whole.name + "[" + key + "]", schema: property, explode: true, deep: c.isNested(property)}
		v.required = whole.required && slices.Contains(schema.get("required").texts(), key)
		if c.err != nil {
			break
		}
		if c.arguments.has(v.name) || c.omits(v.name) || hasQuery(c.options.URL, v.name) {
			continue
		}

		why := c.addVariable(v)
		if why != "" && v.required {
			return why
		}
		c.omit(nil, "parameter "+v.name, why)
	}
	return ""
}

// isNested reports whether a schema describes objects, or lists of objects.
func (c *conversion) isNested(schema *node) bool {
	return c.hasType(schema, "object") || c.hasType(c.follow(schema).get("items"), "object")
}

// isFlat reports whether an object's schema has no nested property.
func (c *conversion) isFlat(schema *node) bool {
	for _, property := range c.fieldsOf(schema) {
		if c.isNested(property) {
			return false
		}
	}
	return true
}
