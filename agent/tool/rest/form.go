package rest

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
)

// A name that a model chooses is repeated for each value below it, so these limit names, in bytes.
const (
	maxFieldName = 128
	// maxDeepNames is for all the names with brackets that one argument yields.
	maxDeepNames = 1 << 20
)

// form encodes one argument as pairs of the form name=value, for a query or a body.
type form struct {
	argument string
	pairs    []string
	names    []string // as a server decodes them
	nested   bool     // some names have got brackets
	size     int      // of those names
}

func (f *form) invalid(format string, args ...any) error {
	return fault.Invalid("input."+f.argument, format, args...)
}

// addFields adds each member of an object under its own name. A list of scalars repeats that name,
// unless it is in deep.
func (f *form) addFields(object json.RawMessage, deep []string) error {
	members, err := rawjson.Members(object)
	if err != nil {
		return f.invalid("The argument %s must be an object.", f.argument)
	}

	for _, m := range members {
		switch {
		case len(m.Name) > maxFieldName:
			err = f.invalid("The names in %s must be at most %d bytes.", f.argument, maxFieldName)
		case isNested(m.Value), slices.Contains(deep, m.Name):
			err = f.addDeep(m.Name, m.Value)
		default:
			err = f.addFlat(m.Name, m.Value, true)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// isNested reports whether a value is neither a scalar nor a list of scalars.
func isNested(value json.RawMessage) bool {
	_, err := texts("", value)
	return err != nil
}

// addFlat adds a scalar, or a list of scalars.
func (f *form) addFlat(name string, value json.RawMessage, explode bool) error {
	values, err := texts(name, value)
	f.names = append(f.names, name)
	if len(values) > 0 && !explode {
		f.pairs = append(f.pairs, escape(name)+"="+escapeList(values))
		return nil
	}

	for _, text := range values {
		f.pairs = append(f.pairs, escape(name)+"="+escape(text))
	}
	return err
}

// addDeep adds any value, with the path to each of its scalars in brackets: a[b][0]=c.
func (f *form) addDeep(name string, value json.RawMessage) error {
	f.size += len(name)
	if f.size > maxDeepNames {
		return f.invalid("The nested names in %s must total at most %d bytes.", f.argument, maxDeepNames)
	}

	var children []rawjson.Member
	switch value[0] {
	case '{':
		children, _ = rawjson.Members(value) // the input is valid JSON
	case '[':
		var items []json.RawMessage
		_ = json.Unmarshal(value, &items) // likewise
		for i, item := range items {
			children = append(children, rawjson.Member{Name: strconv.Itoa(i), Value: item})
		}
		name = strings.TrimSuffix(name, "[]")
	default:
		return f.addFlat(name, value, true)
	}

	f.nested = true
	for _, child := range children {
		// Servers decode a name before they split it, so no escape can protect a bracket.
		if name == "" || child.Name == "" || strings.ContainsAny(child.Name, "[]\x00") {
			return f.invalid("The nested names in %s must not be empty, or contain brackets or NUL.", f.argument)
		}
		if err := f.addDeep(name+"["+child.Name+"]", child.Value); err != nil {
			return err
		}
	}
	return nil
}
