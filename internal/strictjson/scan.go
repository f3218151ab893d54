package strictjson

import (
	"bytes"
	"encoding/json"
	"hash/maphash"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/nexixai/agentos/internal/fault"
)

// few is the number of names in an object from which duplicates are looked up by hash.
const few = 16

var (
	scanners = sync.Pool{New: func() any { return new(scanner) }}
	seed     = maphash.MakeSeed()
)

type span struct{ from, to int }

// step is one level of the path to the current position: a member's name, or an index.
type step struct {
	name  []byte
	index int
}

// scanner scans a text once. names and path are stacks: each object pushes its names, and pops them at its end.
type scanner struct {
	b       []byte
	i       int
	members int
	names   [][]byte
	path    []step
	twins   []span
	floats  []span // integers written with a fraction or an exponent
	unknown []string
	visit   func(name, raw []byte)
	ignored func(path string, raw []byte)
	strict  bool  // a name that the target doesn't have is an error
	wrong   error // the first value that the target can't hold, which only matters if the rest is JSON
}

// release returns s to the pool, unless it has grown large.
func (s *scanner) release() {
	if cap(s.names) > 1024 || cap(s.twins) > 1024 || cap(s.floats) > 1024 {
		return
	}
	clear(s.names[:cap(s.names)])
	clear(s.path[:cap(s.path)])
	*s = scanner{names: s.names[:0], path: s.path[:0], twins: s.twins[:0], floats: s.floats[:0]}
	scanners.Put(s)
}

// fail returns an error that names the current position.
func (s *scanner) fail(format string, args ...any) error {
	return fault.Invalid(s.place(), format, args...)
}

func (s *scanner) broken() error {
	return s.fail("The body is not valid JSON; the error is at byte %d.", s.i)
}

// place returns the path of the current position.
func (s *scanner) place() string {
	if len(s.path) == 0 {
		return whole
	}
	return written(s.path)
}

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

// scan checks the whole text.
func (s *scanner) scan(target *shape) error {
	if !utf8.Valid(s.b) {
		return s.fail("The body isn't UTF-8.")
	}
	s.space()
	if s.i == len(s.b) {
		return s.fail("The body is empty; send a JSON object.")
	}
	if err := s.value(target, 1); err != nil {
		return err
	}
	s.space()
	if s.i != len(s.b) {
		s.path = s.path[:0]
		return s.fail("The body must hold one JSON value; there is more after it, at byte %d.", s.i)
	}
	return nil
}

