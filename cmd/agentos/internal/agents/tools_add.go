package agents

import (
	"cmp"
	"encoding/json"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/apply"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
)

// serverConfig is the config of an MCP server, as it is put.
type serverConfig struct {
	URL       string            `json:"url,omitempty"`
	Headers   map[string]string `json:"headers,omitempty"`
	Queue     string            `json:"queue,omitempty"`
	TimeoutMS int64             `json:"timeout_ms,omitempty"`
	OAuth     *toolauth.Config  `json:"oauth,omitempty"`
}

// addFlags are the flags of "tools add".
type addFlags struct {
	tool              client.Tool
	server            serverConfig
	headerFile        string
	timeout, retryFor time.Duration
	agent             agentToolFlags
	oauth             oauthFlags
	api               importFlags
	autoApprove       []string
	rules             approvalRules
}

func toolsAddCommand(a *cli.App) *cobra.Command {
	var o addFlags
	v, config := &o.tool, &o.server
	cmd := &cobra.Command{
		Use:   "add NAME (--mcp URL | --queue QUEUE | --openapi FILE | --agent AGENT)",
		Short: "Add the tools of an MCP server or a REST API, or an agent as a tool",
		Long: `Add a server that speaks the Model Context Protocol, or replace its definition. NAME becomes the first part of its tools'
ids: crm offers tool.crm.find. In an agent's tool_ids, and in every other list of tools, tool.crm stands for all of them.

The node reads the server's tool definitions, shows them, and pins them until you run "agentos tools refresh". A server
that only your own network reaches has a queue instead of a URL: see "agentos tools serve".

With --openapi and --url, the operations of a REST API become the tools. The document is OpenAPI 2.0, 3.0 or 3.1, in JSON
or YAML. Choose up to 128 operations with --operation and --tag. All but GET and HEAD need approval, unless you say
--no-approval. Each operation that can't be imported is named with the reason. A second import keeps the arguments' names,
--unchecked-body, --omit, --header-argument and --response-header.
To add a plain HTTP endpoint instead, use "agentos tools put".

With --agent, the tool tool.NAME calls an agent. It passes the calling run's files on to an agent of your own
organisation. If a peer may execute the calls, it does so only with --files.

If the tool exists, it keeps wait_ms, retry_for_ms, config.tools, bind, send_caller and its approval settings, unless you change
those (--approval never, --auto-approve none, --separate-approver=false). Everything else is replaced: give headers, OAuth and
the other flags again. A warning names the settings that were removed.`,
		Example: `  agentos tools add crm --mcp https://crm.example.com/mcp --header-file crm.headers
  agentos tools add files --mcp http://127.0.0.1:3001/mcp --approval always
  agentos tools add wiki --mcp https://wiki.example.com/mcp --oauth login
  agentos tools add shop --openapi shop.yaml --url https://shop.example.com/v1 --tag orders
  agentos tools add office --queue office
  agentos tools add parts --agent agt_parts --organization initech --history --description "Finds spare parts."`,
		Args: cli.ExactArgs(1, "a name for the server or tool"),
		RunE: func(cmd *cobra.Command, args []string) error { return o.run(a, cmd, args[0]) },
	}
	f := cmd.Flags()
	f.StringVar(&config.URL, "mcp", "", "the server's URL (streamable HTTP)")
	f.StringVar(&config.Queue, "queue", "", "instead of --mcp: the queue of the tool worker that reaches the server")
	f.StringVar(&o.headerFile, "header-file", "", "file with headers for each request, one NAME: VALUE per line; their values are never shown")
	f.StringVar(&v.Description, "description", "", "description of the tool; models see it for an agent, but not for a server")
	f.StringVar(&v.Approval, "approval", "", "whether each call needs a person's approval: always or never")
	f.StringArrayVar(&o.autoApprove, "auto-approve", nil, autoApproveUsage)
	f.BoolVar(&v.SeparateApprover, "separate-approver", false, "with --approval always: the requester of a call may not approve it")
	f.BoolVar(&v.SendCaller, "send-caller", false, sendCallerUsage)
	f.StringToStringVar(&v.Bind, "bind", nil, bindUsage)
	f.BoolVar(&v.Idempotent, "idempotent", false, "calls may be repeated when their outcome is unknown")
	f.DurationVar(&o.timeout, "timeout", 0, "how long a call may take; 30s when left out")
	f.Int64Var(&config.TimeoutMS, "timeout-ms", 0, "the same as --timeout, in milliseconds")
	f.DurationVar(&o.retryFor, "retry-for", 0, "how long a call is retried while the server is down; 30s for idempotent tools when left out")
	o.agent.register(cmd)
	o.oauth.register(cmd)
	o.api.register(cmd)
	return cmd
}

