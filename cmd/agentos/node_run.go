package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/node"
)

func (a *app) nodeRunCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Run a node until it receives a signal to stop",
		Long: `Run a node in the foreground until SIGTERM or SIGINT; it then refuses new runs, lets requests and
streams finish, and exits. A second signal ends it at once; everything it has acknowledged is kept either way. SIGHUP
reloads certificates and the log level.`,
		Example: `  agentos node run --join a:8422,b:8422,c:8422 --join-secret-file join.secret --stack-id stk_a --data-dir data
  agentos node run --init --data-dir data
  agentos node run --data-dir data --openai-base-url https://api.openai.com/v1 --openai-key-file key`,
		Args: none,
		RunE: func(cmd *cobra.Command, _ []string) error {
			config, err := a.loadSettings(cmd.Flags())
			if err != nil {
				return err
			}
			return a.runNode(cmd, config)
		},
	}
	settingFlags(cmd.Flags())
	return cmd
}

func (a *app) runNode(cmd *cobra.Command, config *node.Config) error {
	ctx := cmd.Context()
	// Go ends a process whose standard output or error is a broken pipe, unless it handles the signal.
	// Child processes would inherit signal.Ignore.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	a.becomeDaemon()
	n, err := node.New(config.Options)
	if err != nil {
		return failure(exitUsage, err, "agentos node config --check, and docs/configuration.md")
	}
	hup := make(chan os.Signal, 1)
	signal.Notify(hup, syscall.SIGHUP)
	defer signal.Stop(hup)
	if err := n.Start(ctx); errors.Is(err, node.ErrWaiting) && ctx.Err() != nil {
		return nil // it was stopped, and had nothing to finish
	} else if err != nil {
		return fmt.Errorf("start: %w", err)
	}
	for {
		select {
		case <-hup:
			again, err := a.loadSettings(cmd.Flags())
			if err == nil {
				err = n.Reload(again.Options)
			}
			if err != nil {
				n.ReloadFailed(err)
			}
		case err := <-n.Failed():
			return errors.Join(err, n.Stop(context.WithoutCancel(ctx)))
		case <-ctx.Done():
			return n.Stop(context.WithoutCancel(ctx))
		}
	}
}

// printFinal calls write, which prints the command's last message. A node waits only briefly for that,
// so that it exits even if nobody reads its standard error.
func (a *app) printFinal(write func()) {
	if !a.daemon {
		write()
		return
	}
	printed := make(chan struct{})
	go func() { write(); close(printed) }()
	select {
	case <-printed:
	case <-time.After(2 * time.Second):
	}
}
