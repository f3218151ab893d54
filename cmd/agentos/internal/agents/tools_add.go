package agents

import (
	"maps"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/apply"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/fault"
)

// addFlags are the flags of "tools add".
type addFlags struct {
	toolFlags
	url, queue        string
	timeoutMS         int64
	timeout, retryFor time.Duration
	agent             agentToolFlags
	api               importFlags
	autoApprove       []string
	rules             approvalRules
}

func toolsAddCommand(a *cli.App) *cobra.Command {
	var o addFlags
	v := &o.tool
	cmd := &cobra.Command{
		Use:   "add NAME [--mcp URL | --queue QUEUE | --openapi FILE | --agent AGENT]",
		Short: "Add the tools of an MCP server or a REST API, or an agent as a tool",
		Long: `Add a server that speaks the Model Context Protocol, or change its settings. NAME becomes the first part of its tools'
ids: crm offers tool.crm.find. In an agent's tool_ids, and in every other list of tools, tool.crm stands for all of them.

The node reads the server's tool definitions, shows them, and pins them until you run "agentos tools refresh". A server
that only your own network reaches has a queue instead of a URL: see "agentos tools serve".

With --openapi and --url, the operations of a REST API become the tools. The document is OpenAPI 2.0, 3.0 or 3.1, in JSON
or YAML. Choose up to 128 operations with --operation and --tag. All but GET and HEAD need approval, unless you say
--no-approval. Each operation that can't be imported is named with the reason. A second import replaces the
operations, and keeps the names of their arguments.
To add a plain HTTP endpoint instead, use "agentos tools put".

With --agent, the tool tool.NAME calls an agent. It passes the calling run's files on to an agent of your own
organisation. A peer that executes a call gets the files only with --files.`,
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
	f.StringVar(&o.url, "mcp", "", "the server's URL (streamable HTTP)")
	f.StringVar(&o.queue, "queue", "", "instead of --mcp: the queue of the tool worker that reaches the server")
	f.StringVar(&o.headerFile, "header-file", "", "file with headers for each request, one NAME: VALUE per line; their values are never shown")
	f.StringVar(&v.Description, "description", "", "description of the tool; models see it for an agent, but not for a server")
	f.StringVar(&v.Approval, "approval", "", "whether each call needs a person's approval: always or never")
	f.StringArrayVar(&o.autoApprove, "auto-approve", nil, autoApproveUsage)
	f.BoolVar(&v.SeparateApprover, "separate-approver", false, "with --approval always: the requester of a call may not approve it")
	f.BoolVar(&v.SendCaller, "send-caller", false, sendCallerUsage)
	f.StringToStringVar(&v.Bind, "bind", nil, bindUsage)
	f.BoolVar(&v.Idempotent, "idempotent", false, "calls may be repeated when their outcome is unknown")
	f.DurationVar(&o.timeout, "timeout", 0, "how long a call may take; 30s when left out")
	f.Int64Var(&o.timeoutMS, "timeout-ms", 0, "the same as --timeout, in milliseconds")
	f.DurationVar(&o.retryFor, "retry-for", 0, "how long a call is retried while the server is down; 30s for idempotent tools when left out")
	o.agent.register(cmd)
	o.oauth.register(cmd)
	o.api.register(cmd)
	return edit.Command(cmd)
}

func (o *addFlags) run(a *cli.App, cmd *cobra.Command, name string) error {
	toolID := "tool." + strings.TrimPrefix(name, "tool.")
	if err := o.read(a, cmd, toolID); err != nil {
		return err
	}
	defer o.api.sayWarnings(a)

	if o.api.print {
		v, err := o.change(cmd, nil)
		if err != nil {
			return err
		}
		if err := checkOffline(v); err != nil {
			return err
		}
		return apply.PrintTool(a, toolID, *v)
	}

	return a.WithConn(cli.RoleTenantAdmin, func(c *cli.Conn) error {
		if _, err := cli.ResolveAgent(cmd.Context(), c.Client, o.agent.name); err != nil {
			return err
		}

		var former *client.Tool
		change := func(stored *client.Tool) (*client.Tool, error) {
			former = stored
			return o.change(cmd, stored)
		}

		stored, err := editTool(cmd.Context(), c, toolID, change)
		if o.kind(former) == agent.KindAgent && lacksConfinedFiles(err) {
			a.Say("warning: %s passes on no files, because the cluster isn't fully upgraded; --files sends them, also to peers",
				toolID)
			o.agent.oldCluster = true
			stored, err = editTool(cmd.Context(), c, toolID, change)
		}
		if o.kind(former) == kindMCP && serverFailed(err) {
			return cli.Fail(cli.ExitUnreachable, err,
				"check that the MCP server is running and that the nodes can reach the --mcp URL")
		}
		if err != nil {
			return suggestOAuth(err)
		}

		sayLostOperations(a, former, stored)
		if err := a.PrintResponse(c, func(t *cli.Table) { toolRows(t, stored) }); err != nil {
			return err
		}
		a.WarnOfApply(stored.ID, stored.ManagedBy)
		warnOfEntitlement(cmd.Context(), a, c.Client, stored)
		return nil
	})
}

// serverFailed reports whether err says that the node couldn't reach a tool's server.
func serverFailed(err error) bool {
	if err == nil {
		return false
	}

	service := fault.Of(err).Details["service"]
	return service != nil && service != "quorum"
}

// read checks the flags, and reads the files that they name.
func (o *addFlags) read(a *cli.App, cmd *cobra.Command, toolID string) (err error) {
	if edit.Given(cmd, "timeout") {
		if o.timeout < time.Millisecond && !edit.Emptied(cmd, "timeout") {
			return cli.UsageError("--timeout must be at least 1ms")
		}
		if edit.Given(cmd, "timeout-ms") {
			return cli.UsageError("--timeout can't be used with --timeout-ms")
		}
	}

	if err := o.api.check(cmd, &o.tool); err != nil {
		return err
	}
	if err := o.agent.read(a, cmd); err != nil {
		return err
	}
	if o.url != "" && o.queue != "" {
		return errNoKind()
	}

	if err := o.toolFlags.read(); err != nil {
		return err
	}
	if o.rules, err = readRules(a, o.autoApprove); err != nil {
		return err
	}
	return o.api.read(a, toolID)
}

func errNoKind() error {
	return cli.UsageError("specify exactly one of --mcp, --queue, --openapi or --agent")
}

const kindMCP = "mcp"

// kind returns the kind that the flags ask for, or else that of the stored tool, which may be nil.
func (o *addFlags) kind(stored *client.Tool) string {
	switch {
	case o.api.file != "":
		return agent.KindREST
	case o.agent.name.ID != "":
		return agent.KindAgent
	case o.url != "" || o.queue != "":
		return kindMCP
	case stored != nil:
		return stored.Kind
	}
	return ""
}

// checkKind refuses the flags that belong to other kinds of tools.
func checkKind(cmd *cobra.Command, kind string) error {
	if kind != agent.KindREST && edit.Given(cmd, "url") {
		return errURLAlone(cmd.Flags().Arg(0))
	}
	if kind != agent.KindREST {
		if err := cli.RefuseFlags(cmd, "requires --openapi", "unchecked-body", "response-header"); err != nil {
			return err
		}
	}
	if kind == agent.KindAgent {
		return cli.RefuseFlags(cmd, "can't be used with --agent",
			"mcp", "queue", "header-file", "oauth", "timeout", "timeout-ms", "idempotent", "retry-for")
	}

	if err := cli.RefuseFlags(cmd, "requires --agent", "organization", "history", "files", "no-files", "output-schema"); err != nil {
		return err
	}
	if kind == "" {
		return errNoKind()
	}
	return nil
}

// change returns the tool that the flags make of stored, which may be nil.
func (o *addFlags) change(cmd *cobra.Command, stored *client.Tool) (*client.Tool, error) {
	v := asKind(stored, o.kind(stored))
	if err := checkKind(cmd, v.Kind); err != nil {
		return nil, err
	}

	losesApprovals := stored != nil && stored.Kind != v.Kind && approvesSome(stored) && stored.Approval != agent.Always
	if losesApprovals && o.tool.Approval == "" {
		return nil, cli.UsageError("replacing %s would remove its approval settings; specify --approval always or --approval never",
			stored.ID)
	}

	if err := o.toolFlags.apply(cmd, &v); err != nil {
		return nil, err
	}
	o.applySettings(cmd, &v)

	var err error
	switch v.Kind {
	case agent.KindAgent:
		err = o.agent.apply(cmd, &v)
	case agent.KindREST:
		err = o.api.apply(cmd, &v, stored)
	}
	if err != nil {
		return nil, err
	}

	if !approvesSome(&v) && v.Approval != agent.Always { // an import may have ended the last approval
		v.SeparateApprover = false
	}
	edit.Set(cmd, "separate-approver", &v.SeparateApprover, o.tool.SeparateApprover)
	err = o.rules.apply(&v)
	return &v, err
}

// applySettings changes the settings that only "tools add" has flags for.
func (o *addFlags) applySettings(cmd *cobra.Command, v *client.Tool) {
	bind := edit.Merged(v.Bind, o.tool.Bind)
	maps.DeleteFunc(bind, func(_, source string) bool { return source == "" })
	edit.Set(cmd, "bind", &v.Bind, bind)
	edit.Set(cmd, "retry-for", &v.RetryForMS, new(o.retryFor.Milliseconds()))

	if o.url != "" || o.queue != "" { // either replaces the other
		v.Config = edit.WithMember(v.Config, "url", nil)
		v.Config = edit.WithMember(v.Config, "queue", nil)
	}
	edit.SetMember(cmd, "mcp", &v.Config, "url", o.url)
	edit.SetMember(cmd, "queue", &v.Config, "queue", o.queue)
	edit.SetMember(cmd, "timeout", &v.Config, "timeout_ms", o.timeout.Milliseconds())
	edit.SetMember(cmd, "timeout-ms", &v.Config, "timeout_ms", o.timeoutMS)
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

// The help of the flags that tell a tool its caller.
const (
	sendCallerUsage = "tell the tool the organisation, tenant, principal and user of each call"
	bindUsage       = "fill in an argument from the caller, as `NAME=SOURCE`; the source is user_id, principal_id, partner or origin, " +
		"or empty to unbind it"
)
