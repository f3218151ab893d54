package agents

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/cardtext"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/textfile"
)

// maxBlocking is the time-out of a connected agent's runs. While the agent blocks, a run holds its slot
// and doesn't count as waiting.
const maxBlocking = time.Hour

// connectFlags are the flags of "agents connect".
type connectFlags struct {
	toolFlags
	config           tool.A2AConfig
	keyFile          string
	maxWait, timeout time.Duration
	check            bool
	checkMessage     string
}

func agentsConnectCommand(a *cli.App) *cobra.Command {
	var o connectFlags
	cmd := &cobra.Command{
		Use:   "connect AGENT [--a2a URL --max-class CLASS]",
		Short: "Connect an external agent that speaks the Agent2Agent protocol",
		Long: `Connect an external agent that speaks the Agent2Agent protocol (A2A). This creates a tool, which other
agents can call, and an agent that only calls this tool: agt_travel gets tool.travel.

The node reads the agent's card and pins it. If its interface or security changes, calls fail until "agentos tools refresh".

With --check, the node then tries the agent, prints what buyers would see, and recommends a command. Nobody is billed, but
the messages may have effects at the agent. The check only advises: what it finds doesn't change the exit code.
Its messages cause no tool call, so add a request that does with --check-message, and read what a buyer would get.`,
		Example: `  agentos agents connect agt_travel --a2a https://travel.example --header-file auth --max-class internal
  agentos agents connect agt_travel --a2a https://travel.example --max-class public --per-call 0.02 --card-key travel.pem`,
		Args: cli.ExactArgs(1, "one agent id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("check-message") && strings.TrimSpace(o.checkMessage) == "" {
				return cli.UsageError("--check-message must not be empty")
			}
			if err := cmp.Or(cli.RefuseEmpty(cmd, "per-call"), o.read(args[0])); err != nil {
				return err
			}
			return a.WithConn(cli.RoleTenantAdmin, func(c *cli.Conn) error { return connectAgent(a, cmd, c, args[0], &o) })
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.config.URL, "a2a", "", "the agent's base `URL`, or that of its card")
	f.StringVar(&o.headerFile, "header-file", "", "file with headers for each request, one NAME: VALUE per line; their values are never shown")
	f.StringVar(&o.config.MaxDataClassification, "max-class", "",
		"the highest `CLASS` of data that the agent may get: public, internal, confidential or restricted")
	f.StringVar(&o.config.Region, "region", "", "where the agent keeps data; runs that are bound to another region can't call it")
	f.Float64Var(&o.config.PerCallUSD, "per-call", 0, "price of a call, counted against limits and budgets, in `USD`")
	f.BoolVar(&o.config.FailedIsCrash, "failed-is-crash", true,
		"treat every failed task as a crash; with =false, a buyer reads its text and pays")
	f.BoolVar(&o.config.Stateless, "stateless", false,
		"the agent remembers nothing, so give each turn a new context and the conversation's transcript")
	f.BoolVar(&o.config.RepeatMessage, "repeat-message", false,
		"end a transcript with the new message, for an agent that reads only a message's last text part")
	f.BoolVar(&o.config.ShareMemory, "share-memory", false,
		"send no resourceId, so that all buyers share the memory of an agent that keeps one for each resource")
	f.StringVar(&o.keyFile, "card-key", "", "`FILE` with the public key (PEM or JWK) that must have signed the card")
	f.StringSliceVar(&o.config.AllowedHosts, "allow-host", nil, "another `HOST[:PORT]` that the card may name; it gets the headers too")
	f.DurationVar(&o.maxWait, "max-wait", 24*time.Hour, "how long the agent's runs may wait for the task and for answers")
	f.DurationVar(&o.timeout, "timeout", 0, "how long the agent may take to respond to a message, up to 10m; by default as long as the run may")
	f.BoolVar(&o.tool.SendCaller, "send-caller", false, "tell the agent the organisation, tenant, principal, user, run and trace of each message")
	f.StringVar(&o.tool.Description, "description", "", "description that buyers and models read; without it, buyers get the card's name")
	f.StringVar(&o.tool.Approval, "approval", "", "whether each call needs a person's approval: always or never")
	f.BoolVar(&o.tool.Idempotent, "idempotent", false, "the agent deduplicates messages, so retries are safe")
	f.BoolVar(&o.check, "check", false, "then send the agent up to five messages as buyers would, and recommend options")
	f.StringVar(&o.checkMessage, "check-message", "", "also send this `TEXT`, such as a request that uses a tool; implies --check")
	o.oauth.registerClientCredentials(cmd)
	return edit.Command(cmd)
}

