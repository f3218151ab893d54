package strictjson

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/nexixai/agentos/internal/fault"
)

var scanners = sync.Pool{New: func() any { return new(scanner) }}

type span struct{ from, to int }

// step is one level of the path to the current position: a member's name, or an index.
type step struct {
	name  []byte
	index int
}

// scanner walks the tokens of a text once, along the shape of the target.
type scanner struct {
	b         []byte
	input     bytes.Buffer // b, from which the decoder reads without copying
	tokens    jsontext.Decoder
	members   int
	values    int // all that have been scanned
	itemBytes int // what the items of lists and maps will occupy
	path      []step
	twins     []span
	floats    []span // integers written with a fraction or an exponent
	unknown   []string
	visit     func(name, raw []byte)
	ignored   func(path string, raw []byte)
	index     []part // filled if it isn't nil
	maxDepth  int    // of the containers in index
	pending   bool   // the last part of index is the value that is scanned next
	strict    bool   // a name that the target doesn't have is an error
}

// release returns s to the pool, unless it has grown large. It keeps no reference to the text.
func (s *scanner) release() {
	if s.members > 1024 {
		return
	}
	s.input = bytes.Buffer{}
	s.tokens.Reset(&s.input)
	clear(s.path[:cap(s.path)])
	s.path, s.twins, s.floats = s.path[:0], s.twins[:0], nil
	s.b, s.unknown, s.visit, s.ignored, s.index = nil, nil, nil, nil, nil
	s.members, s.values, s.itemBytes = 0, 0, 0
	s.strict, s.pending = false, false
	scanners.Put(s)
}

// fail returns an error that names the current position.
func (s *scanner) fail(format string, args ...any) error {
	return fault.Invalid(s.place(), format, args...)
}

// broken converts an error of the tokenizer.
func (s *scanner) broken(err error) error {
	at := len(s.b)
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok && !errors.Is(err, io.ErrUnexpectedEOF) {
		if at = int(syntax.ByteOffset); errors.Is(err, jsontext.ErrDuplicateName) {
			s.path = append(s.path, step{name: append([]byte{}, syntax.JSONPointer.LastToken()...)})
			return s.fail("Duplicate field name in a JSON object.")
		}
	}
	return s.fail("The body is not valid JSON; the error is at byte %d.", at)
}

// place returns the path of the current position. That of a top-level field without a name is whole.
func (s *scanner) place() string { return cmp.Or(written(s.path), whole) }

// written formats a path as in a.b[2].c.
func written(path []step) string {
	var b strings.Builder
	for _, p := range path {
		if p.name == nil {
			b.WriteString("[" + strconv.Itoa(p.index) + "]")
			continue
		}
		if b.Len() > 0 {
			b.WriteByte('.')
		}
		name := p.name
		if len(name) > 64 {
			name = name[:64]
		}
		b.WriteString(strings.ToValidUTF8(string(name), "\uFFFD"))
	}
	return b.String()
}

const whitespace = " \t\r\n"

// scan checks the whole text.
func (s *scanner) scan(target *shape) error {
	if !utf8.Valid(s.b) {
		return s.fail("The body must be valid UTF-8.")
	}
	if len(bytes.TrimLeft(s.b, whitespace)) == 0 {
		return s.fail("The body is empty; send a JSON object.")
	}
	s.input = *bytes.NewBuffer(s.b)
	s.tokens.Reset(&s.input, jsontext.AllowInvalidUTF8(true)) // half a surrogate pair in a value is replaced
	if _, err := s.value(target, 1); err != nil {
		return err
	}
	if rest := s.rest(); len(rest) > 0 {
		return s.fail("The body must contain exactly one JSON value; found extra data at byte %d.", len(s.b)-len(rest))
	}
	return nil
}

// offset returns the position after the last token.
func (s *scanner) offset() int { return int(s.tokens.InputOffset()) }

// rest returns the text from the next token or separator.
func (s *scanner) rest() []byte { return bytes.TrimLeft(s.b[s.offset():], whitespace) }

// value scans one value and returns its text. depth is the nesting depth of an object or array that
// begins here.
func (s *scanner) value(t *shape, depth int) ([]byte, error) {
	s.values++
	kind := byte(s.tokens.PeekKind())
	if kind == '{' || kind == '[' {
		return s.container(t, kind, depth)
	}

	raw, err := s.scalar()
	wantsInteger := t != nil && t.isInteger
	if wantsInteger && kind == '0' && bytes.ContainsAny(raw, ".eE") {
		s.floats = append(s.floats, span{s.offset() - len(raw), s.offset()})
	}
	return raw, err
}

