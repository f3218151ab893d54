package strictjson

import (
	"cmp"
	"encoding"
	"encoding/json"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"time"
)

// shape describes which names encoding/json recognises when it decodes into a Go type. A nil shape accepts anything.
type shape struct {
	fields map[string]*shape // of a struct
	elem   *shape            // of the values of an array or a map
	isMap  bool
	time   bool         // a time.Time, whose own errors don't name the field
	number reflect.Type // an integer type that decodes itself, whose errors don't name the field either
	of     reflect.Type // nil: a type that decodes itself, which may accept any kind of value
}

// item returns the shape of an array's values.
func (t *shape) item() *shape {
	if t == nil || t.fields != nil || t.isMap {
		return nil
	}
	return t.elem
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

// takes reports whether encoding/json decodes a value that begins with c into the type.
func (t *shape) takes(c byte) bool {
	if t == nil || t.of == nil || c == 'n' {
		return true
	}
	switch kind := t.of.Kind(); kind {
	case reflect.String:
		return c == '"'
	case reflect.Bool:
		return c == 't' || c == 'f'
	case reflect.Struct, reflect.Map:
		return c == '{'
	case reflect.Slice, reflect.Array:
		return c == '[' || c == '"' && t.of.Elem().Kind() == reflect.Uint8
	default:
		return c == '-' || '0' <= c && c <= '9'
	}
}

// fits reports whether a number can be decoded into the type.
func (t *shape) fits(number []byte) bool {
	var err error
	switch text := string(integer(number)); {
	case t.of.Kind() >= reflect.Int && t.of.Kind() <= reflect.Int64:
		_, err = strconv.ParseInt(text, 10, t.of.Bits())
	case t.of.Kind() >= reflect.Uint && t.of.Kind() <= reflect.Uint64:
		_, err = strconv.ParseUint(text, 10, t.of.Bits())
	default:
		_, err = strconv.ParseFloat(string(number), t.of.Bits())
	}
	return err == nil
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
	if t == reflect.TypeFor[time.Time]() {
		return &shape{time: true}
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
		s := &shape{fields: make(map[string]*shape), of: t}
		begun[t] = s
		s.addFields(t, begun)
		return s
	case own && t.Kind() == reflect.Int64:
		return &shape{number: t}
	case own:
		return nil
	case t.Kind() == reflect.Slice, t.Kind() == reflect.Array, t.Kind() == reflect.Map:
		s := &shape{isMap: t.Kind() == reflect.Map, of: t}
		begun[t] = s
		s.elem = build(t.Elem(), begun)
		return s
	case t == reflect.TypeFor[json.Number](), t.Kind() == reflect.Interface:
		return nil
	}
	return &shape{of: t}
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