// read checks the flags, and reads the files that they name.
func (o *connectFlags) read(agentID string) error {
	switch {
	case !id.Valid(agentID):
		return cli.UsageError("the agent id must be 1 to %d letters, digits, '.', '_' or '-'", id.MaxLen)
	case !(o.config.PerCallUSD >= 0 && o.config.PerCallUSD <= 1e6):
		return cli.UsageError("--per-call must be between 0 and 1000000 USD")
	case o.maxWait < 0 || o.maxWait.Milliseconds() > agent.MaxWaitMS:
		return cli.UsageError("--max-wait must be at most 720h")
	case o.timeout < 0 || o.timeout > tool.MaxTimeout:
		return cli.UsageError("--timeout must be at most %v", tool.MaxTimeout)
	case !utf8.ValidString(o.checkMessage):
		return cli.UsageError("--check-message must be valid UTF-8")
	case o.oauth.config.Grant != "" && o.oauth.config.Grant != "client-credentials":
		return cli.UsageError("specify --oauth client-credentials, which is the only OAuth grant for A2A agents")
	}

	if o.keyFile != "" {
		key, err := textfile.Read(o.keyFile)
		if err != nil {
			return cli.UsageError("--card-key: %w", err)
		}
		if o.config.CardKey = string(key); len(key) == 0 { // which would turn the check off
			return cli.UsageError("--card-key: %s is empty", o.keyFile)
		}
	}
	return o.toolFlags.read()
}

// changeTool returns the tool that the flags make of stored, which may be nil.
func (o *connectFlags) changeTool(cmd *cobra.Command, stored *client.Tool) (*client.Tool, error) {
	if stored != nil && stored.Kind != agent.KindA2A {
		return nil, fault.New(fault.Conflict,
			"Cannot create the A2A agent: the tool id %s is already in use; delete that tool, or choose another agent id.", stored.ID)
	}

	v := asKind(stored, agent.KindA2A)
	if v.Card != nil && v.Description == cardtext.ForTool(v.Card.Description, v.Card.Skills) {
		v.Description = "" // it follows the card
	}
	if stored == nil || edit.Given(cmd, "failed-is-crash") { // false is sent too
		v.Config = edit.WithMember(v.Config, "failed_is_crash", rawjson.MustMarshal(o.config.FailedIsCrash))
	}

	config := &v.Config
	edit.SetMember(cmd, "a2a", config, "url", o.config.URL)
	edit.SetMember(cmd, "max-class", config, "max_data_classification", o.config.MaxDataClassification)
	edit.SetMember(cmd, "region", config, "region", o.config.Region)
	edit.SetMember(cmd, "per-call", config, "per_call_usd", o.config.PerCallUSD)
	edit.SetMember(cmd, "stateless", config, "stateless", o.config.Stateless)
	edit.SetMember(cmd, "repeat-message", config, "repeat_message", o.config.RepeatMessage)
	edit.SetMember(cmd, "share-memory", config, "share_memory", o.config.ShareMemory)
	edit.SetMember(cmd, "card-key", config, "card_key", o.config.CardKey)
	edit.SetMember(cmd, "allow-host", config, "allowed_hosts", o.config.AllowedHosts)
	edit.SetMember(cmd, "timeout", config, "timeout_ms", o.timeout.Milliseconds())

	switch {
	case edit.Member[string](v.Config, "url") == "":
		return nil, cli.UsageError("--a2a is required: specify the agent's URL")
	case edit.Member[string](v.Config, "max_data_classification") == "":
		return nil, cli.UsageError("--max-class is required: specify the highest data class that the agent may receive (public, " +
			"internal, confidential or restricted)")
	}

	err := o.toolFlags.apply(cmd, &v)
	return &v, err
}

// applyWait gives an agent the time limits for --max-wait.
func (o *connectFlags) applyWait(v *client.Agent) error {
	defaults, err := agent.ParseRunDefaults(v.RunDefaults)
	if err != nil {
		return err
	}

	defaults.MaxWaitMS = new(o.maxWait.Milliseconds())
	if blocks := min(o.maxWait, maxBlocking).Milliseconds(); defaults.TimeoutMS == nil && blocks > run.DefaultTimeoutMS {
		defaults.TimeoutMS = &blocks
	}

	v.RunDefaults, err = json.Marshal(defaults)
	return err
}

