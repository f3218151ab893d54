package apply

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/jsondiff"
	"github.com/nexixai/agentos/internal/objectfile"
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
		s.warn(one)
	}
	s.a.Say("%d to create, %d to update, %d to delete, %d unchanged", s.count(create), s.count(update), s.count(remove), s.count(unchanged))
	return s.printJSON()
}

// maxInline is the length up to which a value is printed on the line of its name, in bytes.
const maxInline = 100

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
	if isBlock(c.Before) || isBlock(c.After) {
		return append([]string{sign + label + ":"}, lineDiff(text(c.Before), text(c.After))...)
	}
	return []string{sign + label + ": " + value}
}

// isBlock reports whether a value needs lines of its own.
func isBlock(value json.RawMessage) bool {
	return len(value) > maxInline || strings.Contains(decoded[string](value), "\n")
}

// text returns a string as it is, and any other value as YAML.
func text(value json.RawMessage) []byte {
	if value == nil {
		return nil
	}
	if value[0] == '"' {
		return []byte(decoded[string](value) + "\n")
	}
	yaml, _ := objectfile.YAML(value) // it is valid JSON
	return yaml
}

// lineDiff returns the lines that differ, with three lines of context.
func lineDiff(before, after []byte) (lines []string) {
	const header = 4 // three lines about the files, and the position of the first difference
	n := 0
	for line := range strings.Lines(string(diff.Diff("", before, "", after))) {
		switch line = strings.TrimSuffix(line, "\n"); {
		case n < header:
			n++
		case strings.HasPrefix(line, "@@"):
			lines = append(lines, "    …")
		default:
			lines = append(lines, strings.TrimRight("    "+line[:1]+" "+strings.ReplaceAll(line[1:], "\r", `\r`), " "))
		}
	}
	return lines
}
