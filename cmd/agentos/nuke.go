package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
)

func (a *app) nukeCommand() *cobra.Command {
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
		Args:    none,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !really {
				return failure(exitUsage, fmt.Errorf("nuke ends the deployment in %s; add --yes-really if you mean it", a.stateDir), "agentos nuke --yes-really")
			}
			return a.end(d, hard, func(f *fleet.Fleet) (*fleet.Report, error) { return f.Nuke(cmd.Context(), hard) })
		},
	}
	d.flags(cmd)
	cmd.Flags().BoolVar(&really, "yes-really", false, "confirm")
	cmd.Flags().BoolVar(&hard, "hard", false, "remove the state directory too: all runs, tenants and keys")
	return cmd
}

func (a *app) downCommand() *cobra.Command {
	var d deployment
	cmd := &cobra.Command{
		Use:   "down",
		Short: "Stop the deployment's nodes, and keep their data",
		Long: `Stop the nodes that "agentos up" has started. Their data, keys and settings stay, unfinished runs too, and "agentos up"
continues with them. If there is no deployment, it says so, and the exit code is 0.`,
		Example: "  agentos down",
		Args:    none,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.end(d, false, func(f *fleet.Fleet) (*fleet.Report, error) { return f.Down(cmd.Context()) })
		},
	}
	d.flags(cmd)
	return cmd
}

// end performs an action that ends the deployment's processes, and prints what is gone and what stays. hard says that its data goes too.
func (a *app) end(d deployment, hard bool, do action) error {
	f, r, err := a.act(d, func(o *fleet.Options) error {
		o.Ending = true
		return nil
	}, do)
	if err != nil {
		return err
	}
	if hard {
		if err := keepBasePort(a.envFile(), f.BasePort()); err != nil {
			a.say("warning: the base port %d was not kept for the next agentos up: %v", f.BasePort(), err)
		}
	}
	if a.output == "json" {
		return a.json(r)
	}
	if !f.Exists() {
		fmt.Fprintf(a.out, "nothing   there is no deployment in %s\n", f.StateDir())
	}
	done := "removed"
	if r.Action == "down" {
		done = "stopped"
	}
	for _, what := range r.Removed {
		fmt.Fprintf(a.out, "%s   %s\n", done, what)
	}
	if _, err := os.Stat(a.envFile()); err == nil && hard {
		fmt.Fprintf(a.out, "kept      %s, with your settings: the next agentos up takes them\n", a.envFile())
	}
	for _, adv := range r.Advice {
		fmt.Fprintf(a.out, "next      %s: %s\n", adv.What, adv.Command)
	}
	return nil
}