// connectedAgent returns the agent that an earlier connect has made for a tool, or nil.
func connectedAgent(ctx context.Context, c *cli.Conn, agentID, toolID string) (*client.Agent, error) {
	v, err := c.GetAgent(ctx, agentID)

	switch {
	case fault.Is(err, fault.NotFound), err == nil && len(v.HostedBy) > 0:
		return nil, nil
	case err == nil && v.OnlyTool != toolID:
		return nil, fault.New(fault.Conflict, "Agent %s already exists; delete it, or choose another id.", agentID)
	}
	return v, err
}

// connectAgent edits the tool and then the agent.
func connectAgent(a *cli.App, cmd *cobra.Command, c *cli.Conn, agentID string, o *connectFlags) error {
	ctx := cmd.Context()
	toolID := "tool." + strings.TrimPrefix(agentID, "agt_")

	read := func() (*client.Agent, error) { return connectedAgent(ctx, c, agentID, toolID) }
	if _, err := read(); err != nil {
		return err
	}

	var former *client.Tool
	stored, err := editTool(ctx, c, toolID, func(stored *client.Tool) (*client.Tool, error) {
		former = stored
		return o.changeTool(cmd, stored)
	})
	if serverFailed(err) {
		return cli.Fail(cli.ExitUnreachable, err, "check that the agent is running and that the nodes can reach the --a2a URL")
	}
	if err != nil {
		return err
	}

	v, err := edit.Object(c, read, func(conditional *client.Client, existing *client.Agent) (*client.Agent, error) {
		v := cmp.Or(existing, &client.Agent{OnlyTool: toolID})
		if stored.Card != nil {
			v.Name = cmp.Or(v.Name, stored.Card.Name)
			v.Version = stored.Card.Version
		}
		if !hasOwnDescription(v, former) {
			v.Description = agentDescription(stored)
		}

		if existing == nil || edit.Given(cmd, "max-wait") {
			if err := o.applyWait(v); err != nil {
				return nil, err
			}
		}
		return conditional.PutAgent(ctx, agentID, *v)
	})
	if err != nil {
		return err
	}

	connected := connection{agentID: agentID, description: v.Description, tool: stored}
	if o.check || o.checkMessage != "" {
		return connected.check(a, cmd, c, o.checkMessage)
	}
	return connected.print(a, cmd, c)
}

// connection is what "agents connect" has stored. description is the agent's.
type connection struct {
	agentID, description string
	tool                 *client.Tool
}

// print prints the connection, or as JSON the last response.
func (n connection) print(a *cli.App, cmd *cobra.Command, c *cli.Conn) error {
	if err := a.PrintResponse(c, func(t *cli.Table) { t.Row("agent", n.agentID); toolRows(t, n.tool) }); err != nil {
		return err
	}
	warnOfEntitlement(cmd.Context(), a, c.Client, n.tool)
	return nil
}

// agentDescription returns the description of the agent that stands for a tool.
func agentDescription(t *client.Tool) string {
	if t.Card == nil {
		return t.Description
	}
	return cardtext.ForAgent(t.Description, t.Card.Name, t.Card.Description, t.Card.Skills)
}

// hasOwnDescription reports whether an agent's description came from elsewhere than its tool, which may
// be nil. An agent's stored description may be its card's, with or without the skills.
func hasOwnDescription(v *client.Agent, t *client.Tool) bool {
	if t == nil {
		return v.Description != ""
	}

	derived := []string{"", t.Description, agentDescription(t)}
	if t.Card != nil {
		derived = append(derived, cardtext.ForTool(t.Card.Description, nil))
	}
	return !slices.Contains(derived, v.Description)
}

// cardRows shows the pinned card of an outside agent, which may be nil.
func cardRows(t *cli.Table, card *client.AgentCard) {
	if card == nil {
		return
	}
	t.Row("card", strings.TrimSpace(card.Name+" "+card.Version))
	t.Row("file types", cmp.Or(strings.Join(card.InputModes, ", "), "none"))
	t.Row("interface", card.URL+" ("+card.Binding+" "+card.ProtocolVersion+")")
}
