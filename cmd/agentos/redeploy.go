package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
)

func (a *app) redeployCommand() *cobra.Command {
	var d deployment
	cmd := &cobra.Command{
		Use:   "redeploy",
		Short: "Restart all nodes with this binary and the current settings, keeping data and runs",
		Long: `Drain and restart each node with this binary and the current settings, then check the deployment. Data is kept, and
no accepted run is lost: an unfinished run continues after the restart.`,
		Example: "  agentos redeploy",
		Args:    none,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.roll(d, func(f *fleet.Fleet) (*fleet.Report, error) { return f.Redeploy(cmd.Context()) })
		},
	}
	d.flags(cmd)
	return cmd
}

func (a *app) restartCommand() *cobra.Command {
	var d deployment
	cmd := &cobra.Command{
		Use:     "restart NODE",
		Short:   "Restart one node with this binary and the current settings",
		Example: "  agentos restart stk_acme_node_01",
		Args:    exactly(1, "one node"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.roll(d, func(f *fleet.Fleet) (*fleet.Report, error) {
				r, err := f.Restart(cmd.Context(), args[0])
				if r == nil && err != nil && f.Exists() {
					err = noNode(err)
				}
				return r, err
			})
		},
	}
	d.flags(cmd)
	return cmd
}

// roll performs an action that restarts nodes, and prints their state afterwards.
func (a *app) roll(d deployment, do action) error {
	_, r, err := a.act(d, nil, do)
	if err != nil {
		return err
	}
	a.saySkipped(r)
	return a.show(r, func(t *table) {
		for _, n := range r.Nodes {
			t.row("node", n.StackID, fmt.Sprintf("%s, process %d, %s", n.State, n.PID, n.Version))
		}
		t.row("checks", passed(r))
	})
}
