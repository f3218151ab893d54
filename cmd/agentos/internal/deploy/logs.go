package deploy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/terminal"
	"github.com/nexixai/agentos/internal/retry"
)

func logsCommand(a *cli.App) *cobra.Command {
	var d deployment
	var last int
	var follow bool
	cmd := &cobra.Command{
		Use:     "logs [NODE]",
		Short:   "Print the log of a node, or of all",
		Example: "  agentos logs --lines 50\n  agentos logs stk_acme_node_01 --follow",
		Args:    cli.MaxArgs(1, "one node"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if last < 0 {
				return cli.UsageError("--lines must not be negative")
			}
			f, err := openFleet(a, d, nil)
			if err != nil {
				return err
			}
			files, err := f.LogFiles(strings.Join(args, ""))
			if err != nil && f.Exists() {
				err = noNode(err)
			}
			if err != nil {
				return err
			}
			return printLogs(cmd.Context(), a, files, last, follow)
		},
	}
	cmd.Flags().IntVarP(&last, "lines", "n", 100, "how many lines to print from the end of the log")
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "keep printing new lines")
	return cmd
}

// noNode adds the exit code and the hint for a node that the deployment doesn't have.
func noNode(err error) error {
	return cli.Fail(cli.ExitNotFound, err, "run agentos status to list the nodes")
}

func printLogs(ctx context.Context, a *cli.App, files map[string]string, last int, follow bool) error {
	type source struct {
		id   string
		file *os.File
		rest string // a line whose end has not been written yet
	}
	var sources []*source
	for _, id := range slices.Sorted(maps.Keys(files)) {
		file, err := os.Open(files[id])
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		defer file.Close()
		if err := seekLines(file, last); err != nil {
			return err
		}
		sources = append(sources, &source{id: id, file: file})
	}

	for {
		for _, s := range sources {
			raw, err := io.ReadAll(s.file)
			if err != nil {
				return err
			}
			text := s.rest + string(raw)
			end := strings.LastIndexByte(text, '\n') + 1
			if !follow {
				end = len(text)
			}
			s.rest = text[end:]
			if err := printLog(a, s.id, text[:end], len(files) > 1); err != nil {
				return err
			}
		}
		if !follow || !retry.Wait(ctx, nil, 200*time.Millisecond) {
			return nil
		}
	}
}

// printLog prints complete lines. With JSON output, each line is an object with its node; a line that isn't JSON becomes the
// object's msg. On a terminal, people get the same in words.
func printLog(a *cli.App, id, text string, many bool) error {
	columns := terminal.Width(a.Out)
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\r\n")
		entry := map[string]any{}
		isEntry := json.Unmarshal([]byte(line), &entry) == nil
		switch {
		case a.Output == "json":
			if !isEntry {
				entry = map[string]any{"msg": line}
			}
			entry["node"] = id
			raw, err := json.Marshal(entry)
			if err == nil {
				err = a.PrintJSONLines(raw)
			}
			if err != nil {
				return err
			}
			continue
		case columns > 0 && isEntry:
			line = strings.Join(terminal.Wrap(inPlainWords(id, entry, many), columns-len(cli.Gap)), "\n"+cli.Gap)
		case many:
			line = id + "  " + cli.Escape(line)
		default:
			line = cli.Escape(line)
		}
		if _, err := fmt.Fprintln(a.Out, line); err != nil {
			return err
		}
	}
	return nil
}

// inPlainWords formats an entry of a log for people: when, how severe, where, what, and then the other members.
func inPlainWords(id string, entry map[string]any, many bool) string {
	take := func(name string) string {
		v, _ := entry[name].(string)
		delete(entry, name)
		return v
	}
	when := take("time")
	if t, err := time.Parse(time.RFC3339, when); err == nil {
		when = cli.TimeOfDay(t)
	}
	text := when + " " + take("level")
	if take("stack_id"); many {
		text += " " + id
	}
	if logger := take("logger"); logger != "" {
		text += " " + logger + ":"
	}
	text += " " + take("msg")
	for _, name := range slices.Sorted(maps.Keys(entry)) {
		text += fmt.Sprintf(" %s=%v", name, entry[name])
	}
	return cli.Escape(text)
}

// seekLines moves file to the beginning of its last n lines.
func seekLines(file *os.File, n int) error {
	size, err := file.Seek(0, io.SeekEnd)
	if err != nil || n == 0 {
		return err
	}
	const block = 64 << 10
	buf := make([]byte, block)
	for at := size; at > 0; {
		from := max(0, at-block)
		read, err := file.ReadAt(buf[:at-from], from)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		for i := read - 1; i >= 0; i-- {
			if buf[i] != '\n' || from+int64(i) == size-1 {
				continue
			}
			if n--; n == 0 {
				_, err := file.Seek(from+int64(i)+1, io.SeekStart)
				return err
			}
		}
		at = from
	}
	_, err = file.Seek(0, io.SeekStart)
	return err
}
