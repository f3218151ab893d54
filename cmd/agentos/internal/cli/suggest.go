package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/cmd/agentos/internal/apiurls"
	"github.com/nexixai/agentos/cmd/agentos/internal/guesses"
	"github.com/nexixai/agentos/internal/strictjson"
)

// unknownCommand returns the error for words that don't begin with a command of group.
func unknownCommand(group *cobra.Command, words []string) error {
	return Fail(ExitUsage, fmt.Errorf("%s has no command %q", group.CommandPath(), words[0]), commandHint(group, words))
}

// commandHint suggests the command line that words probably stand for, or returns "".
func commandHint(group *cobra.Command, words []string) string {
	if hint, ok := guesses.Topics[strings.ToLower(topicOf(words))]; ok && !group.HasParent() {
		return hint
	}

	meant := suggestCommand(group, words)
	if meant == nil {
		return ""
	}

	// "reset" alone may mean "nuke", but "reset password" means something else.
	if isDestructive(group.Root(), meant) && hasWrongArguments(group.Root(), meant) {
		return ""
	}
	return "did you mean " + Escape(strings.Join(meant, " ")) + "?"
}

// topicOf returns the noun of a command line, which may follow its verb.
func topicOf(words []string) string {
	if len(words) > 1 && (isVerb(words[0]) || words[0] == "open") {
		return words[1]
	}
	return words[0]
}

// suggestCommand returns the command line that words probably stand for below group, or nil. Known
// guesses go before similar spellings: "start" is closest to "restart", but means "up".
func suggestCommand(group *cobra.Command, words []string) []string {
	if meant := resolveGuess(group, words); meant != nil {
		return meant
	}

	// kubectl has the verb before the noun.
	if !group.HasParent() && len(words) > 1 && isVerb(words[0]) {
		if noun := findNoun(group, words[1]); noun != nil {
			return suggestBelow(noun, slices.Concat([]string{kubectlVerb(words)}, words[2:]))
		}
	}

	for distance := 1; distance <= 2; distance++ {
		group.SuggestionsMinimumDistance = distance
		if near := group.SuggestionsFor(words[0]); len(near) > 0 {
			return suggestSimilar(group, near, words[1:])
		}
	}
	return nil
}

// suggestSimilar returns the command line for the first of group's similarly spelled commands that
// destroys nothing, or nil. If only its subcommand is destructive, it leaves that out.
func suggestSimilar(group *cobra.Command, names, rest []string) []string {
	for _, name := range names {
		if slices.Contains(guesses.DestructiveCommands, name) {
			continue
		}

		cmd := subcommand(group, name)
		meant := suggestBelow(cmd, rest)
		if isDestructive(group.Root(), meant) {
			return strings.Fields(cmd.CommandPath())
		}
		return meant
	}
	return nil
}

func isDestructive(root *cobra.Command, line []string) bool {
	cmd, _, err := root.Find(line[1:])
	return err == nil && slices.Contains(guesses.DestructiveCommands, cmd.Name())
}

// hasWrongArguments reports whether a command line has arguments, and its command refuses them.
func hasWrongArguments(root *cobra.Command, line []string) bool {
	cmd, args, err := root.Find(line[1:])
	if err != nil {
		return true
	}

	hasFlags := slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "-") })
	return len(args) > 0 && !hasFlags && cmd.ValidateArgs(args) != nil
}

// consoleHint replaces guesses.HintConsole by the address of the console, if the deployment or the context has one.
func (a *App) consoleHint(cmd *cobra.Command) string {
	if a.globals(cmd) != nil {
		return guesses.HintConsole
	}

	// A missing key doesn't matter, because the console asks for one.
	at, _ := a.target(RoleAny)
	if urls := apiurls.Split(at.apiURL); at.apiURL != "" && len(urls) > 0 {
		return "the console is at " + Escape(strings.TrimRight(urls[0], "/")) + "/console/"
	}
	return guesses.HintConsole
}

