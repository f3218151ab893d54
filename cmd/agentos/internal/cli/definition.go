package cli

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/api/client"
)

// DefinitionFlags adds --file and --copy, for ReadDefinition. what says what the file holds.
func DefinitionFlags(cmd *cobra.Command, file *string, what string) {
	FileFlag(cmd, file, what)
	cmd.Flags().Bool("copy", false, "accept a file that has another id, and store it under the argument's")
}

// ReadDefinition is ReadObject for the object that the command's argument names. v points to a struct
// with a field ID. Without --copy, a file with another id is refused: it would overwrite the wrong object.
func (a *App) ReadDefinition(cmd *cobra.Command, file, noun string, v any, otherNouns ...string) error {
	if err := a.ReadObject(cmd, file, noun, v, otherNouns...); err != nil {
		return err
	}
	inFile, named := reflect.ValueOf(v).Elem().FieldByName("ID").String(), cmd.Flags().Arg(0)
	if copied, _ := cmd.Flags().GetBool("copy"); copied || inFile == "" || inFile == named {
		return nil
	}
	inFile, named = Escape(inFile), Escape(named)
	return Fail(ExitUsage, fmt.Errorf("id mismatch: %s has the id %s, but the command line specifies %s",
		SourceName(file), inFile, named),
		fmt.Sprintf("specify %s instead, or add --copy to store the definition as %s", inFile, named))
}

// PutOrFlags is Put for a complete command that describes the object with flags: it gains --file as
// an alternative to all of them.
func (r Resource[T]) PutOrFlags(
	a *App, cmd *cobra.Command, clear func(*T), put func(*client.Client, context.Context, string, T) (*T, error),
) *cobra.Command {
	var describing []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { describing = append(describing, f.Name) })
	checkFlags, fromFlags := cmd.PreRunE, cmd.RunE
	fromFile := r.Put(a, cmd, clear, put).RunE
	cmd.PreRunE = nil
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		changed := cmd.Flags().Changed
		switch i := slices.IndexFunc(describing, changed); {
		case changed("file") && i >= 0:
			return UsageError("%s: the %s is defined by --file, so --%s is not allowed; set the value in the file",
				cmd.CommandPath(), r.Noun, describing[i])
		case changed("file"):
			return fromFile(cmd, args)
		case changed("if-unchanged") || changed("copy"):
			return UsageError("--if-unchanged and --copy require --file")
		}
		if err := checkFlags(cmd, args); err != nil {
			return err
		}
		return fromFlags(cmd, args)
	}
	return cmd
}
