package edit

import (
	"encoding/json"
	"maps"
	"reflect"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/internal/rawjson"
)

// SetMember is Set for the member at a dotted path of a JSON object. A zero value removes the member.
func SetMember[T any](cmd *cobra.Command, flag string, object *json.RawMessage, path string, value T) {
	switch {
	case !cmd.Flags().Changed(flag):
	case Emptied(cmd, flag), reflect.ValueOf(&value).Elem().IsZero():
		*object = WithMember(*object, path, nil)
	default:
		*object = WithMember(*object, path, rawjson.MustMarshal(value))
	}
}

// Member returns the member at a dotted path of a JSON object, or the zero value if it has another type.
func Member[T any](object json.RawMessage, path string) (value T) {
	for name := range strings.SplitSeq(path, ".") {
		object = membersOf(object)[name]
	}

	_ = json.Unmarshal(object, &value)
	return value
}

// WithMember returns a JSON object with value at a dotted path, or without that member if value is nil.
// It keeps all other members, also those that this release doesn't know.
func WithMember(object json.RawMessage, path string, value json.RawMessage) json.RawMessage {
	members := membersOf(object)

	name, rest, nested := strings.Cut(path, ".")
	if nested {
		value = WithMember(members[name], rest, value)
	}

	members[name] = value
	leftEmpty := nested && string(value) == "{}"
	if value == nil || leftEmpty {
		delete(members, name)
	}
	return rawjson.MustMarshal(members)
}

func membersOf(object json.RawMessage) map[string]json.RawMessage {
	var members map[string]json.RawMessage
	_ = json.Unmarshal(object, &members) // other values have none
	return Merged(members, nil)
}

// Merged returns a new map with the entries of both maps. Those of added win.
func Merged[V any](stored, added map[string]V) map[string]V {
	merged := make(map[string]V, len(stored)+len(added))
	maps.Copy(merged, stored)
	maps.Copy(merged, added)
	return merged
}
