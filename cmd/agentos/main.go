// Command agentos runs AgentOS nodes and sends requests to them. Package main holds only the linker's
// variables and the list of command groups, which share internal/cli. The daemon is package node, a
// deployment of several nodes is internal/fleet, and all requests to a running node go through api/client.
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

	"github.com/nexixai/agentos/cmd/agentos/internal/agents"
	"github.com/nexixai/agentos/cmd/agentos/internal/apply"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/cluster"
	"github.com/nexixai/agentos/cmd/agentos/internal/deploy"
	"github.com/nexixai/agentos/cmd/agentos/internal/models"
	"github.com/nexixai/agentos/cmd/agentos/internal/peers"
	"github.com/nexixai/agentos/cmd/agentos/internal/runs"
	"github.com/nexixai/agentos/cmd/agentos/internal/tenants"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	os.Exit(newApp(os.Stdin, os.Stdout, os.Stderr, os.LookupEnv).Run(ctx, os.Args[1:]))
}

func newApp(in io.Reader, out, err io.Writer, env func(string) (string, bool)) *cli.App {
	return &cli.App{
		In: in, Out: out, Err: err, LookupEnv: env,
		Version: version, Build: build(), StoreVersion: stampedStoreVersion, Commands: commands,
	}
}

// commands returns the commands of all groups.
func commands(a *cli.App) []*cobra.Command {
	return slices.Concat(
		runs.Commands(a), agents.Commands(a), apply.Commands(a), models.Commands(a), tenants.Commands(a),
		cluster.Commands(a), peers.Commands(a), deploy.Commands(a), []*cobra.Command{versionCommand(a)},
	)
}
