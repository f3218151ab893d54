package documents

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/api/client/docload"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// load is one run of a command.
type load struct {
	docload.Load
	charset    string
	misencoded int // files that were skipped for their encoding
}

// LoadCommand returns "memory load".
func LoadCommand(a *cli.App) *cobra.Command {
	var metadata []string
	l := new(load)
	cmd := &cobra.Command{
		Use: "load NAMESPACE DIR", Short: "Load a directory of documents, for agents to search",
		Long: `Split the PDF, DOCX, XLSX, PPTX, mail, HTML, CSV, Markdown and text files in and below DIR into passages of up to 2 KB,
and store them with their source, title and section. PDF needs pdftotext (poppler-utils). Hidden files are ignored. Files
that can't be converted, credential files, editors' backups and links that leave DIR are skipped and named. A warning names
what is left out of a loaded file, such as hidden sheets or attachments. If a file is skipped for its encoding, the
other files are loaded, and the exit code is 1.

Repeat the command after a change: it writes only the passages that differ, and resumes a load that was interrupted.
Each directory in a namespace needs its own --metadata: a load that would replace or delete another's files is refused.`,
		Example: `  agentos memory load manual ./docs --prune
  agentos memory load contracts ./acme --metadata partner=acme.example/tnt_sales`,
		Args: cli.ExactArgs(2, "a namespace and a directory"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := l.setScope(args[0], metadata); err != nil {
				return err
			}
			return l.run(cmd.Context(), a, args[1])
		},
	}
	cmd.Flags().StringArrayVar(&metadata, "metadata", nil, "`NAME=VALUE` for all passages, which searches can filter by; may be repeated")
	cmd.Flags().StringVar(&l.charset, "charset", "", "encoding of the text files that aren't Unicode, such as windows-1252 or shift_jis")
	cmd.Flags().BoolVar(&l.Prune, "prune", false, "delete the passages of files that are gone, if they were loaded with the same metadata")
	return cmd
}

// UnloadCommand returns "memory unload".
func UnloadCommand(a *cli.App) *cobra.Command {
	var metadata []string
	var confirmed bool
	cmd := &cobra.Command{
		Use: "unload NAMESPACE --yes-really", Short: "Delete the documents that were loaded with some metadata",
		Long:    `Delete all passages that "memory load" has stored with exactly this --metadata, or with none. Other values stay.`,
		Example: "  agentos memory unload contracts --metadata partner=acme.example/tnt_sales --yes-really",
		Args:    cli.ExactArgs(1, "one namespace"),
		RunE: func(cmd *cobra.Command, args []string) error {
			l := new(load)
			l.Prune, l.Skipped = true, []docload.SkippedFile{}
			if err := l.setScope(args[0], metadata); err != nil {
				return err
			}
			if !confirmed {
				return cli.UsageError("this command deletes loaded documents from the memory namespace; add --yes-really to confirm")
			}
			return l.apply(cmd.Context(), a, nil)
		},
	}
	cmd.Flags().StringArrayVar(&metadata, "metadata", nil, "`NAME=VALUE` as it was given to the load; may be repeated")
	cmd.Flags().BoolVar(&confirmed, "yes-really", false, "confirm the deletion")
	return cmd
}

// setScope sets which passages the command works on.
func (l *load) setScope(namespace string, metadata []string) error {
	if !memory.ValidName(namespace) {
		return cli.UsageError("the namespace must be 1 to %d letters, digits, '.', '_' or '-'", memory.MaxName)
	}
	l.Namespace, l.Metadata = namespace, make(map[string]string)
	for _, pair := range metadata {
		name, value, ok := strings.Cut(pair, "=")
		switch _, twice := l.Metadata[name]; {
		case !ok || name == "":
			return cli.UsageError("invalid --metadata %q: must be NAME=VALUE", pair)
		case twice:
			return cli.UsageError("invalid --metadata %q: duplicate name %q", pair, name)
		case docload.Reserved(name):
			return cli.UsageError("invalid --metadata %q: the name %q is reserved", pair, name)
		}
		l.Metadata[name] = value
	}
	return nil
}

