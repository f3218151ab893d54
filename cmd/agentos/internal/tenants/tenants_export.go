package tenants

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/exportdir"
	"github.com/nexixai/agentos/internal/durable"
)

func tenantsExportCommand(a *cli.App) *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use: "export TENANT --out DIR", Short: "Export a tenant's data to files",
		Long: `Copy everything that deleting the tenant would destroy, except for secrets, into a new directory: one
file for each kind of record, one JSON object per line. The directory appears only when it is complete. "agentos audit
verify --file DIR/audit.jsonl" verifies the audit log without a node; its head is in audit-head.jsonl.
"agentos tenants import" reads the directory.`,
		Example: "  agentos tenants export tnt_mine --out tnt_mine.export",
		Args:    cli.ExactArgs(1, "one tenant id"),
		PreRunE: cli.RequireFlags("out"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if info, err := os.Stat(dir); err == nil && info.IsDir() && os.IsPathSeparator(dir[len(dir)-1]) {
				dir = filepath.Join(dir, args[0])
			}
			dir = filepath.Clean(dir) // without a slash at the end, which would make it its own parent
			if _, err := os.Lstat(dir); !errors.Is(err, os.ErrNotExist) {
				return cli.UsageError("cannot export to %s: the path already exists; pass a new directory to --out", dir)
			}
			var lines map[string]int
			err := durable.BuildDir(dir, func(part string) error {
				return a.WithConn(cli.RolePlatformAdmin, func(c *cli.Conn) (err error) {
					lines, err = writeExport(part, func(w io.Writer) error { return c.ExportTenant(cmd.Context(), args[0], w) })
					return err
				})
			})
			if err != nil {
				return err
			}
			if n := lines["unreadable"]; n > 0 {
				a.Say("warning: skipped unreadable records (%d); see unreadable.jsonl", n)
			}
			return a.PrintResult(map[string]any{"directory": dir, "lines": lines}, func(t *cli.Table) {
				for _, f := range exportdir.Kinds() {
					t.Row(filepath.Join(dir, f.File), lines[f.Member])
				}
			}, "file", "lines")
		},
	}
	cmd.Flags().StringVar(&dir, "out", "", "directory to create; an existing DIR/ with a trailing slash gets a subdirectory named after the tenant")
	return cmd
}

// writeExport writes the lines that a node sends to one file for each kind, and returns how many there were.
func writeExport(dir string, send func(io.Writer) error) (lines map[string]int, err error) {
	files := make(map[string]*bufio.Writer)
	for _, f := range exportdir.Kinds() {
		var file *os.File
		file, err = durable.Begin(filepath.Join(dir, f.File))
		if err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, durable.Close(file)) }()
		files[f.Member] = bufio.NewWriter(file)
	}
	from, to := io.Pipe()
	go func() { to.CloseWithError(send(to)) }()
	defer from.Close()
	lines = make(map[string]int)
	for in := json.NewDecoder(from); ; {
		var line map[string]json.RawMessage
		if err := in.Decode(&line); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		if failed := line["error"]; failed != nil {
			var why struct {
				Message string `json:"message"`
			}
			_ = json.Unmarshal(failed, &why)
			return nil, fmt.Errorf("the export was incomplete and has been discarded: %s", cli.Escape(why.Message))
		}
		for member, value := range line {
			if out := files[member]; out != nil { // a later release may send more
				lines[member]++
				if _, err := fmt.Fprintf(out, "%s\n", value); err != nil {
					return nil, err
				}
			}
		}
	}
	if lines["audit_head"] == 0 {
		return nil, errors.New("the export was interrupted; try again")
	}
	for _, out := range files {
		if err := out.Flush(); err != nil {
			return nil, err
		}
	}
	return lines, nil
}
