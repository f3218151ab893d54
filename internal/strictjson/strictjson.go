// Package strictjson decodes JSON from untrusted sources. It accepts only UTF-8, a single value with nothing after it,
// no duplicate names in an object, and limited depth and number of members. Names must match by exact case
// (encoding/json alone would accept "INPUT" for "input"). A value of the wrong type is refused with the path of its
// field. 10000.0 is an integer, as in JSON Schema.
//
// HTTP handlers call Decode with a body whose size they have limited. Its errors are fault.InvalidRequest with
// details.field, ready to be returned to the sender.
//
// The JSON library decodes the text and checks the types of its values. One scan along the Go type of the target comes
// first, for what the library doesn't do: it applies the limits before anything is allocated, finds the paths of unknown
// fields, and respells the text so that types which decode themselves follow the same rules. In maps and in raw JSON, where
// names are data, nothing is changed.
package strictjson

import (
	"bytes"
	"reflect"
	"strconv"

	"github.com/nexixai/agentos/internal/fault"
)

// Limits for one text.
const (
	// MaxDepth is how deeply objects and arrays may be nested.
	MaxDepth = 64
	// MaxMembers is the maximum number of members of all objects in a text, plus the items of all lists that are decoded. Lists
	// in raw JSON don't count, because they need no more memory than their text.
	MaxMembers = 1 << 18
	// MaxExpansion is how many bytes the items of decoded lists and maps may occupy for each byte of the text, beyond
	// freeItemBytes. Only thousands of items that are nearly empty exceed it: "{}," may become a struct of hundreds of bytes.
	MaxExpansion  = 16
	freeItemBytes = 256 << 10
	// MaxUnknown is how many unknown members Inspect names.
	MaxUnknown = 10
)

// Decode decodes b into v, which must be a pointer, like encoding/json. Names that v doesn't have are ignored.
func Decode(b []byte, v any) error { return Visit(b, v, nil) }

// Visit is Decode, but first calls visit, if it isn't nil, with each member of the outermost object. raw is the member's value;
// it is a slice of b, and so is name unless it was escaped. v may be nil: then b is only checked.
func Visit(b []byte, v any, visit func(name, raw []byte)) error {
	_, err := Inspect(b, v, visit)
	return err
}

// Inspect is Visit, and also returns the paths of the first MaxUnknown members that were ignored because v has no field for them, in
// the order of the text. A path reads as a.b[2].c. They are returned beside an error too, if the text is JSON: a misspelt name is often
// why a field is missing.
func Inspect(b []byte, v any, visit func(name, raw []byte)) (unknown []string, err error) {
	return read(b, v, visit, false)
}

// IsUnknownField reports whether err is the error of DecodeKnown for a name that the target doesn't have.
// Its detail "known" lists the names that are possible there.
func IsUnknownField(err error) bool { return err != nil && fault.Of(err).Details["known"] != nil }

// DecodeKnown is Decode for text that a person wrote: a name that v doesn't have is an error. Like encoding/json, and unlike
// Decode, it accepts a name that differs from a field's only by case.
func DecodeKnown(b []byte, v any) error {
	_, err := read(b, v, nil, true)
	return err
}

func read(b []byte, v any, visit func(name, raw []byte), strict bool) (unknown []string, err error) {
	var target *shape
	if v != nil {
		target = shapeOf(reflect.TypeOf(v).Elem())
	}
	s := scanners.Get().(*scanner)
	defer s.release()
	s.b, s.visit, s.strict = b, visit, strict
	if err := s.scan(target); err != nil {
		return nil, err
	}
	if v == nil {
		return nil, nil
	}
	if err := Unmarshal(s.normalized(), v); err != nil {
		return s.unknown, explain(err, target)
	}
	return s.unknown, nil
}

// Normalize returns a text from which encoding/json decodes what Decode would from b, for a value
// of type t. That is b itself unless it has an integer such as 14.0, or a name that differs from a
// field's only by case.
func Normalize(b []byte, t reflect.Type) []byte {
	s := scanners.Get().(*scanner)
	defer s.release()
	if s.b = b; s.scan(shapeOf(t)) != nil {
		return b
	}
	return s.normalized()
}

func (s *scanner) normalized() []byte {
	b := s.b
	if len(s.twins) > 0 {
		b = hide(b, s.twins)
	}
	if len(s.floats) > 0 {
		b = respell(b, s.floats)
	}
	return b
}

// Within adapts an error of Decode for a text that is the member at path of a larger one: it adds path to the field that the
// error names. An empty path leaves the error unchanged.
func Within(path string, err error) error {
	if err == nil || path == "" {
		return err
	}
	e := fault.Of(err)
	switch field, _ := e.Details["field"].(string); field {
	case "", whole:
	default:
		if field[0] != '[' { // an item of a list
			path += "."
		}
		path += field
	}
	outer := fault.Invalid(path, "%s", e.Message).Because(err)
	for name, value := range e.Details {
		if name != "field" {
			outer = outer.With(name, value)
		}
	}
	return outer
}

// Valid reports whether b passes those checks of Decode that don't depend on the type of the target.
func Valid(b []byte) bool { return Visit(b, nil, nil) == nil }

// hide returns b with the names at spans overwritten, so that they match no field.
func hide(b []byte, spans []span) []byte {
	b = bytes.Clone(b)
	for _, s := range spans {
		for i := s.from; i < s.to; i++ {
			b[i] = '~'
		}
	}
	return b
}

// respell returns b with the numbers at spans in the form that encoding/json accepts for integers.
func respell(b []byte, spans []span) []byte {
	var out []byte
	at := 0
	for _, s := range spans {
		out = append(append(out, b[at:s.from]...), integer(b[s.from:s.to])...)
		at = s.to
	}
	return append(out, b[at:]...)
}

// integer rewrites 10000.0 and 1e4 as 10000. A number that isn't an integer, or has too many digits for one, is returned
// unchanged, and the decoder then rejects it.
func integer(number []byte) []byte {
	digits, sign := bytes.CutPrefix(number, []byte("-"))
	exponent := 0
	if i := bytes.IndexAny(digits, "eE"); i >= 0 {
		var err error
		if exponent, err = strconv.Atoi(string(digits[i+1:])); err != nil {
			return number
		}
		digits = digits[:i]
	}
	before, after, _ := bytes.Cut(digits, []byte("."))
	const most = 20 // digits of 64 bits
	end := len(before) + exponent
	if end < 0 || end > most {
		return number
	}
	digits = append(append(bytes.Clone(before), after...), bytes.Repeat([]byte("0"), most)...)
	if len(bytes.Trim(digits[end:], "0")) > 0 {
		return number
	}
	digits = bytes.TrimLeft(digits[:end], "0")
	switch {
	case len(digits) == 0:
		return []byte("0")
	case sign:
		return append([]byte("-"), digits...)
	}
	return digits
}

// whole is the field that an error names if it concerns the whole text.
const whole = "body"

// VisitIgnored calls visit with the path and the value of every member of b that Decode would
// ignore for v, which is not modified. Members inside of an ignored one are not visited.
func VisitIgnored(b []byte, v any, visit func(path string, raw []byte)) error {
	s := scanners.Get().(*scanner)
	defer s.release()
	s.b, s.ignored = b, visit
	return s.scan(shapeOf(reflect.TypeOf(v).Elem()))
}
