package main

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
)

func (a *app) agentRevisionsCommand() *cobra.Command {
	var p page
	cmd := &cobra.Command{
		Use: "revisions AGENT", Short: "List an agent's revisions, newest first", Example: "  agentos agents revisions agt_mine",
		Args: exactly(1, "one agent id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return listing[client.Agent]{
				role: roleUser, plural: "revisions", from: func(c *client.Client) *client.List[client.Agent] { return c.AgentRevisions(args[0]) },
				heads:  []string{"revision", "since", "version", "status", "model", "tools", "instructions"},
				narrow: narrow{leave: []string{"version", "tools"}, below: []string{"instructions"}, lines: 3},
				row: func(t *table, v client.Agent) {
					t.row(v.Revision, v.UpdatedAt, v.Version, v.Status, v.ModelRef, v.ToolIDs, v.Instructions)
				},
			}.show(cmd.Context(), a, p)
		},
	}
	p.flags(cmd)
	return cmd
}

func (a *app) agentRevertCommand(agents resource[client.Agent]) *cobra.Command {
	var to int64
	cmd := &cobra.Command{
		Use: "revert AGENT", Short: "Roll an agent back to an earlier revision",
		Example: "  agentos agents revert agt_mine\n  agentos agents revert agt_mine --to 3",
		Args:    exactly(1, "one agent id"),
		RunE: a.connected(roleTenantAdmin, func(cmd *cobra.Command, c *conn, args []string) error {
			if !cmd.Flags().Changed("to") {
				newest, err := c.AgentRevisions(args[0]).Page(cmd.Context(), "", 2)
				if err != nil {
					return err
				}
				if len(newest.Items) < 2 {
					return errors.New("the agent has no former revision")
				}
				to = newest.Items[1].Revision
			}
			v, err := c.RevertAgent(cmd.Context(), args[0], to)
			if err != nil {
				return err
			}
			return agents.show(a, c, v)
		}),
	}
	cmd.Flags().Int64Var(&to, "to", 0, "revision to restore; the previous one when left out")
	return cmd
}