func (l *load) run(ctx context.Context, a *cli.App, dir string) error {
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return cli.UsageError("%s must be an existing directory", cli.Escape(dir))
	}
	if l.charset != "" && file.TextType("", l.charset) == "" {
		return cli.UsageError("invalid --charset %q: must be an encoding such as windows-1252 or shift_jis", l.charset)
	}
	documents, skipped, err := l.readDirectory(ctx, a, dir)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		return cli.UsageError("%s", cli.Escape(err.Error()))
	}
	l.Skipped = append([]docload.SkippedFile{}, skipped...)
	saySkipped(a, skipped)
	if !hasText(documents) && (l.Prune || len(documents) == 0) {
		return cli.UsageError("no text documents found in %s; nothing was changed", cli.Escape(dir))
	}

	l.WholeDirectory = true
	err = l.apply(ctx, a, documents)
	if errors.Is(err, docload.ErrOtherDirectory) {
		return cli.Fail(cli.ExitConflict, fmt.Errorf("nothing was changed: %w", err),
			"give each directory its own --metadata, such as --metadata team=it; to replace the loaded documents, "+
				"first run agentos memory unload")
	}
	if err == nil && l.misencoded > 0 {
		return cli.Fail(cli.ExitFailed, fmt.Errorf("%d of the files have an unknown encoding, and were not loaded", l.misencoded),
			"save them as UTF-8, or add --charset, "+cli.CommonCharsets)
	}
	return err
}

// apply stores the documents, and prints the report.
func (l *load) apply(ctx context.Context, a *cli.App, documents []docload.File) error {
	return a.WithConn(cli.RoleUser, func(c *cli.Conn) error {
		if len(documents) > 0 {
			l.sayModel(ctx, a, c)
		}
		if err := l.store(ctx, a, c, documents); err != nil {
			if l.Written > 0 {
				a.Say("%d passages were written; repeat the command to resume", l.Written)
			}
			return err
		}
		return a.PrintResult(l.Report, func(t *cli.Table) { t.Row(l.Files, len(l.Skipped), l.Written, l.Unchanged, l.Deleted) },
			"files", "skipped", "passages written", "unchanged", "deleted")
	})
}

// store stores the documents, with warnings and a progress bar.
func (l *load) store(ctx context.Context, a *cli.App, c *cli.Conn, documents []docload.File) error {
	bar := a.NewProgress(0)
	l.Progress = func(done int, what string) { bar.Show(done, cli.Escape(what)) }
	l.Planned = func(changes int) {
		for _, w := range l.Warnings {
			a.Say("warning: %s: %s", cli.Escape(w.Source), cli.Escape(w.Message))
		}
		for _, source := range slices.Sorted(maps.Keys(l.Outdated)) {
			a.Say("warning: searches still return the previously loaded content of %s", cli.Escape(source))
		}
		bar = a.NewProgress(changes)
	}

	reported := len(l.Skipped)
	err := l.Store(ctx, c, documents)
	bar.Clear()
	saySkipped(a, l.Skipped[reported:])
	return err
}

func saySkipped(a *cli.App, files []docload.SkippedFile) {
	for _, f := range files {
		a.Say("warning: skipped %s: %s", cli.Escape(f.Source), cli.Escape(f.Reason))
	}
}

// sayModel says which model is going to get the passages.
func (l *load) sayModel(ctx context.Context, a *cli.App, c *cli.Conn) {
	page, err := c.Memories(l.Namespace).Page(ctx, "", 1)
	if err != nil {
		return // the load reports it
	}
	name := "the built-in model"
	_ = page.Beside("embedding_model", &name) // absent without a connected one
	a.Say("passages are embedded by %s", cli.Escape(name))
}

func hasText(documents []docload.File) bool {
	for _, d := range documents {
		if len(d.Passages) > 0 {
			return true
		}
	}
	return false
}
