package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/agent/document/cellformat"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/install"
	"github.com/nexixai/agentos/node"
)

func nodeCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "node",
		Short:   "Run one node, check its configuration, or get access to it",
		Example: "  agentos node run --init --data-dir data\n  agentos node config --print",
	}
	cmd.AddCommand(nodeRunCommand(a), nodeConfigCommand(a), install.ContextCommand(a), install.CertificateCommand(a))
	return cmd
}

// settingFlags adds a flag for every setting, and --config.
func settingFlags(flags *pflag.FlagSet) {
	flags.String("config", "", "YAML file with settings (AGENTOS_CONFIG)")
	for _, s := range node.Settings() {
		if s.Kind() == node.KindBool {
			flags.Bool(s.Name, s.Default == "true", s.Doc)
			continue
		}
		flags.String(s.Name, s.Default, s.Doc)
	}
}

// loadSettings reads the settings of a command that has settingFlags.
func loadSettings(a *cli.App, flags *pflag.FlagSet) (*node.Config, error) {
	given := map[string]string{}
	flags.Visit(func(f *pflag.Flag) {
		if _, ok := node.Lookup(f.Name); ok {
			given[f.Name] = f.Value.String()
		}
	})
	file, err := flags.GetString("config")
	if err != nil {
		return nil, err
	}
	if !flags.Changed("config") {
		file = a.Getenv("AGENTOS_CONFIG", "")
	}
	vars, err := a.ReadEnvFile()
	if err != nil {
		return nil, err
	}
	config, err := node.Load(node.Sources{Flags: given, Env: a.LookupEnv, EnvFile: vars, File: file})
	if err != nil {
		return nil, cli.Fail(cli.ExitUsage, err, "see docs/configuration.md for the valid settings")
	}
	config.Options.Build, config.Options.OwnsProcess = a.Build, true
	config.Options.StoreVersion, err = a.StoreVersion()
	return config, err
}

func nodeConfigCommand(a *cli.App) *cobra.Command {
	var check, show bool
	cmd := &cobra.Command{
		Use:   "config",
		Short: "Check a node's settings, or print their values and where each comes from",
		Example: `  agentos node config --check --config node.yaml
  AGENTOS_REGION=eu-west agentos node config --print`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if check == show {
				return cli.UsageError("%s requires --check or --print", cmd.CommandPath())
			}
			config, err := loadSettings(a, cmd.Flags())
			if err != nil {
				return err
			}
			if show {
				if a.Output == "json" {
					return a.PrintJSON(config.JSON())
				}
				return config.YAML(a.Out)
			}
			if err := config.Options.Validate(); err != nil {
				return cli.Fail(cli.ExitUsage, err, "see docs/configuration.md for the valid settings")
			}
			if err := config.Options.CheckCA(); err != nil {
				return cli.Fail(cli.ExitUsage, err, "see docs/how-to/certificates.md for what a CA needs")
			}
			if a.Output == "json" {
				return a.PrintJSON(map[string]any{"valid": true})
			}
			a.Say("the configuration is valid")
			return nil
		},
	}
	settingFlags(cmd.Flags())
	cmd.Flags().BoolVar(&check, "check", false, "check whether a node would start with these settings")
	cmd.Flags().BoolVar(&show, "print", false, "print the settings as YAML; secrets are left out")
	return cmd
}

func nodeRunCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Run a node until it receives a signal to stop",
		Long: `Run a node in the foreground until SIGTERM or SIGINT; it then refuses new runs, lets requests and
streams finish, and exits. A second signal ends it at once; everything it has acknowledged is kept either way. SIGHUP
reloads certificates and the log level.`,
		Example: `  agentos node run --join a:8422,b:8422,c:8422 --join-secret-file join.secret --stack-id stk_a --data-dir data
  agentos node run --init --data-dir data
  agentos node run --data-dir data --openai-base-url https://api.openai.com/v1 --openai-key-file key`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			config, err := loadSettings(a, cmd.Flags())
			if err != nil {
				return err
			}
			return runNode(a, cmd, config)
		},
	}
	settingFlags(cmd.Flags())
	return cmd
}

func runNode(a *cli.App, cmd *cobra.Command, config *node.Config) error {
	ctx := cmd.Context()
	// Go ends a process whose standard output or error is a broken pipe, unless it handles the signal.
	// Child processes would inherit signal.Ignore.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	a.BecomeDaemon()
	config.Options.CellFormats = cellformat.New
	n, err := node.New(config.Options)
	if err != nil {
		return cli.Fail(cli.ExitUsage, err, "run agentos node config --check, and see docs/configuration.md")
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
			again, err := loadSettings(a, cmd.Flags())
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
