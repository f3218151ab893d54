package main

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
)

var update = flag.Bool("update", false, "write docs/cli.md anew")

const cliDoc = "../../docs/cli.md"

// TestCommands_documented checks docs/cli.md against the commands; make generate regenerates it.
//
// Requirements: O1.
func TestCommands_documented(t *testing.T) {
	want := cliText()
	if *update {
		if err := os.WriteFile(cliDoc, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(cliDoc)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != want {
		t.Errorf("%s is not what the commands say; run: make generate", cliDoc)
	}
}

// TestCommands_help: every command has a description and an example, and rejects wrong usage with exit code 2.
func TestCommands_help(t *testing.T) {
	each(testApp().Root(), func(cmd *cobra.Command) {
		if cmd.Short == "" || cmd.Example == "" {
			t.Errorf("%s has no short text or no example", cmd.CommandPath())
		}
		if strings.HasSuffix(cmd.Short, ".") {
			t.Errorf("%s: a short text ends without a full stop", cmd.CommandPath())
		}
		a := testApp()
		if code := a.Run(t.Context(), append(strings.Fields(cmd.CommandPath())[1:], "--no-such-flag")); code != cli.ExitUsage {
			t.Errorf("%s --no-such-flag: exit code %d, want %d", cmd.CommandPath(), code, cli.ExitUsage)
		}
		if out := a.Out.(*bytes.Buffer); out.Len() != 0 {
			t.Errorf("%s --no-such-flag wrote to standard output: %q", cmd.CommandPath(), out)
		}
	})
}

func testApp() *cli.App {
	return newApp(strings.NewReader(""), new(bytes.Buffer), new(bytes.Buffer), func(string) (string, bool) { return "", false })
}

// each visits the commands meant for users.
func each(cmd *cobra.Command, visit func(*cobra.Command)) {
	if cmd.Name() == "help" {
		return
	}
	visit(cmd)
	for _, sub := range cmd.Commands() {
		each(sub, visit)
	}
}

func cliText() string {
	var b strings.Builder
	b.WriteString(`# The command line

<!-- Written from the commands themselves by: make generate -->

Standard output carries data, as a table or, with ` + "`--output json` or `yaml`" + `, as JSON or YAML; standard error carries progress,
` + "`agentos: error: …`" + ` and hints. ` + "`agentos completion bash|zsh|fish|powershell`" + ` prints completions:
commands, flags, and the names of what a node has, such as runs and agents.

Resources have the commands ` + "`list`, `get`, `delete`, and `put` or `create`" + `.
Nodes write calls, peers, receipts and audit records themselves, and
only retention deletes runs.

| subject | rule |
|---|---|
| durations | ` + "`30s`, `10m`, `24h`, `30d` or `1d12h`. A time that filters a list may be one too: `7d`" + ` is a week ago. |
| edits | Flags change only what they name, and an empty value [removes a setting](reference/apply.md#editing). |
| files | A file whose id differs from the argument is refused, unless you add ` + "`--copy`" + `. |
| deletion | Deleting an agent, tool, ruleset, route or backend warns of your tenant's objects that use it. ` + "`--if-unused`" + ` fails instead. |
| streams | Events and log entries are one line of JSON each, or one YAML document. |
| long lists | They are printed while they are read, so check the exit code: a failure may follow a part of the list. Later rows of a table may be wider. |

On a terminal, tables fit the screen, from 80 columns on. Empty columns are hidden, and so are less important ones if there is
no room; long names and texts move below their row. In a pipe or a file, a table has all its columns in a fixed order,
and nothing is shortened. The exception is the summary of ` + "`peers get`" + `, which fits 80 columns unless you add ` + "`--all`" + `.

By default, a command takes the node's URL and a key with the necessary role from the ` + "`access.json`" + ` that ` + "`agentos up`" + ` wrote to
the state directory. ` + "`--api-url`" + `, ` + "`--key-file`" + ` and ` + "`--ca-file`" + ` name any other node, key and CA. Without a flag, the
environment applies (AGENTOS_API_URL, AGENTOS_KEY_FILE, AGENTOS_CA_FILE), then the file ` + "`.agentos.env`" + ` beside the state directory.
A [context](how-to/tenants.md#save-a-context) stores all of them under a name.
Keys are read from files only, so that they appear neither in a process list nor in a shell's history.

A request that is safe to repeat is retried if the node is down or busy for a moment (Retry-After). A run is created with an
idempotency key, so that a retry creates no second one.

## Exit codes

| code | meaning |
|---|---|
`)
	for _, c := range exitCodes {
		fmt.Fprintf(&b, "| %d | %s |\n", c.code, c.meaning)
	}

	// The help of every command that edits ends with this rule, which the page states once.
	editRule := edit.Command(new(cobra.Command)).Long

	root := testApp().Root()
	b.WriteString("\n## Flags of every command\n\n")
	writeFlags(&b, flagRows(root.PersistentFlags()))

	var described describedFlags
	each(root, func(cmd *cobra.Command) {
		if cmd == root {
			return
		}
		fmt.Fprintf(&b, "\n## %s\n", cmd.CommandPath())
		if !repeatsSummary(cmd) {
			fmt.Fprintf(&b, "\n%s.\n", cmd.Short)
		}
		if long := strings.TrimSuffix(cmd.Long, editRule); long != "" {
			fmt.Fprintf(&b, "\n%s\n", long)
		}
		if cmd.HasSubCommands() {
			b.WriteString("\nCommands: ")
			for i, sub := range cmd.Commands() {
				if i > 0 {
					b.WriteString(", ")
				}
				b.WriteString("`" + sub.Name() + "`")
			}
			b.WriteString(".\n")
		}
		if lines := ownExamples(cmd); len(lines) > 0 {
			fmt.Fprintf(&b, "\n```console\n$ %s\n```\n", strings.Join(lines, "\n$ "))
		}
		if cmd.Flags().Lookup("api-listen") != nil {
			b.WriteString("\nIt takes every setting of a node as a flag: [configuration.md](configuration.md).\n")
		} else if cmd.LocalNonPersistentFlags().HasAvailableFlags() {
			b.WriteString("\n")
			writeFlags(&b, described.shorten(cmd.CommandPath(), flagRows(cmd.LocalNonPersistentFlags())))
		}
	})
	return b.String()
}

// ownExamples returns the examples of a command that none of its subcommands repeats.
func ownExamples(cmd *cobra.Command) []string {
	var below []string
	for _, sub := range cmd.Commands() {
		below = append(below, examples(sub)...)
	}
	return slices.DeleteFunc(examples(cmd), func(line string) bool { return slices.Contains(below, line) })
}

func examples(cmd *cobra.Command) (lines []string) {
	for line := range strings.Lines(cmd.Example) {
		lines = append(lines, strings.TrimSpace(line))
	}
	return lines
}

// repeatsSummary reports whether the first paragraph of a command's description has every word of
// its summary, apart from articles. The page then omits the summary, which would add nothing.
func repeatsSummary(cmd *cobra.Command) bool {
	paragraph, _, _ := strings.Cut(cmd.Long, "\n\n")
	known := append(lowerWords(paragraph), "a", "an", "the")

	for _, word := range lowerWords(cmd.Short) {
		if !slices.Contains(known, word) {
			return false
		}
	}
	return true
}

// lowerWords returns the words of a text in lower case, without punctuation.
func lowerWords(text string) []string {
	return strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return !unicode.IsLetter(r) })
}