func (o *addFlags) run(a *cli.App, cmd *cobra.Command, name string) error {
	toolID := "tool." + strings.TrimPrefix(name, "tool.")
	if err := o.read(cmd); err != nil {
		return err
	}
	v, err := o.define(a, toolID)
	if err != nil {
		return err
	}
	if o.rules, err = readRules(a, o.autoApprove); err != nil {
		return err
	}
	if o.api.print {
		return o.importTool(a, v, nil, func(v client.Tool) error {
			if err := o.rules.apply(&v); err != nil {
				return err
			}
			if err := checkOffline(&v); err != nil {
				return err
			}
			return apply.PrintTool(a, toolID, v)
		})
	}
	return a.WithConn(cli.RoleTenantAdmin, func(c *cli.Conn) error {
		if _, err := cli.ResolveAgent(cmd.Context(), c.Client, o.agent.name); err != nil {
			return err
		}

		stored, err := o.put(a, cmd, c, toolID, v)
		if f := fault.Of(err); err != nil && v.Kind == "mcp" && f.Details["service"] != nil && f.Details["service"] != "quorum" {
			return cli.Fail(cli.ExitUnreachable, err,
				"check that the MCP server is running and that the nodes can reach the --mcp URL")
		}
		if err != nil {
			return suggestOAuth(err)
		}
		if err := a.PrintResponse(c, func(t *cli.Table) { toolRows(t, stored) }); err != nil {
			return err
		}
		a.WarnOfApply(stored.ID, stored.ManagedBy)
		warnOfEntitlement(cmd.Context(), a, c.Client, stored)
		return nil
	})
}

// read checks the flags, and reads the credentials that they name.
func (o *addFlags) read(cmd *cobra.Command) (err error) {
	if cmd.Flags().Changed("timeout") {
		if o.timeout < time.Millisecond {
			return cli.UsageError("--timeout must be at least 1ms")
		}
		if cmd.Flags().Changed("timeout-ms") {
			return cli.UsageError("--timeout can't be used with --timeout-ms")
		}
		o.server.TimeoutMS = o.timeout.Milliseconds()
	}
	if cmd.Flags().Changed("retry-for") {
		o.tool.RetryForMS = new(o.retryFor.Milliseconds())
	}
	if err := cmp.Or(o.api.check(cmd, &o.tool), o.agent.check(cmd)); err != nil {
		return err
	}
	if o.server.OAuth, err = o.oauth.read(); err == nil {
		o.server.Headers, err = cli.ReadHeaders(o.headerFile)
	}
	return err
}

// define returns the tool that the flags describe. A REST tool gets its config from importTool.
func (o *addFlags) define(a *cli.App, toolID string) (v client.Tool, err error) {
	switch v = o.tool; {
	case o.api.file != "":
		v.Kind = "rest"
		err = o.api.read(a, toolID, o.server)
	case o.agent.config.AgentID != "":
		v.Kind = "agent"
		v.Config, err = agentToolConfig(a, &o.agent)
	case (o.server.URL == "") == (o.server.Queue == ""):
		err = cli.UsageError("specify exactly one of --mcp, --queue, --openapi or --agent")
	default:
		v.Kind = "mcp"
		v.Config, err = json.Marshal(o.server)
	}
	return v, err
}

func toolsRefreshCommand(a *cli.App) *cobra.Command {
	refreshes := cli.Resource[client.RefreshedTool]{Argument: "one tool id", WriteRole: cli.RoleTenantAdmin, Rows: refreshRows}
	return refreshes.Change(a, &cobra.Command{
		Use: "refresh TOOL", Short: "Refresh an MCP server's tools or an external agent's card, and show the difference",
		Long: `Fetch and pin an MCP server's current tool definitions, and show the difference. Until then, runs use
the pinned definitions, so that a server can't change its tools unnoticed. For an external agent, pin its current card.`,
		Example: "  agentos tools refresh tool.crm",
	}, (*client.Client).RefreshTool)
}