// resolveGuess returns the command line that the tables of guesses give for words below group, or nil.
func resolveGuess(group *cobra.Command, words []string) []string {
	word, rest := strings.ToLower(words[0]), words[1:]
	path := strings.Fields(group.CommandPath())

	if cmd := subcommand(group, word); cmd != nil {
		return suggestBelow(cmd, rest)
	}

	// "run list" has a noun, but "run" and "run agt_x" have a verb.
	noun := findNoun(group, word)
	if noun != nil && len(rest) > 0 {
		if meant := resolveGuess(noun, rest); meant != nil {
			return meant
		}
	}

	// A verb before a noun is not a guess of its own: "list agents" doesn't mean "runs list agents".
	if !group.HasParent() && len(rest) > 0 && isVerb(word) && findNoun(group, rest[0]) != nil {
		return nil
	}

	synonyms := []string{word}
	if group.HasParent() { // a verb's synonyms depend on its noun
		synonyms = append(synonyms, guesses.Verbs[word]...)
	}

	for _, name := range synonyms {
		if cmd := subcommand(group, name); cmd != nil {
			return suggestBelow(cmd, rest)
		}

		if meant, ok := guesses.Commands[strings.Join(slices.Concat(path[1:], []string{name}), " ")]; ok {
			return slices.Concat(path[:1], strings.Fields(meant), rest)
		}
	}

	if noun != nil {
		return suggestBelow(noun, rest)
	}
	return nil
}

// suggestBelow returns the command line for cmd with words after it, which it corrects if they
// should name a subcommand.
func suggestBelow(cmd *cobra.Command, words []string) []string {
	if cmd.HasSubCommands() && len(words) > 0 {
		if meant := suggestCommand(cmd, words); meant != nil {
			return meant
		}
		words = nil
	}
	return slices.Concat(strings.Fields(cmd.CommandPath()), words)
}

// subcommand returns the command of group that has this name, or nil.
func subcommand(group *cobra.Command, name string) *cobra.Command {
	for _, cmd := range group.Commands() {
		if cmd.Name() == name {
			return cmd
		}
	}
	return nil
}

// findNoun returns the command of group that word names in the singular, the plural or by another
// name, or nil. A destructive command is no noun: "restarts" must not lead to "restart".
func findNoun(group *cobra.Command, word string) *cobra.Command {
	for _, name := range []string{word, word + "s", guesses.Nouns[word], strings.TrimSuffix(word, "s")} {
		if cmd := subcommand(group, name); cmd != nil && !slices.Contains(guesses.DestructiveCommands, cmd.Name()) {
			return cmd
		}
	}
	return nil
}

func isVerb(word string) bool { return word == "list" || guesses.Verbs[word] != nil }

// kubectlVerb returns the verb of words in the order VERB NOUN [NAME]. There, get without a name lists.
func kubectlVerb(words []string) string {
	if len(words) == 2 && (words[0] == "get" || words[0] == "show") {
		return "list"
	}
	return words[0]
}

// unknownFlag returns the flag that err is about, without dashes or a value, if it doesn't exist.
// Nomad and Consul write long flags with one dash, which pflag reads as a row of short ones.
func unknownFlag(err error) (name string, ok bool) {
	missing, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return "", false
	}

	name = missing.GetSpecifiedName()
	if row := missing.GetSpecifiedShortnames(); row != "" {
		name, _, _ = strings.Cut(row, "=")
	}
	return name, true
}

// flagHint suggests the flag of cmd that an unknown one probably stands for, or returns "".
func (a *App) flagHint(cmd *cobra.Command, name string) string {
	candidates := slices.Concat([]string{name}, guesses.Flags[name])
	format := a.flagValue(name)
	isOutputFormat := format == "yaml" || format == "table"
	if name == "format" && isOutputFormat {
		candidates = []string{"output " + format}
	}

	var known []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			known = append(known, f.Name)
		}
	})
	harmless := slices.DeleteFunc(slices.Clone(known), func(flag string) bool { return slices.Contains(guesses.DestructiveFlags, flag) })
	candidates = append(candidates, strictjson.Nearest(name, harmless))

	for _, candidate := range candidates {
		if flag, _, _ := strings.Cut(candidate, " "); slices.Contains(known, flag) {
			return "did you mean --" + candidate + "?"
		}
	}
	return ""
}

// flagValue returns the value that the command line has for a flag, which need not exist.
func (a *App) flagValue(name string) string {
	for i, arg := range a.args {
		flag, value, joined := strings.Cut(arg, "=")
		if !namesFlag(flag, name) {
			continue
		}

		if !joined && i+1 < len(a.args) {
			return a.args[i+1]
		}
		return value
	}
	return ""
}

// namesFlag reports whether an argument is the flag with this name, with one dash or two.
func namesFlag(arg, name string) bool {
	flag, _, _ := strings.Cut(arg, "=")
	return flag == "-"+name || flag == "--"+name
}
