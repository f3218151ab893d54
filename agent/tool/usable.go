package tool

import (
	"encoding/json"
	"net/url"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/nexixai/agentos/internal/fault"
)

// kinds is a set of the kinds of JSON values.
type kinds uint8

const (
	null kinds = 1 << iota
	boolean
	integer
	fraction
	text
	array
	object
	anyKind = 1<<iota - 1
)

// usable returns an error if no value can be checked against the schema, or none fits it. Whoever waited for such a value would wait for ever.
func usable(root *jsonschema.Schema) error {
	u := usability{visits: make(map[*jsonschema.Schema]int), kinds: make(map[*jsonschema.Schema]kinds)}
	for _, sub := range subschemas(root) {
		if err := u.count(sub); err != nil {
			return err
		}
	}
	if u.fitting(root) == 0 {
		return fault.Invalid("schema", "The schema is invalid: the constraints at %s contradict each other.",
			pointerOf(u.contradiction))
	}
	return nil
}

// usability is the state of one call of usable.
type usability struct {
	// visits has how often a value is visited that is checked against a subschema, which is 0 while that is being counted.
	visits map[*jsonschema.Schema]int
	// kinds has which values may fit a subschema.
	kinds         map[*jsonschema.Schema]kinds
	contradiction *jsonschema.Schema // the first subschema that nothing fits
}

// count counts the visits of a value that is checked against sub.
func (u *usability) count(sub *jsonschema.Schema) error {
	if _, known := u.visits[sub]; known {
		return nil
	}
	u.visits[sub] = 0
	all := 1
	for _, part := range sameValue(sub) {
		if part == nil {
			continue
		}
		if err := u.count(part); err != nil {
			return err
		}
		if u.visits[part] == 0 {
			return fault.Invalid("schema", "The schema is invalid: it has a circular reference at %s.", pointerOf(sub))
		}
		if all += u.visits[part]; all > fuelPerCheck {
			return fault.Invalid("schema", "The schema is too complex: at %s, it expands to more than %d references.",
				pointerOf(sub), fuelPerCheck)
		}
	}
	u.visits[sub] = all
	return nil
}

// sameValue returns the subschemas against which the same value is checked as against s, and perhaps nil.
func sameValue(s *jsonschema.Schema) []*jsonschema.Schema {
	parts := slices.Concat([]*jsonschema.Schema{s.Ref, s.Not, s.If, s.Then, s.Else}, s.AllOf, s.AnyOf, s.OneOf)
	for _, sub := range s.DependentSchemas {
		parts = append(parts, sub)
	}
	for _, sub := range s.Dependencies {
		if sub, ok := sub.(*jsonschema.Schema); ok {
			parts = append(parts, sub)
		}
	}
	return parts
}

// fitting returns the kinds of values that may fit s. It may return too many, but never too few. count has found no endless reference before.
func (u *usability) fitting(s *jsonschema.Schema) kinds {
	if known, ok := u.kinds[s]; ok {
		return known
	}
	u.kinds[s] = anyKind // for a value inside of a value of the same schema
	fit := anyKind & declared(s)
	for _, part := range append([]*jsonschema.Schema{s.Ref}, s.AllOf...) {
		if part != nil {
			fit &= u.fitting(part)
		}
	}
	for _, options := range [][]*jsonschema.Schema{s.AnyOf, s.OneOf} {
		var one kinds
		for _, option := range options {
			one |= u.fitting(option)
		}
		if len(options) > 0 {
			fit &= one
		}
	}
	for _, name := range s.Required {
		if member := s.Properties[name]; member != nil && u.fitting(member) == 0 {
			fit &^= object
		}
	}
	if fit == 0 && u.contradiction == nil {
		u.contradiction = s
	}
	u.kinds[s] = fit
	return fit
}

// declared returns the kinds that the keywords of s itself allow.
func declared(s *jsonschema.Schema) kinds {
	fit := kinds(anyKind)
	if s.Bool != nil && !*s.Bool {
		return 0
	}
	if s.Types != nil && !s.Types.IsEmpty() {
		fit = 0
		for _, name := range s.Types.ToStrings() {
			fit |= map[string]kinds{
				"null": null, "boolean": boolean, "integer": integer, "number": integer | fraction, "string": text, "array": array, "object": object,
			}[name]
		}
	}
	if s.Const != nil {
		fit &= kindOf(*s.Const)
	}
	if s.Enum != nil {
		var one kinds
		for _, value := range s.Enum.Values {
			one |= kindOf(value)
		}
		fit &= one
	}
	return fit
}

func kindOf(value any) kinds {
	switch value.(type) {
	case nil:
		return null
	case bool:
		return boolean
	case json.Number:
		return integer | fraction // 1.0 is an integer, too
	case string:
		return text
	case []any:
		return array
	case map[string]any:
		return object
	}
	return anyKind
}

// pointerOf returns the path of a subschema as people read it, such as /properties/a.
func pointerOf(sub *jsonschema.Schema) string {
	_, pointer, _ := strings.Cut(sub.Location, "#")
	if plain, err := url.PathUnescape(pointer); err == nil {
		pointer = plain
	}
	if pointer == "" {
		return "the root"
	}
	return pointer
}
