// Command agentos runs AgentOS nodes and sends requests to them. main only parses arguments and exits. The daemon is
// package node, a deployment of several nodes is package fleet, and all requests to a running node go through
// package api/client.
//
// Standard output carries data; messages go to standard error. The exit codes are listed in docs/cli.md.
package main

import (
	"context"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/spf13/cobra"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	os.Exit(newApp(os.Stdin, os.Stdout, os.Stderr, os.LookupEnv).Run(ctx, os.Args[1:]))
}

func newApp(in io.Reader, out, err io.Writer, env func(string) (string, bool)) *App {
	return &App{
		In: in, Out: out, Err: err, LookupEnv: env,
		Version: version, Build: build(), StoreVersion: stampedStoreVersion, Commands: commands,
	}
}

// commands returns the commands of all groups.
func commands(a *App) []*cobra.Command {
	return slices.Concat(
		RunsCommands(a), AgentsCommands(a), ModelsCommands(a), TenantsCommands(a),
		ClusterCommands(a), PeersCommands(a), DeployCommands(a), []*cobra.Command{versionCommand(a)},
	)
}
