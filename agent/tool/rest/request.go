package rest

import (
	"cmp"
	"encoding/json"
	"maps"
	"math/big"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
)

const (
	// maxURL limits a request's URL, in bytes.
	maxURL = 16 << 10
	// methodOverride is the parameter that replaces a request's method in Rails, Laravel and others.
	methodOverride = "_method"
)

// arguments are the members of a call's input, or of a form.
type arguments map[string]json.RawMessage

// call is a request that was built from a model's arguments.
type call struct {
	config           Config
	operation        Operation
	base             *url.URL
	url, contentType string
	body             []byte
	fixed            []string    // the names in the literal queries of base and operation
	header           http.Header // the arguments that are headers
	// bound has the names that this operation binds, and toolBound those that its tool binds anywhere.
	bound, toolBound []string
}

// newCall builds the request for an offered tool. Errors tell the model what to correct.
func newCall(t *agent.Tool, input json.RawMessage) (*call, error) {
	config, err := configOf(t)
	if err != nil || len(config.Operations) != 1 {
		return nil, fault.New(fault.Internal, "invalid config for %s", t.ID).Because(err)
	}
	c := &call{config: config, operation: config.Operations[0]}
	for _, name := range t.Bind.Names() {
		c.bound = append(c.bound, name, c.operation.Parameter(name))
	}
	c.bound = slices.Compact(c.bound)
	c.toolBound = slices.Concat(c.bound, t.BoundNames)

	var args arguments
	if strictjson.Decode(input, &args) != nil { // the API might read the duplicate that wasn't validated
		return nil, fault.Invalid("input", "The input must be a JSON object without duplicate names.")
	}
	declared := caller.Properties(t.InputSchema)
	for _, name := range slices.Sorted(maps.Keys(args)) {
		if declared[name] == nil {
			return nil, fault.Invalid("input", "The input must not have the argument %.100q, which the tool's schema lacks.", name)
		}
		if err := c.checkBound(name, args[name]); err != nil {
			return nil, err
		}
	}
	if err := cmp.Or(c.setURL(args, t.Paths), c.setHeaders(args)); err != nil {
		return nil, err
	}
	fixed := slices.DeleteFunc(c.fixed, func(name string) bool { // such as a record's key, beside ?key=SECRET
		return c.operation.Encoding != Form && caller.HasNested(t.InputSchema, Body, name)
	})
	return c, c.setBody(args[Body], c.reserved(fixed))
}

// checkBound refuses a value with a field, at any depth, that could replace a bound argument.
func (c *call) checkBound(argument string, value json.RawMessage) error {
	bound := c.bound
	if argument == Body && c.config.UncheckedBody { // no schema keeps the tool's other bound names out
		bound = c.toolBound
	}
	if len(bound) == 0 {
		return nil
	}
	return cmp.Or(checkNames(argument, nestedNames(value), bound), checkFields(argument, value, bound))
}

func (c *call) setURL(args arguments, others []string) error {
	t, err := parseTemplate(c.operation.Path)
	if err == nil {
		c.base, err = url.Parse(c.config.URL)
	}
	if err != nil {
		return err
	}
	path, err := t.expandPath(args)
	if err == nil {
		err = t.checkRoute(path, others)
	}
	if err != nil {
		return err
	}
	query, err := c.expandQuery(&t, args)
	if err != nil {
		return err
	}
	origin := url.URL{Scheme: c.base.Scheme, Host: c.base.Host}
	if c.url = origin.String() + strings.TrimRight(c.base.EscapedPath(), "/") + path; query != "" {
		c.url += "?" + query
	}
	if len(c.url) > maxURL {
		return fault.Invalid("input", "The arguments must fit into a URL of %d bytes.", maxURL)
	}
	return nil
}

func (t *template) expandPath(args arguments) (path string, err error) {
	for _, part := range t.path {
		if path += part.literal; part.variable == "" {
			continue
		}
		values, err := texts(part.variable, args[part.variable])
		if err != nil {
			return "", err
		}
		value := strings.Join(values, ",")
		if strings.Trim(value, `/\ `) == "" || hasDotSegment(value) || strings.ContainsFunc(value, unicode.IsControl) {
			return "", fault.Invalid("input."+part.variable, `The argument %s is part of a URL's path, so it must not be empty, `+
				`"." or "..", or contain such a segment or a control character.`, part.variable)
		}
		path += escapeList(values)
	}
	if hasDotSegment(path) { // of a value and the literal beside it
		return "", fault.Invalid("input", `The arguments must not form the segment "." or ".." in the URL's path.`)
	}
	return path, nil
}

