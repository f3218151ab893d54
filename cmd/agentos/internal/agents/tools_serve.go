package agents

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/worker"
	"github.com/nexixai/agentos/api/worker/program"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/terminal"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/strictjson"
)

// serveFlags are the flags of tools serve.
type serveFlags struct {
	queue, tool            string
	mcp, mcpURL, command   string
	headerFile             string
	description, schema    string
	idempotent, sendCaller bool
	bind                   map[string]string
	timeout                time.Duration
	parallel, sessions     int
	fallbacks, only        []string
}

func toolsServeCommand(a *cli.App) *cobra.Command {
	var f serveFlags
	cmd := &cobra.Command{
		Use:   "serve --queue QUEUE",
		Short: "Serve tools from this machine",
		Long: `Serve tools from this machine: an MCP server, or any program. The command connects to the cluster, so
this machine needs no inbound connections. It starts the server, creates the tool if it doesn't exist, and executes
calls until it is interrupted. Each run has its own session with an MCP server, and with --mcp its own process.

--mcp runs a server that speaks over its standard input and output, --mcp-url calls one over HTTP. --command is started
for each call: it reads the input as JSON from its standard input, and writes its output. An exit code other than 0
fails the call, and the model receives the standard error.

The key needs the scope tools:serve, which the roles tenant_worker and tenant_admin have.`,
		Example: `  agentos tools serve --queue files --mcp 'npx -y @modelcontextprotocol/server-filesystem /srv/files'
  agentos tools serve --queue stock --command 'python3 stock.py' --description 'Says how many of an article are in stock.'`,
		Args:    cli.NoArgs,
		PreRunE: cli.RequireFlags("queue"),
		RunE:    func(cmd *cobra.Command, _ []string) error { return serveTools(a, cmd, f) },
	}
	flags := cmd.Flags()
	flags.StringVar(&f.queue, "queue", "", "queue from which to fetch calls; several workers may share one")
	flags.StringVar(&f.mcp, "mcp", "", "command that starts an MCP server")
	flags.StringVar(&f.mcpURL, "mcp-url", "", "URL of an MCP server")
	flags.StringVar(&f.headerFile, "header-file", "", "file with headers for the server of --mcp-url, one NAME: VALUE per line")
	flags.StringVar(&f.command, "command", "", "command to run for each call")
	flags.StringVar(&f.tool, "tool", "", "id of the tool; tool.QUEUE when left out")
	flags.StringVar(&f.description, "description", "", "description for models; only for a new tool")
	flags.StringVar(&f.schema, "input-schema", "", "file with the JSON Schema of the input; only for a new tool, with --command")
	flags.BoolVar(&f.sendCaller, "send-caller", false, sendCallerUsage)
	flags.StringToStringVar(&f.bind, "bind", nil, bindUsage)
	flags.BoolVar(&f.idempotent, "idempotent", false, "calls may be retried if their worker is lost; only for a new tool")
	flags.DurationVar(&f.timeout, "timeout", 0, "how long a call may take, 30s when left out; only for a new tool")
	flags.IntVar(&f.parallel, "parallel", 4, "how many calls to make at a time")
	flags.StringArrayVar(&f.only, "mcp-tool", nil, "serve only this tool of the MCP server; may be repeated")
	flags.IntVar(&f.sessions, "max-sessions", 0, "how many runs keep a session with the MCP server; 16 with --mcp and 1000 with --mcp-url when left out")
	flags.StringArrayVar(&f.fallbacks, "fallback-url", nil, "URL of another node, to use when --api-url doesn't respond; may be repeated")
	return cmd
}

func (f *serveFlags) check() error {
	given := 0
	for _, v := range []string{f.mcp, f.mcpURL, f.command} {
		if v != "" {
			given++
		}
	}
	switch {
	case given != 1:
		return cli.UsageError("tools serve requires exactly one of --mcp, --mcp-url or --command")
	case f.parallel < 1:
		return cli.UsageError("--parallel must be at least 1")
	case f.sessions < 0:
		return cli.UsageError("--max-sessions must be at least 1")
	case f.sessions > 0 && f.command != "":
		return cli.UsageError("--max-sessions requires --mcp or --mcp-url")
	case len(f.only) > 0 && f.command != "":
		return cli.UsageError("--mcp-tool requires --mcp or --mcp-url")
	case f.schema != "" && f.command == "":
		return cli.UsageError("--input-schema requires --command; an MCP server provides its own schemas")
	case f.headerFile != "" && f.mcpURL == "":
		return cli.UsageError("--header-file requires --mcp-url; for a local command, pass credentials in environment variables")
	case f.timeout < 0:
		return cli.UsageError("--timeout must not be negative")
	}
	if f.tool == "" {
		f.tool = "tool." + f.queue
	}
	for flag, line := range map[string]string{"--command": f.command, "--mcp": f.mcp} {
		if line == "" {
			continue
		}
		words, err := program.Words(line)
		if err == nil {
			_, err = exec.LookPath(words[0])
		}
		if err != nil {
			return cli.UsageError("%s: %w", flag, err)
		}
	}
	return nil
}