// value scans one value. depth is the nesting depth of an object or array that begins here.
func (s *scanner) value(t *shape, depth int) error {
	if t != nil && t.time {
		return s.time()
	}
	if t != nil && t.number != nil {
		return s.ownNumber(t.number, depth)
	}
	c := s.peek()
	if !t.takes(c) && kindOf(c) != "" {
		s.mistake(t, kindOf(c))
		t = nil
	}
	switch c {
	case '{', '[':
		if depth > MaxDepth {
			s.path = s.path[:0]
			return s.fail("The body is nested more than %d deep.", MaxDepth)
		}
		if c == '{' {
			return s.object(t, depth)
		}
		return s.array(t, depth)
	case '"':
		_, _, err := s.text()
		return err
	case 't':
		return s.literal("true")
	case 'f':
		return s.literal("false")
	case 'n':
		return s.literal("null")
	default:
		from := s.i
		if err := s.number(); err != nil {
			return err
		}
		number := s.b[from:s.i]
		switch {
		case t == nil, t.of == nil:
		case !t.fits(number):
			s.mistake(t, string(number[:min(len(number), 32)]))
		case t.of.Kind() <= reflect.Uint64 && bytes.ContainsAny(number, ".eE"):
			s.floats = append(s.floats, span{from, s.i})
		}
		return nil
	}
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

// mistake records that the value at the current position is not what the target needs there.
func (s *scanner) mistake(t *shape, got string) {
	if s.wrong == nil {
		s.wrong = s.fail("Expected %s, got %s.", wanted(t.of), got)
	}
}

func (s *scanner) array(t *shape, depth int) error {
	s.i++
	s.space()
	if s.peek() == ']' {
		s.i++
		return nil
	}
	at := len(s.path)
	s.path = append(s.path, step{})
	for n := 0; ; n++ {
		s.path[at].index = n
		if t != nil { // each item becomes a Go value, which for an empty object is a hundred times the size of its text
			if err := s.count(); err != nil {
				return err
			}
		}
		s.space()
		if err := s.value(t.item(), depth+1); err != nil {
			return err
		}
		s.space()
		switch s.peek() {
		case ',':
			s.i++
		case ']':
			s.i++
			s.path = s.path[:at]
			return nil
		default:
			return s.broken()
		}
	}
}

func (s *scanner) object(t *shape, depth int) error {
	s.i++
	s.space()
	if s.peek() == '}' {
		s.i++
		return nil
	}
	at, first := len(s.path), len(s.names)
	var seen map[uint64]struct{}
	for {
		s.path = s.path[:at]
		s.space()
		if s.peek() != '"' {
			return s.broken()
		}
		from := s.i + 1
		name, err := s.name()
		if err != nil {
			return err
		}
		to := s.i - 1
		s.path = append(s.path, step{name: name})
		if seen, err = s.once(name, first, seen); err != nil {
			return err
		}
		s.space()
		if s.peek() != ':' {
			return s.broken()
		}
		s.i++
		s.space()
		field, is := t.field(name)
		switch {
		case s.strict && is == unknown:
			return fault.Invalid(s.place(), Unknown).With("known", slices.Sorted(maps.Keys(t.fields)))
		case !s.strict && is == twin:
			s.twins = append(s.twins, span{from, to})
		}
		if is != known && len(s.unknown) < MaxUnknown {
			s.unknown = append(s.unknown, s.place())
		}
		begin := s.i
		if err := s.value(field, depth+1); err != nil {
			return err
		}
		if is != known && s.ignored != nil {
			s.ignored(s.place(), s.b[begin:s.i])
		}
		if depth == 1 && s.visit != nil {
			s.visit(name, s.b[begin:s.i])
		}
		s.space()
		switch s.peek() {
		case ',':
			s.i++
		case '}':
			s.i++
			s.path, s.names = s.path[:at], s.names[:first]
			return nil
		default:
			return s.broken()
		}
	}
}

// name scans a member's name and returns it unescaped, never nil.
func (s *scanner) name() ([]byte, error) {
	raw, escaped, err := s.text()
	if err != nil {
		return nil, err
	}
	if !escaped {
		return raw[:len(raw):len(raw)], nil
	}
	var name string
	if err := json.Unmarshal(s.b[s.i-len(raw)-2:s.i], &name); err != nil {
		return nil, s.broken()
	}
	if strings.ContainsRune(name, utf8.RuneError) { // half a surrogate pair: different names would become equal
		return nil, s.fail("A name in the body contains an invalid character.")
	}
	return append(make([]byte, 0, len(name)), name...), nil
}

// count counts one member or item towards MaxMembers.
func (s *scanner) count() error {
	if s.members++; s.members > MaxMembers {
		s.path = s.path[:0]
		return s.fail("The body has too many members; at most %d are allowed.", MaxMembers)
	}
	return nil
}

// once records a name of the object whose names begin at first, and rejects it if the object already has it.
func (s *scanner) once(name []byte, first int, seen map[uint64]struct{}) (map[uint64]struct{}, error) {
	if err := s.count(); err != nil {
		return seen, err
	}
	others := s.names[first:]
	twice := false
	switch {
	case len(others) < few:
		twice = holds(others, name)
	case seen == nil:
		seen = make(map[uint64]struct{}, 4*few)
		for _, k := range others {
			seen[maphash.Bytes(seed, k)] = struct{}{}
		}
		fallthrough
	default:
		h := maphash.Bytes(seed, name)
		if _, hit := seen[h]; hit {
			twice = holds(others, name)
		}
		seen[h] = struct{}{}
	}
	if twice {
		return seen, s.fail("This name appears twice in the same object.")
	}
	s.names = append(s.names, name)
	return seen, nil
}

func holds(names [][]byte, name []byte) bool {
	for _, k := range names {
		if bytes.Equal(k, name) {
			return true
		}
	}
	return false
}
