package strictjson

import (
	"cmp"
	"encoding"
	"encoding/json"
	"encoding/json/jsontext"
	"reflect"
	"strconv"
	"strings"
	"sync"
)

// shape describes which names encoding/json recognises when it decodes into a Go type. A nil shape accepts anything.
type shape struct {
	fields    map[string]*shape // of a struct
	elem      *shape            // of the values of an array or a map
	elemSize  int               // the bytes that each of these values occupies
	isMap     bool
	isArray   bool
	isInteger bool
	isAny     bool // an interface
}

// isList reports whether the items of a JSON array become Go values.
func (t *shape) isList() bool { return t != nil && t.isArray }

// item returns the shape of an array's values.
func (t *shape) item() *shape {
	if !t.isList() {
		return nil
	}
	return t.elem
}

// steps returns the path that a JSON pointer has in a value of this shape.
func (t *shape) steps(pointer jsontext.Pointer) (path []step) {
	for token := range pointer.Tokens() {
		if index, err := strconv.Atoi(token); err == nil && t.isList() {
			path = append(path, step{index: index})
			t = t.item()
			continue
		}

		name := append([]byte{}, token...)
		path = append(path, step{name: name})
		t, _ = t.field(name)
	}
	return path
}

// match is what a member's name means to a shape.
type match uint8

const (
	known match = iota // the name of a field, or of anything where names are data
	unknown
	twin // differs from a field's name only by case, so that encoding/json would accept it for this field
)

// field returns the shape of a member's value.
func (t *shape) field(name []byte) (value *shape, is match) {
	if t == nil {
		return nil, known
	}
	if t.fields == nil {
		if t.isMap {
			return t.elem, known
		}
		return nil, known
	}
	if f, ok := t.fields[string(name)]; ok {
		return f, known
	}
	for field := range t.fields {
		if strings.EqualFold(field, string(name)) {
			return nil, twin
		}
	}
	return nil, unknown
}

var (
	shapes          sync.Map // reflect.Type → *shape
	unmarshaler     = reflect.TypeFor[json.Unmarshaler]()
	textUnmarshaler = reflect.TypeFor[encoding.TextUnmarshaler]()
)

func shapeOf(t reflect.Type) *shape {
	if s, ok := shapes.Load(t); ok {
		return s.(*shape)
	}
	s := build(t, map[reflect.Type]*shape{})
	shapes.Store(t, s)
	return s
}

// build returns the shape of t; begun holds the unfinished ones, for recursive types.
func build(t reflect.Type, begun map[reflect.Type]*shape) *shape {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if s, ok := begun[t]; ok {
		return s
	}
	own := reflect.PointerTo(t).Implements(unmarshaler)
	switch {
	case !own && reflect.PointerTo(t).Implements(textUnmarshaler):
		return nil
	case t.Kind() == reflect.Struct && own && !tagged(t):
		// A wrapper that decodes itself, such as tenancy.Field, has the shape of its Value. Any other such type accepts anything.
		if value, ok := t.FieldByName("Value"); ok {
			return build(value.Type, begun)
		}
		return nil
	case t.Kind() == reflect.Struct:
		s := &shape{fields: make(map[string]*shape)}
		begun[t] = s
		s.addFields(t, begun)
		return s
	case own:
		return nil
	case t.Kind() == reflect.Slice, t.Kind() == reflect.Array, t.Kind() == reflect.Map:
		s := &shape{isMap: t.Kind() == reflect.Map, isArray: t.Kind() != reflect.Map, elemSize: sizeOf(t.Elem())}
		begun[t] = s
		s.elem = build(t.Elem(), begun)
		return s
	case t.Kind() == reflect.Interface:
		return &shape{isAny: true}
	case t.Kind() >= reflect.Int && t.Kind() <= reflect.Uint64:
		return &shape{isInteger: true}
	}
	return nil
}

// sizeOf returns the bytes of a value of type t, and of the value that it points to.
func sizeOf(t reflect.Type) int {
	if t.Kind() == reflect.Pointer {
		return int(t.Size()) + sizeOf(t.Elem())
	}
	return int(t.Size())
}

// tagged reports whether t has fields with a json tag.
func tagged(t reflect.Type) bool {
	for f := range t.Fields() {
		if _, ok := f.Tag.Lookup("json"); ok {
			return true
		}
	}
	return false
}

func (s *shape) addFields(t reflect.Type, begun map[reflect.Type]*shape) {
	for f := range t.Fields() {
		name, option, _ := strings.Cut(f.Tag.Get("json"), ",")
		if f.Tag.Get("json") == "-" {
			// A type that decodes itself may have a field for something within another of its members, which it names with the tag member.
			if outer, name, ok := strings.Cut(f.Tag.Get("member"), "."); ok {
				s.fields[outer].fields[name] = build(f.Type, begun)
			}
			continue
		}
		if f.Anonymous && name == "" {
			inner := f.Type
			if inner.Kind() == reflect.Pointer {
				inner = inner.Elem()
			}
			if inner.Kind() == reflect.Struct {
				s.addFields(inner, begun)
				continue
			}
		}
		if !f.IsExported() {
			continue
		}
		name = cmp.Or(name, f.Name)
		if s.fields[name] = build(f.Type, begun); option == "string" {
			s.fields[name] = nil // a number in a string
		}
	}
}