// scalar scans a string, a number or a literal.
func (s *scanner) scalar() ([]byte, error) {
	raw, err := s.tokens.ReadValue()
	if err != nil {
		return nil, s.broken(err)
	}
	return s.b[s.offset()-len(raw) : s.offset() : s.offset()], nil
}

// kindOf names the kind of a value by its first byte; "" if no value begins so.
func kindOf(c byte) string {
	switch {
	case c == '{':
		return "an object"
	case c == '[':
		return "an array"
	case c == '"':
		return "a string"
	case c == 't', c == 'f':
		return "a boolean"
	case c == '-', '0' <= c && c <= '9':
		return "a number"
	}
	return ""
}

// container scans an object or an array.
func (s *scanner) container(t *shape, kind byte, depth int) ([]byte, error) {
	if depth > MaxDepth {
		s.path = s.path[:0]
		return nil, s.fail("The body exceeds the maximum nesting depth of %d.", MaxDepth)
	}
	if _, err := s.tokens.ReadToken(); err != nil {
		return nil, s.broken(err)
	}
	from, at, end := s.offset()-1, len(s.path), jsontext.Kind(']')
	if kind == '{' {
		end = '}'
	}
	self := s.indexing(depth)
	for n := 0; s.tokens.PeekKind() != end; n++ {
		if n > 0 && !s.atComma() { // the error belongs to the previous value
			_, err := s.tokens.ReadToken()
			return nil, s.broken(err)
		}
		self = s.addPart(self)
		child := len(s.index) - 1
		var name, raw []byte
		var err error
		if s.path = s.path[:at]; kind == '{' {
			name, raw, err = s.member(t, depth)
		} else {
			raw, err = s.item(t, n, depth)
		}
		if err != nil {
			return nil, err
		}
		if self >= 0 {
			p := &s.index[child]
			p.name, p.value, p.taken = name, raw, raw[0] == 'n'
		}
	}
	if _, err := s.tokens.ReadToken(); err != nil {
		return nil, s.broken(err)
	}
	if s.path = s.path[:at]; self >= 0 {
		s.index[self].indexed, s.index[self].descendants = true, int32(len(s.index)-self-1)
	}
	return s.b[from:s.offset():s.offset()], nil
}

// atComma reports whether the next separator is a comma.
func (s *scanner) atComma() bool {
	if at := s.offset(); at < len(s.b) && s.b[at] == ',' {
		return true
	}
	return bytes.HasPrefix(s.rest(), []byte(","))
}

func (s *scanner) item(t *shape, n, depth int) ([]byte, error) {
	s.path = append(s.path, step{index: n})
	if t.isList() {
		if err := s.count(t); err != nil {
			return nil, err
		}
	}
	return s.value(t.item(), depth+1)
}

func (s *scanner) member(t *shape, depth int) (name, raw []byte, err error) {
	quoted, err := s.scalar()
	if err != nil {
		return nil, nil, err
	}
	name = quoted[1 : len(quoted)-1 : len(quoted)-1]
	if bytes.IndexByte(name, '\\') >= 0 {
		name = []byte(Unquote(quoted))
		if bytes.ContainsRune(name, utf8.RuneError) { // half a surrogate pair: different names would become equal
			return nil, nil, s.fail("A field name contains an invalid character.")
		}
	}
	s.path = append(s.path, step{name: name})
	if err := s.count(t); err != nil {
		return nil, nil, err
	}
	field, is := t.field(name)
	switch {
	case s.strict && is == unknown:
		return nil, nil, fault.Invalid(s.place(), "unknown field").With("known", slices.Sorted(maps.Keys(t.fields)))
	case !s.strict && is == twin:
		s.twins = append(s.twins, span{s.offset() - len(quoted) + 1, s.offset() - 1})
	}
	if is != known && len(s.unknown) < MaxUnknown {
		s.unknown = append(s.unknown, s.place())
	}
	raw, err = s.value(field, depth+1)
	if err == nil && is != known && s.ignored != nil {
		s.ignored(s.place(), raw)
	}
	if err == nil && depth == 1 && s.visit != nil {
		s.visit(name, raw)
	}
	return name, raw, err
}

// count counts one member or item of a container of shape t towards MaxMembers and MaxExpansion.
func (s *scanner) count(t *shape) error {
	s.members++
	if s.members > MaxMembers {
		return errTooMany()
	}
	if t == nil {
		return nil
	}

	s.itemBytes += t.elemSize
	if s.itemBytes > allowedItemBytes(s.b) {
		s.path = s.path[:len(s.path)-1]
		return s.fail("Too many items are empty; each item must have its required fields.")
	}
	return nil
}

func errTooMany() error {
	return fault.Invalid(whole, "The body has too many fields; at most %d are allowed.", MaxMembers)
}
