package edit

import (
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Annotation marks the commands that Command has completed.
const Annotation = "edits"

// Command marks a command whose flags edit an object. Each flag that takes a value then accepts an
// empty one, and the help states the rule.
func Command(cmd *cobra.Command) *cobra.Command {
	cmd.Annotations = Merged(cmd.Annotations, map[string]string{Annotation: "true"})
	cmd.Long += "\n\nFlags change only what they name, and an empty value removes a setting: see docs/reference/apply.md#editing."
	return cmd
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

// AllowEmpty makes the flags of an editing command accept empty values.
func AllowEmpty(cmd *cobra.Command) {
	if cmd.Annotations[Annotation] == "" {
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
