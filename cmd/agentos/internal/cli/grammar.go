package cli

import (
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/internal/duration"
)

// standardNames gives commands the names of the common grammar, beside their own: every resource has
// list, get, delete, and put or create. Only a command that replaces what exists is called put.
var standardNames = map[string][]string{
	"agentos cluster secret revoke": {"delete"},
	"agentos contexts set":          {"put"},
	"agentos files add":             {"create"},
	"agentos keys issue":            {"create"},
	"agentos keys revoke":           {"delete"},
	"agentos models connect":        {"put"},
	"agentos models disconnect":     {"delete"},
	"agentos offers add":            {"put", "create"},
	"agentos offers remove":         {"delete"},
	"agentos peering":               {"peerings"},
	"agentos peering invite":        {"create"},
	"agentos peering revoke":        {"delete"},
	"agentos policy":                {"rulesets"},
}

// standardName returns the name under which help lists a command.
func standardName(cmd *cobra.Command) string {
	if names := standardNames[cmd.CommandPath()]; names != nil {
		return names[0]
	}
	if cmd.Name() == "show" {
		return "get"
	}
	return cmd.Name()
}

// commandWords matches a command line up to its first flag or id.
var commandWords = regexp.MustCompile(`\bagentos( [a-z][\w.-]*)+`)

// withStandardNames rewrites the command lines in text to use the names under which help lists them.
func withStandardNames(root *cobra.Command, text string) string {
	return commandWords.ReplaceAllStringFunc(text, func(line string) string {
		words := strings.Fields(line)
		for i, parent := 1, root; i < len(words); i++ {
			cmd, _, err := parent.Find(words[i : i+1])
			if err != nil || cmd == parent {
				break
			}
			words[i], parent = standardName(cmd), cmd
		}
		return strings.Join(words, " ")
	})
}

// synonyms returns the commands of group that store an object, if verb asks for that.
func synonyms(group *cobra.Command, verb string) (names []string) {
	storing := []string{"put", "create", "new"}
	for _, cmd := range group.Commands() {
		if name := standardName(cmd); slices.Contains(storing, name) && (verb == "add" || slices.Contains(storing, verb)) {
			names = append(names, name)
		}
	}
	return names
}

// applyGrammar adds the standard names to all commands below parent, and days to their durations.
func applyGrammar(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		cmd.Aliases = append(cmd.Aliases, standardNames[cmd.CommandPath()]...)
		switch cmd.Name() {
		case "get":
			cmd.Aliases = append(cmd.Aliases, "show")
		case "show":
			cmd.Aliases = append(cmd.Aliases, "get")
		}
		if name := standardName(cmd); name != cmd.Name() { // cobra doesn't complete aliases
			parent.ValidArgs = append(parent.ValidArgs, name+"\t"+cmd.Short)
		}
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() != "duration" {
				return
			}
			if f.Value = (daysFlag{f.Value}); f.DefValue == "0s" {
				f.DefValue = "0" // which help leaves out for any type
			}
		})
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
