package agents

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/replay"
)

// Commands returns the top-level commands of this group.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{agentsCommand(a), toolsCommand(a), memoryCommand(a)}
}

func agentsCommand(a *cli.App) *cobra.Command {
	agents := cli.Resource[client.Agent]{
		Noun: "agent", Argument: "one agent id", ReadRole: cli.RoleUser, WriteRole: cli.RoleTenantAdmin, Rows: agentRows,
		Managed: (*client.Client).GetAgent,
	}
	list := cli.Listing[client.Agent]{
		Role: cli.RoleUser, Plural: "agents", From: (*client.Client).Agents,
		Heads:  []string{"agent", "name", "version", "status", "model", "tools", "hosted by"},
		Layout: cli.Layout{Optional: []string{"version", "tools", "name"}, Below: []string{"model", "hosted by"}},
		Row: func(t *cli.Table, v client.Agent) {
			t.Row(v.ID, v.Name, v.Version, v.Status, v.ModelRef, v.ToolIDs, hostedBy(v))
		},
	}
	return cli.Group(
		&cobra.Command{
			Use: "agents", Short: "List, show, put and delete agents",
			Example: "  agentos agents list\n  agentos agents put agt_mine --file agent.yaml",
		},
		list.Command(a, &cobra.Command{Use: "list", Short: "List agents, including those of other organisations that runs can be routed to", Example: "  agentos agents list"}),
		agents.Get(a, &cobra.Command{Use: "get AGENT", Short: "Show one agent", Example: "  agentos agents get agt_sample_echo_v1"}, getAgent),
		agents.Put(a, &cobra.Command{
			Use: "put AGENT --file FILE", Short: "Create or replace an agent",
			Long: `Create or replace an agent, from a JSON or YAML file with its fields (name, description, model_ref,
tool_ids, …). They stand at the top level or under "agent", as "agents get --output json" prints them. Unknown fields
are rejected.`,
			Example: `  agentos agents put agt_mine --file agent.yaml
  echo '{"name":"Mine","model_ref":"tier:fast","instructions":"Be brief."}' | agentos agents put agt_mine --file -`,
		}, func(v *client.Agent) { v.ID, v.TenantID, v.ManagedBy = "", "", "" }, (*client.Client).PutAgent),
		agentsConnectCommand(a),
		replay.Command(a),
		agentRevisionsCommand(a),
		agentRevertCommand(a, agents),
		agents.Delete(a, &cobra.Command{
			Use: "delete AGENT", Short: "Delete an agent; its runs follow the tenant's retention period",
			Long: `Delete an agent. Its runs are then kept for the tenant's retention period, or for ever if there is none.
If the agent had a longer period of its own, runs that are past the tenant's period are deleted at once.`,
			Example: "  agentos agents delete agt_mine",
		}, (*client.Client).DeleteAgent),
	)
}

// getAgent returns the agent that AGENT or ORG/AGENT names.
func getAgent(c *client.Client, ctx context.Context, name string) (*client.Agent, error) {
	agentID, err := cli.ResolveAgentID(ctx, c, name)
	if err != nil {
		return nil, err
	}
	return c.GetAgent(ctx, agentID)
}

func agentRows(t *cli.Table, v *client.Agent) {
	t.Row("agent", v.ID)
	t.Row("name", v.Name)
	t.Row("version", v.Version)
	if v.Revision > 0 {
		t.Row("revision", v.Revision)
	}
	t.Row("status", v.Status)
	t.Row("model", v.ModelRef)
	if v.Temperature != nil {
		t.Row("temperature", strconv.FormatFloat(*v.Temperature, 'f', -1, 64))
	}
	if v.ReasoningEffort != "" {
		t.Row("reasoning effort", v.ReasoningEffort)
	}
	if v.Timezone != "" {
		t.Row("time zone", v.Timezone)
	}
	t.Row("tools", v.ToolIDs)
	if len(v.HostedBy) == 0 {
		t.Row("ruleset", cmp.Or(v.PolicyID, "the tenant's default"))
		t.Row("limits", cmp.Or(runDefaults(v.RunDefaults), "the defaults"))
	}
	if v.MemoryOwner != "" {
		t.Row("memory owner", v.MemoryOwner)
	}
	if v.SummarizeContext {
		t.Row("context", "summarised when full")
	}
	if v.RunRetentionMS != nil {
		t.Row("run retention", cli.FormatRetention(v.RunRetentionMS))
	}
	if v.A2A != "" {
		t.Row("A2A access", v.A2A)
	}
	if v.PinRuns {
		t.Row("runs", "pinned to their revision")
	}
	if v.ManagedBy != "" {
		t.Row("managed by", v.ManagedBy)
	}
	t.Row("description", v.Description)
	t.Row("instructions", v.Instructions)
	if len(v.HostedBy) > 0 {
		t.Row("hosted by", hostedBy(*v))
	}
}

// runDefaults lists the run options that an agent sets, by their names in its file.
func runDefaults(raw json.RawMessage) string {
	var options map[string]json.RawMessage
	_ = json.Unmarshal(raw, &options) // there may be none
	var set []string
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if value := strings.Trim(string(options[name]), `"`); value != "null" {
			set = append(set, name+"="+value)
		}
	}
	return strings.Join(set, " ")
}

// hostedBy returns the hosts of an agent that isn't local, each as ORGANISATION/STACK.
func hostedBy(v client.Agent) []string {
	list := make([]string, len(v.HostedBy))
	for i, h := range v.HostedBy {
		list[i] = h.Organization + "/" + h.StackID
	}
	return list
}

func agentRevisionsCommand(a *cli.App) *cobra.Command {
	var agentID string
	return cli.Listing[client.Agent]{
		Role: cli.RoleUser, Plural: "revisions", From: func(c *client.Client) *client.List[client.Agent] { return c.AgentRevisions(agentID) },
		Heads:  []string{"revision", "created", "version", "status", "model", "tools", "instructions"},
		Layout: cli.Layout{Optional: []string{"version", "tools"}, Below: []string{"instructions"}, MaxLines: 3},
		Row: func(t *cli.Table, v client.Agent) {
			t.Row(v.Revision, v.UpdatedAt, v.Version, v.Status, v.ModelRef, v.ToolIDs, v.Instructions)
		},
	}.Command(a, &cobra.Command{
		Use: "revisions AGENT", Short: "List an agent's revisions, newest first", Example: "  agentos agents revisions agt_mine",
		Args: cli.ExactArgs(1, "one agent id"), PreRun: func(_ *cobra.Command, args []string) { agentID = args[0] },
	})
}

func agentRevertCommand(a *cli.App, agents cli.Resource[client.Agent]) *cobra.Command {
	var to int64
	cmd := &cobra.Command{
		Use: "revert AGENT", Short: "Roll an agent back to an earlier revision",
		Example: "  agentos agents revert agt_mine\n  agentos agents revert agt_mine --to 3",
	}
	cmd.Flags().Int64Var(&to, "to", 0, "revision to restore; the previous one when left out")
	return agents.Change(a, cmd, func(c *client.Client, ctx context.Context, agentID string) (*client.Agent, error) {
		if !cmd.Flags().Changed("to") {
			newest, err := c.AgentRevisions(agentID).Page(ctx, "", 2)
			if err != nil {
				return nil, err
			}
			if len(newest.Items) < 2 {
				return nil, errors.New("can't roll back: the agent has no previous revision")
			}
			to = newest.Items[1].Revision
		}
		return c.RevertAgent(ctx, agentID, to)
	})
}
