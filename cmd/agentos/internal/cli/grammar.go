package cli

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/duration"
)

// applyGrammar lets every duration flag below parent take days, and those of an edit empty values.
func applyGrammar(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() != "duration" {
				return
			}
			if f.Value = (daysFlag{f.Value}); f.DefValue == "0s" {
				f.DefValue = "0" // which help leaves out for any type
			}
		})
		edit.AllowEmpty(cmd)
		applyGrammar(cmd)
	}
}

// daysFlag lets a duration flag take days.
type daysFlag struct{ pflag.Value }

func (f daysFlag) Set(text string) error {
	d, err := duration.Parse(text)
	if err != nil {
		return err
	}
	return f.Value.Set(d.String())
}

// AliasAnnotation is the key of the annotation that holds a flag's other name.
const AliasAnnotation = "alias"

// AliasFlag gives one flag of a command a second name.
func AliasFlag(flags *pflag.FlagSet, name, alias string) {
	_ = flags.SetAnnotation(name, AliasAnnotation, []string{alias})
	flags.Lookup(name).Usage += " (alias --" + alias + ")"
	normalize := flags.GetNormalizeFunc()
	flags.SetNormalizeFunc(func(set *pflag.FlagSet, given string) pflag.NormalizedName {
		if given == alias {
			given = name
		}
		return normalize(set, given)
	})
}