func serveTools(a *cli.App, cmd *cobra.Command, f serveFlags) error {
	if err := f.check(); err != nil {
		return err
	}
	ctx := cmd.Context()
	t, err := servedTool(a, cmd, &f)
	if err != nil {
		return err
	}
	nodes, done, err := a.DialAll(f.fallbacks)
	if err != nil {
		return err
	}
	defer done()
	var offers []client.ToolOffer
	o := worker.Options{Nodes: nodes, Queue: f.queue, Parallel: f.parallel, Report: func(e worker.Event) { reportWork(a, e) }}
	if f.command != "" {
		words, err := program.Words(f.command)
		if err != nil {
			return cli.UsageError("--command: %w", err)
		}
		o.Call = program.Each(words)
	} else {
		s, err := startServer(ctx, a, &f)
		if err != nil {
			return err
		}
		defer s.Close()
		o.Sessions, o.Offers = s, s.Offers
		offers, _ = s.Offers()
	}

	err = atAnyNode(ctx, a, nodes, func(c *client.Client) error {
		if o.Offers != nil { // the definition of the tool refers to them
			if _, err := c.FetchCalls(ctx, client.Fetch{WorkerID: "wrk_offers", Queue: f.queue, Offers: offers}); err != nil {
				return err
			}
		}
		return defineServed(ctx, a, c, &f, t)
	})
	if err != nil {
		return err
	}
	return worker.Serve(ctx, o)
}

// atAnyNode calls do with one node after another, until one has answered. A worker may be started before
// the cluster, or while it restarts.
func atAnyNode(ctx context.Context, a *cli.App, nodes []*client.Client, do func(*client.Client) error) error {
	for end := time.Now().Add(client.DefaultPatience); ; {
		var err error
		for _, c := range nodes {
			if err = do(c); !isUnavailable(err) {
				return err
			}
		}
		if ctx.Err() != nil || time.Now().After(end) {
			return err
		}
		a.Say("%s; retrying", a.DescribeError(err))
		retry.Wait(ctx, nil, time.Second)
	}
}

// isUnavailable reports whether err says that a node can't be reached, or can't answer yet.
func isUnavailable(err error) bool {
	if refusal, ok := errors.AsType[*client.Error](err); ok {
		return refusal.Retryable()
	}

	_, unreachable := errors.AsType[net.Error](err)
	return unreachable || errors.Is(err, io.ErrUnexpectedEOF)
}

// startServer starts the MCP server of --mcp, or connects to that of --mcp-url.
func startServer(ctx context.Context, a *cli.App, f *serveFlags) (*program.Server, error) {
	o := program.Options{URL: f.mcpURL, Version: a.Version, Only: f.only, MaxSessions: f.sessions, Report: func(err error) {
		if err != nil {
			a.Say("%s; restarting", cli.Escape(err.Error()))
			return
		}
		a.Say("the MCP server is available again")
	}}
	var err error
	if o.Headers, err = cli.ReadHeaders(f.headerFile); err != nil {
		return nil, err
	}
	if f.mcp != "" {
		if o.Command, err = program.Words(f.mcp); err != nil {
			return nil, cli.UsageError("--mcp: %w", err)
		}
		a.Say("starting %s", cli.Escape(f.mcp))
	}
	s, err := program.Start(ctx, o)
	if err != nil {
		return nil, fmt.Errorf("failed to start the MCP server: %w", err)
	}
	if left := s.LeftOut(); len(left) > 0 {
		a.Say("warning: skipped tools that exceed the count or size limit: %s; select tools with --mcp-tool",
			cli.Escape(strings.Join(left, ", ")))
	}
	offers, _ := s.Offers()
	for _, name := range f.only {
		if !slices.ContainsFunc(offers, func(o client.ToolOffer) bool { return o.Name == name }) {
			a.Say("warning: --mcp-tool %s matches no served tool", cli.Escape(name))
		}
	}
	return s, nil
}

// servedTool returns the definition of the tool, in case it isn't there yet.
func servedTool(a *cli.App, cmd *cobra.Command, f *serveFlags) (t client.Tool, err error) {
	config := map[string]any{"queue": f.queue}
	if f.timeout > 0 {
		config["timeout_ms"] = f.timeout.Milliseconds()
	}
	t = client.Tool{Kind: "worker", Description: f.description, Idempotent: f.idempotent, SendCaller: f.sendCaller, Bind: f.bind}
	if f.command == "" {
		t.Kind = "mcp"
	}
	if f.schema != "" {
		if err := a.ReadObject(cmd, f.schema, "input_schema", &t.InputSchema); err != nil {
			return t, err
		}
	}
	t.Config, err = json.Marshal(config)
	return t, err
}

