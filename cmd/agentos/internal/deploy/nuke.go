package deploy

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
)

func nukeCommand(a *cli.App) *cobra.Command {
	var d deployment
	var really, hard bool
	cmd := &cobra.Command{
		Use:   "nuke",
		Short: "Stop all processes of the deployment; --hard also removes its data",
		Long: `Stop all processes of the deployment, and verify that they have exited. The nodes' data stays for the
next "agentos up", unless --hard removes the state directory. Reports and your settings file (.agentos.env) are always
kept; a base port other than the default is added to that file.

If there is no deployment, the command says so and exits with 0. If plan.json is damaged, the processes are still
stopped, and nothing is removed.`,
		Example: "  agentos nuke --yes-really\n  agentos nuke --yes-really --hard",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !really {
				return cli.Fail(cli.ExitUsage, fmt.Errorf("this command shuts down the deployment in %s; add --yes-really to confirm",
					a.StateDir), "agentos nuke --yes-really")
			}
			return endDeployment(a, d, hard, func(f *fleet.Fleet) (*fleet.Report, error) { return f.Nuke(cmd.Context(), hard) })
		},
	}
	d.flags(cmd)
	cmd.Flags().BoolVar(&really, "yes-really", false, "confirm")
	cmd.Flags().BoolVar(&hard, "hard", false, "remove the state directory too: all runs, tenants and keys")
	return cmd
}

func downCommand(a *cli.App) *cobra.Command {
	var d deployment
	cmd := &cobra.Command{
		Use:   "down",
		Short: "Stop the deployment's nodes, and keep their data",
		Long: `Stop the nodes that "agentos up" has started. Their data, keys and settings stay, unfinished runs too, and "agentos up"
continues with them. If there is no deployment, it says so, and the exit code is 0.`,
		Example: "  agentos down",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return endDeployment(a, d, false, func(f *fleet.Fleet) (*fleet.Report, error) { return f.Down(cmd.Context()) })
		},
	}
	d.flags(cmd)
	return cmd
}

// endDeployment performs an action that ends the deployment's processes, and prints what is gone and what stays. hard says that its data goes too.
func endDeployment(a *cli.App, d deployment, hard bool, do action) error {
	f, r, err := act(a, d, func(o *fleet.Options) error {
		o.Ending = true
		return nil
	}, do)
	if err != nil {
		return err
	}
	if hard {
		if err := keepBasePort(a.EnvFile(), f.BasePort()); err != nil {
			a.Say("warning: failed to save base port %d for the next agentos up: %v", f.BasePort(), err)
		}
	}
	if a.Output == "json" {
		return a.PrintJSON(r)
	}
	if !f.Exists() {
		fmt.Fprintf(a.Out, "no deployment found in %s\n", f.StateDir())
	}
	done := "removed"
	if r.Action == "down" {
		done = "stopped"
	}
	for _, what := range r.Removed {
		fmt.Fprintf(a.Out, "%s   %s\n", done, what)
	}
	if _, err := os.Stat(a.EnvFile()); err == nil && hard {
		fmt.Fprintf(a.Out, "kept      %s; the next agentos up reuses these settings\n", a.EnvFile())
	}
	for _, adv := range r.Advice {
		fmt.Fprintf(a.Out, "next      %s: %s\n", adv.What, adv.Command)
	}
	return nil
}
