package main

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/spf13/cobra"
)

// TestGuesses: a command or a flag that users of other tools try is a usage error, whose hint names
// the one that does the job.
//
// Requirements: O1.
func TestGuesses(t *testing.T) {
	for line, want := range map[string]string{
		"peer list":                  "agentos peers list",
		"peer ls":                    "agentos peers list",
		"peer list --json":           "agentos peers list",
		"peer lsit":                  "agentos peers list",
		"peer":                       "agentos peers",
		"help peer":                  "agentos peers",
		"Peers list":                 "agentos peers list",
		"peers capabilities":         "agentos peers get",
		"peer capabilities globex":   "agentos peers get globex",
		"peers describe globex":      "agentos peers get globex",
		"peers add":                  "agentos peerings create",
		"start":                      "agentos up",
		"stop":                       "agentos down",
		"reset":                      "agentos nuke",
		"join 127.0.0.1:1":           "agentos node run --join 127.0.0.1:1",
		"server join 127.0.0.1:1":    "agentos node run --join 127.0.0.1:1",
		"members":                    "agentos cluster members",
		"server members":             "agentos cluster members",
		"node ls":                    "agentos cluster members",
		"nodes list":                 "agentos cluster members",
		"node status":                "agentos cluster status",
		"node drain stk_a":           "agentos cluster drain stk_a",
		"cluster info":               "agentos cluster status",
		"cluster secrets ls":         "agentos cluster secret list",
		"get nodes":                  "agentos cluster members",
		"get runs":                   "agentos runs list",
		"get run run_a":              "agentos runs get run_a",
		"list agents":                "agentos agents list",
		"describe agent agt_a":       "agentos agents get agt_a",
		"delete route rte_a":         "agentos routes delete rte_a",
		"ps":                         "agentos runs list",
		"run --agent agt_a":          "agentos runs create --agent",
		"run agt_a":                  "agentos runs create --agent agt_a",
		"job run agt_a":              "agentos runs create --agent agt_a",
		"runs create -f photo.jpg":   "--file",
		"job stop run_a":             "agentos runs cancel run_a",
		"stop run run_a":             "agentos runs cancel run_a",
		"runs logs run_a":            "agentos runs watch run_a",
		"agent rm agt_a":             "agentos agents delete agt_a",
		"agents create agt_a":        "agentos agents put agt_a",
		"agents run agt_a":           "agentos runs create --agent agt_a",
		"models ls":                  "agentos models list",
		"ping globex":                "agentos peers ping globex",
		"config use-context prod":    "agentos contexts use prod",
		"kv get notes a":             "agentos memory get notes a",
		"log":                        "agentos logs",
		"stauts":                     "agentos status",
		"--json":                     "--output json",
		"status --json":              "--output json",
		"--json runs list":           "--output json",
		"runs list -json":            "--output json",
		"runs list --format json":    "--output json",
		"runs list --format=yaml":    "--output yaml",
		"runs list -address=x":       "--api-url",
		"runs list -n tnt_a":         "--tenant",
		"runs list -all":             "--all",
		"runs list --stauts failed":  "--status",
		"runs create --prompt hello": "--text",
		"runs create --follow":       "--watch",
		"logs --tail 5":              "--lines",
		"nuke --force":               "--yes-really",
		"node run --retry-join a":    "--join",
	} {
		a := testApp()
		code := a.Run(t.Context(), strings.Fields(line))

		got := a.Err.(*bytes.Buffer).String()
		if code != cli.ExitUsage || !strings.Contains(got, "hint: did you mean "+want+"?\n") {
			t.Errorf("agentos %s: got code %d and %q, want code 2 and the suggestion %q", line, code, got, want)
		}
	}
}

// TestGuesses_NeverDestructive misspells each word of every command, and checks that no hint names a command
// that destroys something.
func TestGuesses_NeverDestructive(t *testing.T) {
	destructive := regexp.MustCompile(
		`did you mean .*\b(delete|remove|nuke|down|cancel|forget|prune|disable|restore|retire-ca|hard|abandon|withdraw)\b`)
	lines := []string{"users delete x", "user rm x", "peerz delete x", "n", "nuke --hart", "list restores"}
	lines = append(lines, "cluster file-bucket delete --abandom", "peerings introduce --withdrew")
	lines = append(lines, "reset password", "destroy backups", "stop spending")
	each(testApp().Root(), func(cmd *cobra.Command) {
		words := strings.Fields(cmd.CommandPath())[1:]
		if !destructive.MatchString("did you mean " + cmd.Name()) {
			return
		}
		for i := range words {
			misspelt := slices.Clone(words)
			misspelt[i] += "x"
			lines = append(lines, strings.Join(misspelt, " "))
		}
		lines = append(lines, strings.Join(words, " ")+"s")
	})

	for _, line := range lines {
		a := testApp()
		code := a.Run(t.Context(), strings.Fields(line))
		if got := a.Err.(*bytes.Buffer).String(); code != cli.ExitUsage || destructive.MatchString(got) {
			t.Errorf("agentos %s: got code %d and %q, want code 2 and no destructive suggestion", line, code, got)
		}
	}
}

// TestGuesses_Topics checks the hints for things that have no command.
func TestGuesses_Topics(t *testing.T) {
	for line, want := range map[string]string{
		"users delete x": "agentos keys list --principal",
		"delete user x":  "agentos keys list --principal",
		"ui":             "http://localhost:8420/console/",
		"dashboard --api-url https://a.example:1": "the console is at https://a.example:1/console/",
	} {
		a := testApp()
		a.Run(t.Context(), strings.Fields(line))
		if got := a.Err.(*bytes.Buffer).String(); !strings.Contains(got, want) {
			t.Errorf("agentos %s: got %q, want %q in it", line, got, want)
		}
	}
}