// fixedQuery returns the pairs in the literal queries of the base URL and t, and their decoded names.
func (c *Config) fixedQuery(t *template) (pairs, names []string) {
	_, query, _ := strings.Cut(c.URL, "?")
	pairs = strings.FieldsFunc(query+"&"+t.fixed, func(r rune) bool { return r == '&' })
	for _, pair := range pairs {
		name, _, _ := strings.Cut(pair, "=")
		decoded, _ := url.QueryUnescape(name)
		names = append(names, decoded)
	}
	return pairs, names
}

// expandQuery returns the query, which begins with that of the base URL.
func (c *call) expandQuery(t *template, args arguments) (string, error) {
	var pairs []string
	pairs, c.fixed = c.config.fixedQuery(t)

	for _, v := range t.query {
		f := form{argument: v.name}
		if err := c.expandVariable(&f, t, v, args[v.name]); err != nil {
			return "", err
		}
		pairs = append(pairs, f.pairs...)
	}
	return strings.Join(pairs, "&"), nil
}

// expandVariable adds the value of one of t's query variables to f.
func (c *call) expandVariable(f *form, t *template, v variable, value json.RawMessage) (err error) {
	name := c.operation.Parameter(v.name)
	deep := c.operation.Arguments[v.name].Deep
	switch {
	case absent(value):
		return nil
	case deep:
		err = f.addDeep(name, value)
	case v.explode && value[0] == '{':
		err = f.addFields(value, nil)
	default:
		return f.addFlat(name, value, v.explode)
	}
	if err != nil {
		return err
	}

	reserved := c.reserved(c.fixed)
	for _, other := range t.names {
		parameter := c.operation.Parameter(other)
		namesake := deep && strings.EqualFold(parameter, name) // the model hasn't chosen that name
		if other != v.name && !namesake {
			reserved = append(reserved, parameter)
		}
	}
	return cmp.Or(c.checkForm(f, value, reserved), checkParents(v.name, f.names, slices.Concat(c.fixed, c.bound)))
}

// reserved returns the names that no field may have, beside those of some fixed parameters.
func (c *call) reserved(fixed []string) []string {
	return slices.Concat(fixed, c.config.Omit, []string{methodOverride})
}

// checkForm checks the names under which f sends a value.
func (c *call) checkForm(f *form, value json.RawMessage, reserved []string) error {
	if f.nested {
		if err := checkNames(f.argument, append(nestedNames(value), f.names...), c.toolBound); err != nil {
			return err
		}
	}
	return checkNames(f.argument, f.names, reserved)
}

// setBody encodes the argument body, whose fields must not have the reserved names.
func (c *call) setBody(body json.RawMessage, reserved []string) error {
	switch encoding := cmp.Or(c.operation.Encoding, JSON); {
	case absent(body):
		return nil
	case encoding == Form:
		f := form{argument: Body}
		if err := f.addFields(body, c.operation.Arguments[Body].DeepFields); err != nil {
			return err
		}
		c.body, c.contentType = []byte(strings.Join(f.pairs, "&")), FormMediaType
		return c.checkForm(&f, body, reserved)
	case encoding == JSON:
		c.body, c.contentType = body, "application/json"
	default:
		c.body, c.contentType = body, encoding
	}
	return checkFields(Body, body, reserved)
}

func escapeList(values []string) string {
	escaped := make([]string, len(values))
	for i, value := range values {
		escaped[i] = escape(value)
	}
	return strings.Join(escaped, ",")
}

func absent(value json.RawMessage) bool { return len(value) == 0 || string(value) == "null" }

// texts returns a scalar, or a list of them, as text.
func texts(name string, value json.RawMessage) (all []string, err error) {
	var items []json.RawMessage
	if json.Unmarshal(value, &items) != nil {
		items = []json.RawMessage{value}
	}
	for _, item := range items {
		switch {
		case absent(item):
		case item[0] == '{' || item[0] == '[':
			return nil, fault.Invalid("input", "%.100q must be a string, a number, a boolean or a list of these.", name)
		case item[0] == '"':
			all = append(all, strictjson.Unquote(item))
		default:
			all = append(all, plainNumber(string(item)))
		}
	}
	return all, nil
}

// plainNumber writes 7.0 and 1e3, which are integers to JSON Schema, as APIs expect an integer. It
// returns any other text unchanged.
func plainNumber(text string) string {
	if _, exponent, _ := strings.Cut(strings.ToLower(text), "e"); len(exponent) <= len("+99") {
		if n, ok := new(big.Rat).SetString(text); ok && n.IsInt() {
			return n.Num().String()
		}
	}
	return text
}
