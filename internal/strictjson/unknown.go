package strictjson

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
)

// UnknownField returns the error for a path that Inspect has returned for v. It names the field that the
// sender most likely meant, wherever v has it. within locates the inspected text in the body, or is "".
func UnknownField(within, path string, v any) error {
	root := shapeOf(reflect.TypeOf(v).Elem())
	cut := strings.LastIndexByte(path, '.') + 1
	parent, name := path[:cut], path[cut:]

	here := level{path: parent, shape: root.at(parent)}
	meant := meantAmong(name, append([]level{here}, root.levels()...))
	if within != "" {
		within += "."
	}
	if meant != "" {
		meant = within + meant
	}
	return errUnknown("field", within+path, meant, here.names())
}

// UnknownName returns the error for a name that isn't among the known names. noun says what it names.
func UnknownName(noun, name string, known []string) error {
	return errUnknown(noun, name, similar(name, known), known)
}

func errUnknown(noun, name, meant string, known []string) error {
	name = strings.ToValidUTF8(name[:min(len(name), maxShownName)], "\uFFFD")

	var refusal *fault.Error
	switch {
	case meant != "":
		refusal = fault.Invalid(name, "Unknown %s %q; did you mean %q?", noun, name, meant).With("nearest", meant)
	case len(known) == 0:
		refusal = fault.Invalid(name, "Unknown %s %q; none is allowed there.", noun, name)
	default:
		refusal = fault.Invalid(name, "Unknown %s %q; it must be one of %s.", noun, name, strings.Join(known, ", "))
	}
	return refusal.With("unknown", true)
}

const maxShownName = 200

// level is one object within a shape. Its path is "" or ends with a dot.
type level struct {
	path  string
	shape *shape
}

func (l level) names() []string {
	if l.shape == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(l.shape.fields))
}

// at returns the shape at the path of a level, or nil.
func (t *shape) at(path string) *shape {
	for name := range strings.SplitSeq(strings.TrimSuffix(path, "."), ".") {
		if path == "" {
			break
		}

		name, _, indexed := strings.Cut(name, "[")
		t, _ = t.field([]byte(name))
		if indexed {
			t = t.item()
		}
	}
	return t
}

// levels returns the shape and the objects within it that are in no list or map, the outermost first.
func (t *shape) levels() []level {
	all := []level{{shape: t}}
	for i := 0; i < len(all); i++ {
		for _, name := range all[i].names() {
			inner := all[i].shape.fields[name]
			seen := slices.ContainsFunc(all, func(l level) bool { return l.shape == inner })
			if inner != nil && inner.fields != nil && !seen {
				all = append(all, level{path: all[i].path + name + ".", shape: inner})
			}
		}
	}
	return all
}

// meantAmong returns the path of the field that a name most likely stands for, or "". A field with that
// very name wins, and then a similar field of the earliest level.
func meantAmong(name string, levels []level) string {
	if inRawObject := Nearest(name, levels[0].names()); strings.Contains(inRawObject, ".") {
		return levels[0].path + inRawObject
	}

	for _, l := range levels {
		if slices.Contains(l.names(), name) {
			return l.path + name
		}
	}
	for _, l := range levels {
		if meant := similar(name, l.names()); meant != "" {
			return l.path + meant
		}
	}
	return ""
}

// similar is Nearest, and also finds a name of which the given name is the first or the last words, as
// max_cost is of max_cost_usd.
func similar(name string, known []string) string {
	if len(name) > maxShownName {
		return ""
	}
	if meant := Nearest(name, known); meant != "" {
		return meant
	}

	for _, field := range known {
		if strings.HasPrefix(field, name+"_") || strings.HasSuffix(field, "_"+name) {
			return field
		}
	}
	return ""
}

// HasField reports whether the struct that v points to has a field with this name in JSON.
func HasField(v any, name string) bool {
	_, is := shapeOf(reflect.TypeOf(v).Elem()).field([]byte(name))
	return is == known
}
