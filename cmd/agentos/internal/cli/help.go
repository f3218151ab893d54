package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/cmd/agentos/internal/terminal"
)

// section is a titled part of a list of commands. names are in the order shown.
type section struct{ title, names string }

// tasks are the sections of "agentos --help".
var tasks = []section{
	{"Get started", "up status contexts login logout whoami"},
	{"Build agents", "agents tools models memory files rulesets apply diff export"},
	{"Run agents", "runs conversations calls schedules webhooks usage budgets"},
	{"Work with other organisations", "peerings offers grants routes peers receipts"},
	{"Manage access", "tenants keys issuers audit"},
	{"Operate a cluster", "node cluster admin backup restore test-alert debug"},
	{"Manage the local deployment of agentos up", "validate logs restart redeploy down nuke"},
	{"About this program", "version completion help"},
}

// listCommands lists the commands of parent: by task for the root, and else the standard verbs first.
func listCommands(b *strings.Builder, parent *cobra.Command, columns int) {
	left, width := make(map[string]*cobra.Command), 0
	for _, cmd := range parent.Commands() {
		if name := cmd.Name(); cmd.IsAvailableCommand() || name == "help" {
			left[name], width = cmd, max(width, len(name))
		}
	}
	sections := []section{{"Commands", "list get create put delete " + strings.Join(slices.Sorted(maps.Keys(left)), " ")}}
	if !parent.HasParent() {
		sections = slices.Concat(tasks, sections)
	}
	for _, s := range sections {
		if len(left) == 0 {
			return
		}
		b.WriteString(s.title + ":\n")
		for name := range strings.FieldsSeq(s.names) {
			cmd := left[name]
			if delete(left, name); cmd == nil {
				continue
			}
			for _, line := range terminal.Wrap(cmd.Short, columns-width-2*len(Gap)) {
				b.WriteString(Gap + pad(name, width) + Gap + line + "\n")
				name = ""
			}
		}
		b.WriteString("\n")
	}
}

// plainValue hides a value's method IsBoolFlag, because of which pflag would print "--prune[=true|false]".
type plainValue struct{ pflag.Value }

// listFlags lists flags, and shows a switch by its name alone.
func listFlags(flags *pflag.FlagSet, columns int) string {
	shown := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.VisitAll(func(flag *pflag.Flag) {
		copied := *flag
		if flag.Value.Type() == "bool" {
			copied.Value = plainValue{flag.Value}
		}
		shown.AddFlag(&copied)
	})
	return shown.FlagUsagesWrapped(columns)
}

// help prints what a command is for and how it is used, in lines that fit the screen.
func (a *App) help(cmd *cobra.Command, _ []string) {
	columns := 80
	if screen := terminal.Width(a.Out); screen > 0 {
		columns = min(screen, 120)
	}
	var b strings.Builder
	text := cmd.Long
	if text == "" {
		text = cmd.Short + "."
	}
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		b.WriteString(strings.Join(terminal.Wrap(strings.ReplaceAll(paragraph, "\n", " "), columns), "\n") + "\n\n")
	}
	if cmd.Example != "" {
		fmt.Fprintf(&b, "Examples:\n%s\n\n", cmd.Example)
	}
	if cmd.HasAvailableSubCommands() {
		listCommands(&b, cmd, columns)
	}
	if cmd.Runnable() && !cmd.HasSubCommands() || cmd.Name() == "models" {
		fmt.Fprintf(&b, "Usage:\n  %s\n\n", cmd.UseLine())
	}
	if own := cmd.LocalNonPersistentFlags(); own.HasAvailableFlags() {
		b.WriteString("Flags:\n" + listFlags(own, columns) + "\n")
	}
	b.WriteString("Flags of every command:\n" + listFlags(cmd.Root().PersistentFlags(), columns))
	fmt.Fprint(a.Out, b.String())
}
