package main

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// formerNames has the former names of commands, besides show for every get.
var formerNames = map[string][]string{
	"agentos contexts":              {"context"},
	"agentos peerings":              {"peering"},
	"agentos rulesets":              {"policy"},
	"agentos cluster secret delete": {"revoke"},
	"agentos contexts put":          {"set"},
	"agentos files create":          {"add"},
	"agentos keys create":           {"issue"},
	"agentos keys delete":           {"revoke"},
	"agentos models put":            {"connect"},
	"agentos models delete":         {"disconnect"},
	"agentos offers put":            {"add", "create"},
	"agentos offers delete":         {"remove"},
	"agentos peerings create":       {"invite"},
	"agentos peerings delete":       {"revoke"},
}

// formerNamesOf returns the words that were accepted in place of a command's last word.
func formerNamesOf(cmd *cobra.Command) []string {
	if cmd.Name() == "get" {
		return []string{"show"}
	}
	return formerNames[cmd.CommandPath()]
}

// successorOf returns the name of the group's command that was formerly called word, or "".
func successorOf(group *cobra.Command, word string) string {
	for _, cmd := range group.Commands() {
		if slices.Contains(formerNamesOf(cmd), word) {
			return cmd.Name()
		}
	}
	return ""
}

// spellings returns every command line that used to call cmd. The first is the present one.
func spellings(cmd *cobra.Command) (lines []string) {
	if !cmd.HasParent() {
		return []string{cmd.Name()}
	}

	for _, group := range spellings(cmd.Parent()) {
		for _, word := range slices.Concat([]string{cmd.Name()}, formerNamesOf(cmd)) {
			lines = append(lines, group+" "+word)
		}
	}
	return lines
}

// Every former spelling of every command exits with 2 and names its successor, also before a flag.
//
// Requirements: O1.
func TestGuesses_FormerNames(t *testing.T) {
	renamed := 0
	each(testApp().Root(), func(cmd *cobra.Command) {
		if formerNames[cmd.CommandPath()] != nil {
			renamed++
		}

		want := "hint: did you mean " + cmd.CommandPath() + "?\n"
		for _, former := range spellings(cmd)[1:] {
			for _, line := range []string{former, former + " --yes-really"} {
				a := testApp()
				code := a.Run(t.Context(), strings.Fields(line)[1:])

				got := a.Err.(*bytes.Buffer).String()
				if code != cli.ExitUsage || !strings.Contains(got, want) {
					t.Errorf("%s: got code %d and %q, want code 2 and %q", line, code, got, want)
				}
			}
		}
	})

	if renamed != len(formerNames) {
		t.Errorf("got %d successors, want %d", renamed, len(formerNames))
	}
}
