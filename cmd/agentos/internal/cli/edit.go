package cli

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
)

// EditAnnotation marks the commands that Editing has completed.
const EditAnnotation = "edits"

// editAttempts is how often Edit reads an object that others keep changing.
const editAttempts = 5

// Editing marks a command whose flags edit an object. Each flag that takes a value then accepts an
// empty one, and the help states the rule.
func Editing(cmd *cobra.Command) *cobra.Command {
	cmd.Annotations = Merged(cmd.Annotations, map[string]string{EditAnnotation: "true"})
	cmd.Long += "\n\nFlags change only what they name, and an empty value removes a setting: see docs/reference/apply.md#editing."
	return cmd
}

// Edit reads an object through c, and calls write with it, or with nil if there is none. The client
// that write gets fails if the object has changed since. Edit then starts again, so write must not
// consume any input.
func Edit[T, R any](c *Conn, read func() (*T, error), write func(*client.Client, *T) (*R, error)) (*R, error) {
	for attempt := 1; ; attempt++ {
		stored, err := read()
		if err != nil && !fault.Is(err, fault.NotFound) {
			return nil, err
		}

		condition := client.Call{IfNoneMatch: "*"}
		if stored != nil {
			condition = client.Call{IfMatch: c.ETag()}
		}

		written, err := write(c.With(condition), stored)
		if !ChangedMeanwhile(err) || attempt == editAttempts {
			return written, err
		}
	}
}

// ChangedMeanwhile reports whether err refuses a write because of its precondition.
func ChangedMeanwhile(err error) bool {
	if !fault.Is(err, fault.Conflict) {
		return false
	}

	field := fault.Of(err).Details["field"]
	return field == "If-Match" || field == "If-None-Match"
}

// Given reports whether the command line has one of the flags.
func Given(cmd *cobra.Command, flags ...string) bool {
	return slices.ContainsFunc(flags, cmd.Flags().Changed)
}

// Emptied reports whether the command line has the flag with an empty value.
func Emptied(cmd *cobra.Command, flag string) bool {
	if !cmd.Flags().Changed(flag) {
		return false
	}

	switch value := cmd.Flags().Lookup(flag).Value.(type) {
	case *emptiableFlag:
		return value.empty
	case pflag.SliceValue:
		return len(WithoutEmpty(value.GetSlice())) == 0
	default:
		return value.String() == ""
	}
}

// Set assigns value to a field if the flag is given, or the zero value if the flag is empty.
func Set[T any](cmd *cobra.Command, flag string, field *T, value T) {
	var zero T

	switch {
	case Emptied(cmd, flag):
		*field = zero
	case cmd.Flags().Changed(flag):
		*field = value
	}
}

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

// WithoutEmpty returns the values of a repeatable flag that aren't empty.
func WithoutEmpty(values []string) []string {
	return slices.DeleteFunc(slices.Clone(values), func(value string) bool { return value == "" })
}

// emptiableFlag lets a flag of another type than string take an empty value.
type emptiableFlag struct {
	pflag.Value
	empty bool
}

// Set implements pflag.Value.
func (f *emptiableFlag) Set(text string) error {
	f.empty = text == ""
	if f.empty {
		return nil
	}
	return f.Value.Set(text)
}

// allowEmpty makes the flags of an editing command accept empty values.
func allowEmpty(cmd *cobra.Command) {
	if cmd.Annotations[EditAnnotation] == "" {
		return
	}

	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		_, isList := f.Value.(pflag.SliceValue)
		if isList || f.Value.Type() == "string" || f.Value.Type() == "bool" {
			return
		}

		f.Value = &emptiableFlag{Value: f.Value}
		if f.DefValue == "[]" {
			f.DefValue = "" // help knows the empty default only of the original type
		}
	})
}
