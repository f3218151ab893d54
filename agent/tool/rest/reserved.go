package rest

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
)

// nestedNames returns the member names in a value at any depth, and the parts of a[b] and a.b.
func nestedNames(value json.RawMessage) (names []string) {
	for token := range rawjson.Tokens(value) {
		if token.Name {
			name := strictjson.Unquote(value[token.From:token.To])
			names = append(names, name)
			names = append(names, segments(name)...)
		}
	}
	return names
}

// segments returns the parts of a name such as a[b][c] or a.b.
func segments(name string) []string {
	return strings.FieldsFunc(strings.TrimLeft(name, " "), func(r rune) bool { return r == '[' || r == ']' || r == '.' })
}

// within reports whether the segments of a name begin with those of outer.
func within(name, outer []string) bool {
	return len(outer) <= len(name) && slices.EqualFunc(name[:len(outer)], outer, strings.EqualFold)
}

var underscores = strings.NewReplacer(".", "_", " ", "_", "[", "_")

func errReserved(argument, name string) error {
	return fault.Invalid("input."+argument, "The argument %s must not have a field named %.100q.", argument, name)
}

// checkNames refuses names that a server could take for a reserved parameter. Frameworks merge the
// path, the query and the body, ignore case, read a[] and [a] as a, and read a.b as a_b or a[b].
func checkNames(argument string, names, reserved []string) error {
	paths := make([][]string, len(reserved))
	for i, r := range reserved {
		paths[i] = segments(r)
	}

	for _, written := range names {
		name := strings.TrimLeft(written, " []")
		stem := name[:strings.IndexAny(name+"[", "[]\x00")]
		spellings := []string{written, stem, underscores.Replace(stem), underscores.Replace(name)}
		path := segments(name)

		for i, r := range reserved {
			inside := len(paths[i]) > 0 && paths[i][0] != r && within(path, paths[i])
			if inside || slices.ContainsFunc(spellings, func(s string) bool { return strings.EqualFold(s, r) }) {
				return errReserved(argument, r)
			}
		}
	}
	return nil
}

// checkParents refuses a name such as a beside the reserved a[b], whose whole object it would replace.
func checkParents(argument string, names, reserved []string) error {
	for _, r := range reserved {
		for _, name := range names {
			if path := segments(name); len(path) > 0 && strings.Contains(r, "[") && within(segments(r), path) {
				return errReserved(argument, name)
			}
		}
	}
	return nil
}

// checkFields is checkNames for the members of a JSON object, in which {"a": {"b": 1}} stands for a[b].
func checkFields(argument string, value json.RawMessage, reserved []string) error {
	members, _ := rawjson.Members(value) // other values have none
	names := make([]string, len(members))
	for i, m := range members {
		names[i] = m.Name
	}

	for _, r := range reserved {
		if path := segments(r); len(path) > 1 && hasField(members, path) {
			return errReserved(argument, r)
		}
	}
	return checkNames(argument, names, reserved)
}

// hasField reports whether a path leads to a value below an object's members.
func hasField(members []rawjson.Member, path []string) bool {
	return slices.ContainsFunc(members, func(m rawjson.Member) bool {
		own := segments(m.Name)
		if len(own) >= len(path) || !within(path, own) {
			return within(own, path)
		}

		inner, _ := rawjson.Members(m.Value) // other values have none
		return hasField(inner, path[len(own):])
	})
}

// Collides reports whether a server could take a parameter or a header for one of the reserved names.
func Collides(name string, reserved []string) bool {
	sameHeader := slices.ContainsFunc(reserved, func(r string) bool { return headerKey(r) == headerKey(name) })
	return sameHeader || checkNames("", []string{name}, reserved) != nil || checkParents("", []string{name}, reserved) != nil
}