// flagRow is a row in a table of flags.
type flagRow struct{ name, preset, usage string }

// minSharedFlags is the number of flags from which a link is easier to read than their repetition.
const minSharedFlags = 2

// describedFlags lists the flags that the page has described in full so far, by command.
type describedFlags []commandFlags

type commandFlags struct {
	command string
	rows    []flagRow
}

// shorten replaces the flags that an earlier command has described in the same words by one row that
// links there. That row still names each flag, for readers and for tests/stable.
func (d *describedFlags) shorten(command string, rows []flagRow) []flagRow {
	var links []flagRow
	for {
		shared := d.mostShared(rows)
		if len(shared.rows) < minSharedFlags {
			break
		}

		var names []string
		for _, row := range shared.rows {
			names = append(names, row.name)
		}

		link := fmt.Sprintf("as in [`%s`](#%s)",
			strings.TrimPrefix(shared.command, "agentos "), strings.ReplaceAll(shared.command, " ", "-"))
		links = append(links, flagRow{name: strings.Join(names, ", "), usage: link})
		rows = slices.DeleteFunc(rows, func(row flagRow) bool { return slices.Contains(shared.rows, row) })
	}

	*d = append(*d, commandFlags{command, rows})
	return slices.Concat(rows, links)
}

// mostShared returns the first command that has described the most of these rows, with those rows.
func (d *describedFlags) mostShared(rows []flagRow) (most commandFlags) {
	for _, earlier := range *d {
		differs := func(row flagRow) bool { return !slices.Contains(earlier.rows, row) }
		shared := slices.DeleteFunc(slices.Clone(rows), differs)
		if len(shared) > len(most.rows) {
			most = commandFlags{earlier.command, shared}
		}
	}
	return most
}

func writeFlags(b *strings.Builder, rows []flagRow) {
	b.WriteString("| flag | default | description |\n|---|---|---|\n")
	for _, row := range rows {
		fmt.Fprintf(b, "| %s | %s | %s |\n", row.name, row.preset, row.usage)
	}
}

func flagRows(set *pflag.FlagSet) (rows []flagRow) {
	set.VisitAll(func(f *pflag.Flag) {
		if f.Hidden || f.Name == "help" {
			return
		}
		name := "`--" + f.Name + "`"
		if f.Shorthand != "" {
			name = "`-" + f.Shorthand + "`, " + name
		}
		for _, alias := range f.Annotations[cli.AliasAnnotation] {
			name += ", `--" + alias + "`"
		}
		def := "–"
		if f.DefValue != "" && f.DefValue != "[]" && f.DefValue != "0" && f.DefValue != "0s" && f.DefValue != "false" {
			def = "`" + f.DefValue + "`"
		}
		rows = append(rows, flagRow{name, def, f.Usage})
	})
	return rows
}

// exitCodes says what each code means.
var exitCodes = []struct {
	code    int
	meaning string
}{
	{cli.ExitOK, "success"},
	{cli.ExitFailed, "failed, for a reason that no other code covers; also a failed check of `up`, `validate`, `peers check`, `agents replay`, `audit verify` or `receipts verify`"},
	{cli.ExitUsage, "usage error: an invalid flag, argument, setting or request"},
	{cli.ExitNotFound, "not found: the named object does not exist, or there is no deployment in the state directory"},
	{cli.ExitForbidden, "refused: the key is invalid or lacks the permission, or a policy forbids the request"},
	{cli.ExitConflict, "conflict: already final, already exists, a different body under the same idempotency key, or a store of a higher version than the binary supports"},
	{cli.ExitLimit, "a rate limit, quota or budget is exceeded"},
	{cli.ExitUnreachable, "the node, or something it needs, could not be reached in time"},
	{cli.ExitRunFailed, "the run that was watched ended `failed` or `canceled`"},
	{cli.ExitCut, "the event stream ended before the run's final event was seen"},
	{cli.ExitDifferent, "`diff --exit-code` found differences"},
	{cli.ExitInterrupted, "interrupted by a signal"},
}
