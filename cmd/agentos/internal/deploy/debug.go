package deploy

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/debugarchive"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

func debugCommand(a *cli.App) *cobra.Command {
	var out string
	var logs []string
	cmd := &cobra.Command{
		Use: "debug", Short: "Write an archive for a bug report, without secrets or tenants' content",
		Long: `Write a ZIP archive with versions, the state of the cluster and its peers, one node's metrics and goroutines, and the
end of the logs. It keeps numbers, ids, nodes' addresses and log messages, and omits all other text. What can't be read is
left out with a warning.`,
		Example: "  agentos debug\n  agentos debug --log node.log --out debug.zip", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o := debugarchive.Options{Version: a.Build.Version + " " + a.Build.GitSHA, Logs: map[string]io.Reader{}}
			if f, err := openFleet(a, deployment{}, nil); err == nil && logs == nil {
				files, _ := f.LogFiles("") // there may be no deployment
				logs = slices.Sorted(maps.Values(files))
			}
			for i, name := range logs {
				if name == "-" {
					o.Logs["stdin.log"] = a.In
					continue
				}
				file, err := os.Open(name)
				if err != nil && cmd.Flags().Changed("log") {
					return err
				} else if err == nil {
					defer file.Close()
					o.Logs[fmt.Sprintf("%d-%s", i+1, filepath.Base(name))] = file
				}
			}
			if len(o.Logs) == 0 {
				a.Say("warning: the archive has no logs; add them with --log")
			}
			return writeDebugArchive(cmd.Context(), a, o, cmp.Or(out, time.Now().UTC().Format("agentos-debug-20060102T150405Z.zip")))
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "file to write; agentos-debug-TIME.zip when left out")
	cmd.Flags().StringArrayVar(&logs, "log", nil,
		"a node's log file, or - for standard input; may be repeated; those of the local deployment when left out")
	return cmd
}

func writeDebugArchive(ctx context.Context, a *cli.App, o debugarchive.Options, name string) error {
	file, err := cli.OpenOut(name)
	if err != nil {
		return err
	}
	defer file.Discard()
	var missing map[string]error
	a.RequireAdminListener()
	noNode := a.WithConn(cli.RolePlatformAdmin, func(c *cli.Conn) error {
		o.Get = c.BaseClient().Do
		missing, err = debugarchive.Write(ctx, file, o)
		return nil
	})
	if noNode != nil {
		if len(o.Logs) == 0 {
			return noNode
		}
		o.Get = func(context.Context, client.Request) (*client.Answer, error) { return nil, noNode }
		missing, err = debugarchive.Write(ctx, file, o)
	}
	if err = cmp.Or(err, ctx.Err()); err == nil {
		err = file.Commit()
	}
	if err != nil {
		return err
	}
	for _, part := range slices.Sorted(maps.Keys(missing)) {
		a.Say("warning: %s is missing: %s", part, cli.Escape(missing[part].Error()))
	}
	if a.Output == "json" {
		return a.PrintJSON(map[string]string{"file": name})
	}
	_, err = fmt.Fprintln(a.Out, name)
	return err
}