// defineServed defines the tool if it isn't there and the key may do that, and says how to use it.
func defineServed(ctx context.Context, a *cli.App, c *client.Client, f *serveFlags, t client.Tool) error {
	there, err := c.GetTool(ctx, f.tool)
	switch {
	case err == nil:
		var config struct {
			Queue string `json:"queue"`
		}
		if _ = json.Unmarshal(there.Config, &config); there.Kind != t.Kind || config.Queue != f.queue {
			return cli.Fail(cli.ExitConflict, fmt.Errorf("can't create tool %s for queue %s: a different tool with that id "+
				"already exists",
				f.tool, f.queue), "choose another id with --tool")
		}
		sayIgnored(a, there, &t)
	case fault.Is(err, fault.NotFound):
		there, err = c.PutTool(ctx, f.tool, t)
		if err == nil {
			a.Say("defined %s", f.tool)
		}
	}
	if err != nil && !fault.Is(err, fault.Forbidden) {
		return err
	}
	if err := checkCallerFlags(ctx, a, c, f); err != nil {
		return err
	}
	if err != nil { // a key of a worker, which only makes calls
		a.Say("serving the queue %s", f.queue)
		return nil
	}
	a.Say("serving %s; to try it, add it to an agent:", f.tool)
	fmt.Fprintf(a.Err, `  echo '{"tool_ids": ["%s"]}' | agentos agents put agt_%s --file -
  agentos runs create --agent agt_%s --watch --text '…'
`, f.tool, f.queue, f.queue)
	warnOfEntitlement(ctx, a, c, there)
	return nil
}

// sayIgnored names the flags that would define the tool otherwise than it is.
func sayIgnored(a *cli.App, there, given *client.Tool) {
	timeout := func(t *client.Tool) (ms int64) {
		var config struct {
			TimeoutMS int64 `json:"timeout_ms"`
		}
		_ = json.Unmarshal(t.Config, &config)
		return config.TimeoutMS
	}
	var ignored []string
	if given.Description != "" && given.Description != there.Description {
		ignored = append(ignored, "--description")
	}
	if given.InputSchema != nil && !strictjson.Equal(given.InputSchema, there.InputSchema) {
		ignored = append(ignored, "--input-schema")
	}
	if given.Idempotent && !there.Idempotent {
		ignored = append(ignored, "--idempotent")
	}
	if ms := timeout(given); ms != 0 && ms != timeout(there) {
		ignored = append(ignored, "--timeout")
	}
	if len(ignored) > 0 {
		a.Say("warning: %s already exists, so these flags are ignored: %s; to change the tool, export, edit and store its "+
			"definition:", there.ID, strings.Join(ignored, ", "))
		fmt.Fprintf(a.Err, "  agentos tools get %s --output json > tool.json\n  agentos tools put %s --file tool.json\n", there.ID, there.ID)
	}
}

// warnOfEntitlement says what to type if the tenant may not use its own tool.
func warnOfEntitlement(ctx context.Context, a *cli.App, c *client.Client, t *client.Tool) {
	tenant, err := c.GetTenant(ctx, t.TenantID)
	if err != nil || tenant.Entitlements.ToolIDsAllowed == nil || slices.Contains(tenant.Entitlements.ToolIDsAllowed, t.ID) {
		return
	}
	a.Say("warning: the tenant isn't allowed to use %s; a platform administrator can allow all tools with:", t.ID)
	fmt.Fprintf(a.Err, "  echo '{\"entitlements\": {\"tool_ids_allowed\": null}}' | agentos tenants update %s --file -\n", tenant.ID)
}

// reportWork tells the user what the worker does.
func reportWork(a *cli.App, e worker.Event) {
	switch {
	case e.What == worker.Retrying && e.Call == nil:
		a.Say("%s; retrying", cli.Escape(e.Err.Error()))
	case e.What == worker.Retrying:
		a.Say("%s: %s; retrying", e.Call.ID, cli.Escape(e.Err.Error()))
	case e.What == worker.Acknowledged && e.Err != nil:
		a.Say("%s failed after %v: %s", e.Call.ToolID, e.Took.Round(time.Millisecond), terminal.Truncate(cli.Escape(e.Err.Error()), 200))
	case e.What == worker.Acknowledged:
		a.Say("%s done after %v", e.Call.ToolID, e.Took.Round(time.Millisecond))
	case e.What == worker.Canceled:
		a.Say("%s stopped; its result is no longer needed", e.Call.ToolID)
	}
}
