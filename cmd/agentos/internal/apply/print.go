package apply

import (
	"fmt"
	"strings"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/jsondiff"
)

// printJSON prints all steps, if the output is JSON.
func (s *session) printJSON() error {
	if s.a.Output != "json" {
		return nil
	}
	return s.a.PrintJSON(map[string][]*step{"objects": append([]*step{}, s.steps...)})
}

// printApplied prints a step that is done.
func (s *session) printApplied(one *step) {
	if one.Action != unchanged && s.a.Output != "json" {
		fmt.Fprintf(s.a.Out, "%sd %s\n", one.Action, one.name())
		s.printEffects(one)
	}
	s.warn(one)
}

func (s *session) printEffects(one *step) {
	for _, effect := range one.Effects {
		fmt.Fprintf(s.a.Out, "  ! %s\n", cli.Escape(effect))
	}
}

func (s *session) warn(one *step) {
	for _, warning := range one.Warnings {
		s.a.Say("warning: %s: %s", one.name(), cli.Escape(warning))
	}
}

// printDiff prints what apply would do.
func (s *session) printDiff() error {
	for _, one := range s.steps {
		if one.Action != unchanged && s.a.Output != "json" {
			fmt.Fprintf(s.a.Out, "%s %s\n", one.Action, one.name())
			for _, c := range one.Changes {
				for _, line := range changeLines(c, one.Action == create) {
					fmt.Fprintln(s.a.Out, "  "+cli.EscapeLines(line))
				}
			}
			s.printEffects(one)
		}
		if !s.strict { // which reports them as errors
			s.warn(one)
		}
	}
	s.printNotices()
	s.a.Say("%d to create, %d to update, %d to delete, %d unchanged", s.count(create), s.count(update), s.count(remove), s.count(unchanged))
	return s.printJSON()
}

// changeLines describes a change. Values of several lines are compared line by line.
func changeLines(c jsondiff.Change, created bool) []string {
	label := cli.Escape(c.Member)
	switch after := string(c.After); {
	case c.Secret && created:
		return []string{"+ " + label + ": (secret)"}
	case c.Secret:
		return []string{"~ " + label + ": (secret)"}
	case created && (after == `""` || after == "{}" || after == "false"):
		return nil
	}
	before, after := cli.ReadableJSON(string(c.Before)), cli.ReadableJSON(string(c.After))
	sign, value := "~ ", before+" -> "+after
	switch {
	case c.Before == nil:
		sign, value = "+ ", after
	case c.After == nil:
		sign, value = "- ", before
	}
	if !c.Multiline() {
		return []string{sign + label + ": " + value}
	}
	lines := []string{sign + label + ":"}
	for _, l := range c.Lines() {
		lines = append(lines, strings.TrimRight("    "+l.Sign+" "+strings.ReplaceAll(l.Text, "\r", `\r`), " "))
	}
	return lines
}
