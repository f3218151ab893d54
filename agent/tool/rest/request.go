package rest

import (
	"cmp"
	"encoding/json"
	"maps"
	"math/big"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/caller"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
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
	fixed            []string // the names in the literal queries of base and operation
}

// newCall builds the request for an offered tool. Errors tell the model what to correct.
func newCall(t *agent.Tool, input json.RawMessage) (*call, error) {
	config, err := configOf(t)
	if err != nil || len(config.Operations) != 1 {
		return nil, fault.New(fault.Internal, "invalid config for %s", t.ID).Because(err)
	}
	c := &call{config: config, operation: config.Operations[0]}
	var args arguments
	if strictjson.Decode(input, &args) != nil { // the API might read the duplicate that wasn't validated
		return nil, fault.Invalid("input", "The input must be a JSON object without duplicate names.")
	}
	declared := caller.Properties(t.InputSchema)
	for _, name := range slices.Sorted(maps.Keys(args)) {
		if declared[name] == nil {
			return nil, fault.Invalid("input", "The input must not have the argument %.100q, which the tool's schema lacks.", name)
		}
		if err := checkNames(name, nestedNames(args[name]), t.Bind.Names()); err != nil {
			return nil, err
		}
	}
	if err := c.setURL(args, t.Paths); err != nil {
		return nil, err
	}
	reserved := slices.DeleteFunc(c.fixed, func(name string) bool { // such as a record's key, beside ?key=SECRET
		return c.operation.Encoding != Form && caller.HasNested(t.InputSchema, Body, name)
	})
	return c, c.setBody(args[Body], append(reserved, methodOverride))
}

// nestedNames returns the member names in a value at any depth, and the parts of a[b] and a.b.
func nestedNames(value json.RawMessage) (names []rawjson.Member) {
	for token := range rawjson.Tokens(value) {
		if token.Name {
			name := strictjson.Unquote(value[token.From:token.To])
			for _, part := range append(strings.FieldsFunc(name, func(r rune) bool { return r == '[' || r == '.' }), name) {
				names = append(names, rawjson.Member{Name: part})
			}
		}
	}
	return names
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

// expandQuery returns the query, which begins with that of the base URL.
func (c *call) expandQuery(t *template, args arguments) (string, error) {
	pairs := strings.FieldsFunc(c.base.RawQuery+"&"+t.fixed, func(r rune) bool { return r == '&' })
	for _, pair := range pairs {
		name, _, _ := strings.Cut(pair, "=")
		decoded, _ := url.QueryUnescape(name)
		c.fixed = append(c.fixed, decoded)
	}
	for _, v := range t.query {
		var more []string
		var err error
		if value := args[v.name]; v.explode && len(value) > 0 && value[0] == '{' {
			others := slices.Concat(t.names, c.fixed, []string{methodOverride})
			own := slices.Index(others, v.name)
			more, err = formPairs(v.name, value, slices.Delete(others, own, own+1))
		} else {
			more, err = v.pairs(value)
		}
		if err != nil {
			return "", err
		}
		pairs = append(pairs, more...)
	}
	return strings.Join(pairs, "&"), nil
}

// setBody encodes the argument body, whose members must not have the reserved names.
func (c *call) setBody(body json.RawMessage, reserved []string) error {
	switch encoding := cmp.Or(c.operation.Encoding, JSON); {
	case absent(body):
		return nil
	case encoding == Form:
		pairs, err := formPairs(Body, body, reserved)
		c.body, c.contentType = []byte(strings.Join(pairs, "&")), FormMediaType
		return err
	case encoding == JSON:
		c.body, c.contentType = body, "application/json"
	default:
		c.body, c.contentType = body, encoding
	}
	members, _ := rawjson.Members(body) // other values have none
	return checkNames(Body, members, reserved)
}

// checkNames refuses members that a server could take for a reserved parameter. Frameworks merge the
// path, the query and the body, ignore case, read a[] and [a] as a, and read a.b as a_b.
func checkNames(argument string, members []rawjson.Member, reserved []string) error {
	underscores := strings.NewReplacer(".", "_", " ", "_", "[", "_")
	for _, m := range members {
		name := strings.TrimLeft(m.Name, " []")
		stem := name[:strings.IndexAny(name+"[", "[]\x00")]
		spellings := []string{m.Name, stem, underscores.Replace(stem), underscores.Replace(name)}
		for _, r := range reserved {
			if slices.ContainsFunc(spellings, func(s string) bool { return strings.EqualFold(s, r) }) {
				return fault.Invalid("input."+argument, "The argument %s must not have a field named %.100q.", argument, r)
			}
		}
	}
	return nil
}

// formPairs returns the members of a flat object as encoded pairs.
func formPairs(argument string, object json.RawMessage, reserved []string) (pairs []string, err error) {
	members, err := rawjson.Members(object)
	if err != nil {
		return nil, fault.Invalid("input."+argument, "The argument %s must be an object.", argument)
	}
	for _, m := range members {
		if len(m.Name) > maxFieldName {
			return nil, fault.Invalid("input."+argument, "The names in %s must be at most %d bytes.", argument, maxFieldName)
		}
		more, err := variable{m.Name, true}.pairs(m.Value)
		if err != nil {
			return nil, err
		}
		pairs = append(pairs, more...)
	}
	return pairs, checkNames(argument, members, reserved)
}

// maxFieldName limits a name that a model chooses, since it is repeated for each item of a list.
const maxFieldName = 128

// pairs returns a value as encoded pairs of the form name=value.
func (v variable) pairs(value json.RawMessage) ([]string, error) {
	values, err := texts(v.name, value)
	if len(values) > 0 && !v.explode {
		return []string{escape(v.name) + "=" + escapeList(values)}, nil
	}
	for i := range values {
		values[i] = escape(v.name) + "=" + escape(values[i])
	}
	return values, err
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
