package main

import (
	"context"
	"errors"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
)

// agentsCommands returns the top-level commands of this group.
func agentsCommands(a *app) []*cobra.Command {
	return []*cobra.Command{a.agentsCommand(), a.toolsCommand(), a.memoryCommand()}
}

func (a *app) agentsCommand() *cobra.Command {
	agents := resource[client.Agent]{noun: "agent", id: "one agent id", read: roleUser, write: roleTenantAdmin, print: agentRows}
	list := listing[client.Agent]{
		role: roleUser, plural: "agents", from: (*client.Client).Agents,
		heads:  []string{"agent", "name", "version", "status", "model", "tools", "hosted by"},
		narrow: narrow{leave: []string{"version", "tools", "name"}, below: []string{"model", "hosted by"}},
		row: func(t *table, v client.Agent) {
			t.row(v.ID, v.Name, v.Version, v.Status, v.ModelRef, v.ToolIDs, hostedBy(v))
		},
	}
	return group(
		&cobra.Command{
			Use: "agents", Short: "List, show, put and delete agents",
			Example: "  agentos agents list\n  agentos agents put agt_mine --file agent.yaml",
		},
		list.command(a, &cobra.Command{Use: "list", Short: "List agents, including those of other organisations that runs can be routed to", Example: "  agentos agents list"}),
		agents.get(a, &cobra.Command{Use: "get AGENT", Short: "Show one agent", Example: "  agentos agents get agt_sample_echo_v1"}, (*client.Client).GetAgent),
		agents.put(a, &cobra.Command{
			Use: "put AGENT --file FILE", Short: "Create or replace an agent",
			Long: `Create or replace an agent, from a JSON or YAML file with its fields (name, description, model_ref,
tool_ids, …). They stand at the top level or under "agent", as "agents get --output json" prints them. Unknown fields
are rejected.`,
			Example: `  agentos agents put agt_mine --file agent.yaml
  echo '{"name":"Mine","model_ref":"tier:fast","instructions":"Be brief."}' | agentos agents put agt_mine --file -`,
		}, func(v *client.Agent) { v.ID, v.TenantID = "", "" }, (*client.Client).PutAgent),
		a.agentsConnectCommand(),
		a.agentRevisionsCommand(),
		a.agentRevertCommand(agents),
		agents.delete(a, &cobra.Command{Use: "delete AGENT", Short: "Delete an agent; its runs are kept", Example: "  agentos agents delete agt_mine"}, (*client.Client).DeleteAgent),
	)
}

func agentRows(t *table, v *client.Agent) {
	t.row("agent", v.ID)
	t.row("name", v.Name)
	t.row("version", v.Version)
	if v.Revision > 0 {
		t.row("revision", v.Revision)
	}
	t.row("status", v.Status)
	t.row("model", v.ModelRef)
	if v.Temperature != nil {
		t.row("temperature", strconv.FormatFloat(*v.Temperature, 'f', -1, 64))
	}
	if v.ReasoningEffort != "" {
		t.row("reasoning effort", v.ReasoningEffort)
	}
	if v.Timezone != "" {
		t.row("time zone", v.Timezone)
	}
	t.row("tools", v.ToolIDs)
	if v.MemoryOwner != "" {
		t.row("memory of the", v.MemoryOwner)
	}
	if v.SummarizeContext {
		t.row("context", "summarised when it is full")
	}
	if v.RunRetentionMS != nil {
		t.row("ended runs kept", keptFor(v.RunRetentionMS))
	}
	if v.A2A != "" {
		t.row("offered by A2A to", v.A2A)
	}
	t.row("description", v.Description)
	t.row("instructions", v.Instructions)
	if len(v.HostedBy) > 0 {
		t.row("hosted by", hostedBy(*v))
	}
}

// hostedBy returns the hosts of an agent that isn't local, each as ORGANISATION/STACK.
func hostedBy(v client.Agent) []string {
	list := make([]string, len(v.HostedBy))
	for i, h := range v.HostedBy {
		list[i] = h.Organization + "/" + h.StackID
	}
	return list
}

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
