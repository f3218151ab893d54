package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
)

func (a *app) agentRevisionsCommand() *cobra.Command {
	var agentID string
	return listing[client.Agent]{
		role: roleUser, plural: "revisions", from: func(c *client.Client) *client.List[client.Agent] { return c.AgentRevisions(agentID) },
		heads:  []string{"revision", "since", "version", "status", "model", "tools", "instructions"},
		narrow: narrow{leave: []string{"version", "tools"}, below: []string{"instructions"}, lines: 3},
		row: func(t *table, v client.Agent) {
			t.row(v.Revision, v.UpdatedAt, v.Version, v.Status, v.ModelRef, v.ToolIDs, v.Instructions)
		},
	}.command(a, &cobra.Command{
		Use: "revisions AGENT", Short: "List an agent's revisions, newest first", Example: "  agentos agents revisions agt_mine",
		Args: exactly(1, "one agent id"), PreRun: func(_ *cobra.Command, args []string) { agentID = args[0] },
	})
}

func (a *app) agentRevertCommand(agents resource[client.Agent]) *cobra.Command {
	var to int64
	cmd := &cobra.Command{
		Use: "revert AGENT", Short: "Roll an agent back to an earlier revision",
		Example: "  agentos agents revert agt_mine\n  agentos agents revert agt_mine --to 3",
	}
	cmd.Flags().Int64Var(&to, "to", 0, "revision to restore; the previous one when left out")
	return agents.change(a, cmd, func(c *client.Client, ctx context.Context, agentID string) (*client.Agent, error) {
		if !cmd.Flags().Changed("to") {
			newest, err := c.AgentRevisions(agentID).Page(ctx, "", 2)
			if err != nil {
				return nil, err
			}
			if len(newest.Items) < 2 {
				return nil, errors.New("the agent has no former revision")
			}
			to = newest.Items[1].Revision
		}
		return c.RevertAgent(ctx, agentID, to)
	})
}
