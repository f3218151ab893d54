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
	os.Exit(newApp(os.Stdin, os.Stdout, os.Stderr, os.LookupEnv).run(ctx, os.Args[1:]))
}

func newApp(in io.Reader, out, err io.Writer, env func(string) (string, bool)) *app {
	return &app{
		in: in, out: out, err: err, env: env,
		Version: version, Build: build(), StoreVersion: stampedStoreVersion, Commands: commands,
	}
}

// commands returns the commands of all groups.
func commands(a *app) []*cobra.Command {
	return slices.Concat(
		runsCommands(a), agentsCommands(a), modelsCommands(a), tenantsCommands(a),
		clusterCommands(a), peersCommands(a), deployCommands(a), []*cobra.Command{a.versionCommand()},
	)
}
