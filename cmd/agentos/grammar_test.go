package main

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/node"
)

// TestGrammar_verbs: every group of commands is a resource with all standard verbs, unless a reason
// stands here.
func TestGrammar_verbs(t *testing.T) {
	const all = "list get put delete"
	lacks := map[string]string{
		// These are not collections.
		"admin": all, "backup": all, "cluster postgres": all, "completion": all, "node": all,
		"cluster": "list get delete",
		// Nodes write these, and retention deletes them.
		"calls": "put delete", "peers": "put delete", "receipts": "put delete",
		"audit":         "get put delete",  // a log, which is read in ranges
		"conversations": "put",             // the first run creates one
		"cluster token": "list get delete", // it is shown once, and expires

		"cluster file-bucket": "list", // a cluster has one
	}
	each(testApp().Root(), func(group *cobra.Command) {
		taken := map[string]bool{}
		for _, cmd := range group.Commands() {
			if taken[cmd.Name()] {
				t.Errorf("%s has two commands called %s", group.CommandPath(), cmd.Name())
			}
			if len(cmd.Aliases) > 0 {
				t.Errorf("%s has the aliases %v, want entries in package guesses", cmd.CommandPath(), cmd.Aliases)
			}
			taken[cmd.Name()] = true
		}
		if !group.HasParent() || !group.HasSubCommands() {
			return
		}
		missing := slices.DeleteFunc(strings.Fields(all), func(verb string) bool {
			return taken[verb] || verb == "put" && taken["create"]
		})
		name := strings.TrimPrefix(group.CommandPath(), "agentos ")
		if got := strings.Join(missing, " "); got != lacks[name] {
			t.Errorf("%s lacks %q, want %q", name, got, lacks[name])
		}
	})
}

// TestGrammar_flags: the same thing has the same flag in every command.
func TestGrammar_flags(t *testing.T) {
	each(testApp().Root(), func(cmd *cobra.Command) {
		flags := cmd.Flags()
		flags.VisitAll(func(f *pflag.Flag) {
			setting, _ := node.Lookup(f.Name)
			stem, inMS := strings.CutSuffix(f.Name, "-ms")
			problem := ""
			switch {
			case flags.Lookup("api-listen") != nil && setting.Name != "":
				if setting.Kind() == node.KindDuration && setting.Set(new(node.Options), "2d") != nil {
					problem = "takes no days"
				}
			case f.Value.Type() == "duration" || f.Name == "timeout":
				if f.Value.Set("2d") != nil || f.Value.String() != "48h0m0s" {
					problem = "takes no days"
				}
			case f.Name == "since", f.Name == "from" && strings.HasPrefix(f.Usage, "only "):
				if flags.Lookup("since") == nil || flags.Lookup("until") == nil {
					problem = "needs --since and --until"
				}
			case inMS && flags.Lookup(stem) == nil:
				problem = "has no counterpart that takes a duration"
			case strings.HasPrefix(f.Usage, "ruleset ") && f.Name != "ruleset":
				problem = "should be called --ruleset"
			case f.Name == "file" && cmd.CommandPath() == "agentos models put": // its file holds only some fields, and no id
			case f.Name == "file" && cmd.Name() == "put" && (f.Shorthand != "f" || flags.Lookup("copy") == nil):
				problem = "should come from cli.DefinitionFlags"
			}
			if problem != "" {
				t.Errorf("%s --%s %s", cmd.CommandPath(), f.Name, problem)
			}
		})
	})
}

// TestGrammar_help: the first help lists every command once, under a task.
func TestGrammar_help(t *testing.T) {
	a := testApp()
	a.Run(t.Context(), []string{"--help"})
	help := a.Out.(*bytes.Buffer).String()
	if _, rest, found := strings.Cut(help, "\nCommands:"); found {
		t.Errorf("commands without a task:%s", rest)
	}
	for _, cmd := range testApp().Root().Commands() {
		listed := regexp.MustCompile(`(?m)^  ` + cmd.Name() + `  `)
		if n := len(listed.FindAllString(help, -1)); n != 1 {
			t.Errorf("%s is listed %d times", cmd.Name(), n)
		}
	}
}

// TestGrammar_switches: the help shows a switch by its name alone, and other flags with their values.
func TestGrammar_switches(t *testing.T) {
	a := testApp()
	a.Run(t.Context(), []string{"apply", "--help"})
	help := a.Out.(*bytes.Buffer).String()

	for _, want := range []string{"--prune  ", "--help  ", "--set string  "} {
		if !strings.Contains(help, want) {
			t.Errorf("got no %q in the help:\n%s", want, help)
		}
	}
	if strings.Contains(help, "true|false") || strings.Contains(help, "default false") {
		t.Errorf("got the values of a switch in the help:\n%s", help)
	}
}

// TestPut_otherID: a file with another id is refused before any node is called.
func TestPut_otherID(t *testing.T) {
	for command, field := range map[string]string{
		"agents put": "agent_id", "tools put": "tool_id", "rulesets put": "policy_id", "routes put": "route_id",
		"issuers put": "issuer_id", "schedules put": "schedule_id", "webhooks put": "webhook_id", "tenants create": "tenant_id",
	} {
		for args, want := range map[string]string{
			"report": "has the id billing, but the command line specifies report", "report --copy": "no deployment", "billing": "no deployment",
		} {
			a := testApp()
			a.In = strings.NewReader(field + ": billing")
			a.Run(t.Context(), append(strings.Fields(command+" -f - "+args), "--state-dir", t.TempDir()))
			if said := a.Err.(*bytes.Buffer).String(); !strings.Contains(said, want) {
				t.Errorf("%s %s: %s", command, args, said)
			}
		}
	}
}
