package rest

import (
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
)

// maxTemplate limits a path template, in bytes.
const maxTemplate = 8 << 10

// template is a URI template (RFC 6570) without the forms that let a value add path segments. Unlike
// in the RFC, variables may have names such as order-id and page[size].
type template struct {
	path  []pathPart
	fixed string // the literal query
	query []variable
	names []string // of all variables
}

// pathPart is a literal, followed by the value of a variable if it names one.
type pathPart struct{ literal, variable string }

type variable struct {
	name    string
	explode bool
}

var (
	// templateParts splits a template into its path, its literal query and its query expressions.
	templateParts = regexp.MustCompile(`^((?:[^{}?]|\{[^{}?&]*\})*)(?:\?([^{}]*))?((?:\{[?&][^{}]*\})*)$`)
	expression    = regexp.MustCompile(`\{[^{}]*\}`)
	literalText   = regexp.MustCompile(`^([\w.~!$&'()*+,;=:@/\[\]-]|%[[:xdigit:]]{2})*$`)
	variableName  = regexp.MustCompile(`^[\w$%][\w$%.\[\]-]*$`)
)

// Variable returns a parameter's name as a template has it.
func Variable(name string) string {
	if variableName.MatchString(name) && !strings.Contains(name, "%") {
		return name
	}
	return strings.NewReplacer("-", "%2D", ".", "%2E", "~", "%7E").Replace(escape(name))
}

func parseTemplate(text string) (t template, err error) {
	if len(text) > maxTemplate {
		return t, fault.Invalid("path", "path must be at most %d bytes.", maxTemplate)
	}
	parts := templateParts.FindStringSubmatch(text)
	if parts == nil || !strings.HasPrefix(text, "/") || strings.HasPrefix(text, "//") {
		return t, fault.Invalid("path", "path must be a template without a host, such as /orders/{id}{?status,tag*}.")
	}
	sample := expression.ReplaceAllString(parts[1], "x")
	if t.fixed = parts[2]; !literalText.MatchString(sample) || !literalText.MatchString(t.fixed) || hasDotSegment(sample) {
		return t, fault.Invalid("path", "path must be percent-encoded, and must not have a fragment or the segments . and ..")
	}
	literals := expression.Split(parts[1], -1)
	for i, e := range expression.FindAllString(parts[1], -1) {
		part, name := pathPart{literal: literals[i]}, e[1:len(e)-1]
		if e[1] == '/' || e[1] == '.' {
			part.literal, name = part.literal+name[:1], name[1:]
		}
		if part.variable, err = t.declare(name, e); err != nil {
			return t, err
		}
		t.path = append(t.path, part)
	}
	t.path = append(t.path, pathPart{literal: literals[len(literals)-1]})
	for _, e := range expression.FindAllString(parts[3], -1) {
		for spec := range strings.SplitSeq(e[2:len(e)-1], ",") {
			name, explode := strings.CutSuffix(spec, "*")
			if name, err = t.declare(name, e); err != nil {
				return t, err
			}
			t.query = append(t.query, variable{name, explode})
		}
	}
	return t, nil
}

// declare adds a variable of an expression, and returns its decoded name.
func (t *template) declare(encoded, expression string) (string, error) {
	name, err := url.PathUnescape(encoded)
	if err != nil || !variableName.MatchString(encoded) {
		return "", fault.Invalid("path", "The expression %.100q in path must have the form {name} or {?name,list*}.", expression)
	}
	t.names = append(t.names, name)
	return name, nil
}

// escape percent-encodes all but the unreserved characters of RFC 3986.
func escape(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "+", "%20") }

// separatorEscape matches the characters of dot segments, however often they were percent-encoded.
var separatorEscape = regexp.MustCompile(`(?i)%(25)*(2e|2f|5c|3b)`)

// decodedSegments splits a path as a lenient server does. Some decode a path before they resolve it,
// even twice, take a backslash for a slash, or ignore what follows a semicolon.
func decodedSegments(path string) []string {
	path = separatorEscape.ReplaceAllStringFunc(path, func(e string) string {
		decoded, _ := url.PathUnescape("%" + e[len(e)-2:])
		return decoded
	})
	segments := strings.FieldsFunc(path, func(r rune) bool { return r == '/' || r == '\\' })
	for i := range segments {
		segments[i], _, _ = strings.Cut(segments[i], ";")
	}
	return segments
}

// hasDotSegment reports whether a server could find the segment . or .. in a path.
func hasDotSegment(path string) bool {
	return slices.ContainsFunc(decodedSegments(path), func(s string) bool { return s == "." || s == ".." })
}

// route joins a path's segments in lower case and in one encoding, without the empty ones.
func route(segments []string) string {
	for i := range segments {
		decoded, _ := url.PathUnescape(segments[i]) // literals are checked, and values are escaped
		segments[i] = escape(strings.ToLower(decoded))
	}
	return path.Join(segments...)
}

// pattern returns the route of t, with wildcard in place of each variable.
func (t *template) pattern(wildcard string) string {
	var literals []string
	for _, part := range t.path {
		literals = append(literals, part.literal)
	}
	return strings.ReplaceAll(route(strings.Split(strings.Join(literals, "%00"), "/")), "%00", wildcard)
}

// checkRoute refuses an expansion of t that matches another template, as sent or decoded. Templates
// that match every expansion of t are no more specific than t, and don't count.
func (t *template) checkRoute(expanded string, others []string) error {
	own, sent, decoded := t.pattern("*"), route(strings.Split(expanded, "/")), route(decodedSegments(expanded))
	for _, text := range others {
		other, _ := parseTemplate(text) // Check has accepted it
		pattern := other.pattern("?*")
		matches := func(route string) bool { ok, _ := path.Match(pattern, route); return ok }
		if !matches(own) && (matches(sent) || matches(decoded)) {
			return fault.Invalid("input", "The arguments must not form the path of another operation of the API.")
		}
	}
	return nil
}
