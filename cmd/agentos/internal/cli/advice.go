package cli

import (
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// addressed remembers how the user's command said which deployment, node, organisation and tenant it is about, for the commands that
// messages suggest. The key belongs to that only if the node was named too: elsewhere a command finds the key that it needs.
func (a *App) addressed(root *cobra.Command) {
	a.tree, a.address = root, nil
	names := []string{"state-dir", "org", "tenant"}
	if root.PersistentFlags().Changed("api-url") {
		names = []string{"api-url", "ca-file", "key-file", "tenant"}
	}
	if root.PersistentFlags().Changed("context") {
		names = []string{"context", "api-url", "tenant"}
	}
	for _, name := range names {
		if f := root.PersistentFlags().Lookup(name); f.Changed {
			a.address = append(a.address, "--"+name+" "+ShellQuote(f.Value.String()))
		}
	}
}

// QualifyCommands completes the commands in a text with the flags that the user's own command had, so that they act on the same deployment. A flag
// that a command has already stays as it is, and "admin recover" has none of them: it works through a node's data directory.
func (a *App) QualifyCommands(text string) string {
	const program = "agentos "
	if len(a.address) == 0 {
		return text
	}
	parts := strings.Split(text, program)
	for i := 1; i < len(parts); i++ {
		if before := parts[i-1]; before != "" && !strings.ContainsAny(before[len(before)-1:], " '(") {
			continue // a part of another word
		}
		if atPeer.MatchString(parts[i-1]) {
			continue
		}
		command := a.commandIn(parts[i])
		if command == "" || command == "admin recover" || strings.HasPrefix(command, "contexts") ||
			strings.HasPrefix(parts[i][len(command):], " --help") {
			continue
		}
		given := command + ids.FindString(parts[i][len(command):])
		rest := parts[i][len(given):]
		clause, _, _ := strings.Cut(parts[i], ";")
		for _, flag := range a.address {
			name, _, _ := strings.Cut(flag, " ")
			if name == "--tenant" && slices.Contains(clusterWide, command) {
				continue
			}
			if whole := slices.Contains(wholeDeployment, command); !strings.Contains(clause, name) && (!whole || name == "--state-dir") {
				given += " " + flag
			}
		}
		parts[i] = given + rest
	}
	return strings.Join(parts, program)
}

// ids matches the identifiers that follow a command, and names that stand for some.
var ids = regexp.MustCompile(`^( [a-z]+_\w+(?:[.-]+\w+)*| [A-Z_]+\b)+`)

// atPeer matches the text before a command that another organisation has to run.
var atPeer = regexp.MustCompile(`, at \S+: $`)

// wholeDeployment lists the commands that act on all organisations of a deployment.
var wholeDeployment = []string{"up", "status", "validate", "logs", "redeploy", "restart", "down", "nuke"}

// clusterWide lists the commands that change something for all tenants, which --tenant would hide.
var clusterWide = []string{"models tier", "models prices"}

// commandIn returns the command that a text begins with, such as "runs get", or "" if there is none.
func (a *App) commandIn(text string) string {
	cmd, end := a.tree, 0
	for {
		rest := strings.TrimPrefix(text[end:], " ")
		word := rest[:strings.IndexAny(rest+" ", " ,;:.)'\n")]
		i := slices.IndexFunc(cmd.Commands(), func(sub *cobra.Command) bool { return sub.Name() == word })
		if i < 0 {
			return text[:end]
		}
		cmd = cmd.Commands()[i]
		end = len(text) - len(rest) + len(word)
	}
}