func refreshRows(t *cli.Table, done *client.RefreshedTool) {
	changes := done.Changes
	for _, what := range []struct {
		name string
		ids  []string
	}{{"added", changes.Added}, {"removed", changes.Removed}, {"changed", changes.Changed}} {
		for _, id := range what.ids {
			t.Row(what.name, id)
		}
	}
	if len(changes.Added)+len(changes.Removed)+len(changes.Changed) == 0 {
		t.Row("unchanged", done.Tool.ID)
	}
	if done.Tool.Card != nil {
		cardRows(t, done.Tool.Card)
		t.Row("description", done.Tool.Description)
	}
	leftOutRows(t, &done.Tool)
}

// agentConfig is the config of a tool of kind agent, as it is put.
type agentConfig struct {
	AgentID      string          `json:"agent_id"`
	Files        bool            `json:"files,omitempty"`
	History      bool            `json:"history,omitempty"`
	Organization string          `json:"organization,omitempty"`
	OutputSchema json.RawMessage `json:"output_schema,omitempty"`
}

// agentToolFlags are the flags with which "tools add" makes a tool of an agent.
type agentToolFlags struct {
	config agentConfig
	name   cli.AgentName // as given with --agent
	schema string
}

func (f *agentToolFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.config.AgentID, "agent", "", "instead of --mcp: the agent that the tool calls, local or reached by a route; may be ORG/AGENT")
	flags.StringVar(&f.config.Organization, "organization", "",
		"with --agent: the only organisation that may execute it")
	flags.BoolVar(&f.config.History, "history", false, "with --agent: each call sees the earlier calls of the same run")
	cli.SwitchFlags(cmd, "files", "with --agent: pass on the files of the calling run, also to another organisation",
		"with --agent: don't pass on the files of the calling run")
	flags.StringVar(&f.schema, "output-schema", "", "with --agent: file with the JSON Schema that its answers must match")
}

// check refuses flags that belong to the other kind of tool.
func (f *agentToolFlags) check(cmd *cobra.Command) error {
	if f.config.AgentID == "" {
		return refuseFlags(cmd, "requires --agent", "organization", "history", "files", "no-files", "output-schema")
	}
	if err := f.splitName(); err != nil {
		return err
	}
	return refuseFlags(cmd, "can't be used with --agent",
		"mcp", "queue", "header-file", "oauth", "timeout", "timeout-ms", "idempotent", "retry-for")
}

// splitName treats --agent ORG/AGENT like --agent AGENT --organization ORG.
func (f *agentToolFlags) splitName() (err error) {
	f.name, err = cli.ParseAgentName(f.config.AgentID)
	if err != nil || f.name.Organization == "" {
		return err
	}

	if other := f.config.Organization; other != "" && other != f.name.Organization {
		return cli.UsageError("invalid --organization %q: must be the organisation in --agent", other)
	}

	f.config.AgentID = f.name.ID
	f.config.Organization = f.name.Organization
	return nil
}

// refuseFlags returns a usage error if one of the flags is set.
func refuseFlags(cmd *cobra.Command, problem string, names ...string) error {
	for _, name := range names {
		if cmd.Flags().Changed(name) {
			return cli.UsageError("--%s %s", name, problem)
		}
	}
	return nil
}

// agentToolConfig returns the config that the flags describe, except for withFiles.
func agentToolConfig(a *cli.App, f *agentToolFlags) (_ json.RawMessage, err error) {
	config := f.config
	if f.schema != "" {
		if config.OutputSchema, err = a.ReadRequestFile(f.schema); err != nil {
			return nil, err
		}
		if !json.Valid(config.OutputSchema) {
			return nil, cli.UsageError("%s is not valid JSON", f.schema)
		}
	}
	return json.Marshal(config)
}

// The help of the flags that tell a tool its caller.
const (
	sendCallerUsage = "tell the tool the organisation, tenant, principal and user of each call"
	bindUsage       = "fill in an argument from the caller, as `NAME=SOURCE`; the source is user_id, principal_id, partner or origin"
)
