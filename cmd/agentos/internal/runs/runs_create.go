package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/apply"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
)

// runFlags are the flags of runs create.
type runFlags struct {
	inputFlags
	limits                   LimitFlags
	agent, key, priority     string
	conversation, ifBusy     string
	session, user            string
	class, region            string
	labels, allow, deny, ask []string
	timeout, patience        time.Duration
	maxWait                  optionalWait
	maxSteps, parallel       int
	maxHops                  OptionalInt
	schema, definition       string
	watch, dryRun            bool
}

func runsCreateCommand(a *cli.App) *cobra.Command {
	var f runFlags
	cmd := &cobra.Command{
		Use:   "create",
		Short: "Create a run, and optionally watch it",
		Long: `Create a run. --watch prints its journal, one line per event, and then its output; the exit code is 8 when the
run fails or is canceled, and 9 when the stream ends before the run does. Without an idempotency key one is
generated, so that a repeated request creates no second run.`,
		Example: `  agentos runs create --agent agt_sample_echo_v1 --text hello --watch
  agentos runs create --agent agt_mine --file photo.jpg --text "What is this?"
  agentos runs create --definition agent.yaml --text hello --watch
  echo "long input" | agentos runs create --agent agt_mine --text - --watch`,
		Args: cli.NoArgs,
		PreRunE: func(cmd *cobra.Command, args []string) error {
			if f.definition != "" { // which may name the agent
				return nil
			}
			return cli.RequireFlags("agent")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.check(cmd); err != nil {
				return err
			}
			if f.watch && f.dryRun {
				return cli.UsageError("%s --dry-run can't be used with --watch", cmd.CommandPath())
			}
			if f.dryRun && f.definition != "" {
				return cli.UsageError("%s --dry-run can't be used with --definition; use agentos diff to check a definition",
					cmd.CommandPath())
			}
			if f.dryRun && len(f.files) > 0 {
				return cli.UsageError("%s --dry-run can't be used with --file; refer to an uploaded file in --messages instead",
					cmd.CommandPath())
			}
			return createRun(a, cmd, f)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.agent, "agent", "", "agent to run: AGENT, or ORG/AGENT for an accepted offer")
	flags.StringVar(&f.definition, "definition", "", "file or directory with a candidate for the agent, which only this run uses; its tools are live")
	f.flags(cmd)
	f.addOptions(cmd)
	flags.IntVar(&f.parallel, "max-parallel-calls", 0, "how many tool calls of one model response may run concurrently, at most 16")
	flags.Var(&f.maxHops, "max-hops", "how many organisations it may cross, 0 to 3; 2 or more lets a peer's agent subcontract")
	flags.StringVar(&f.schema, "output-schema", "", "file with the JSON Schema that the answer must match")
	flags.StringArrayVar(&f.labels, "label", nil, "label, KEY=VALUE; may be repeated")
	flags.StringVar(&f.conversation, "conversation", "", "conversation to continue; the first run creates it")
	flags.StringVar(&f.ifBusy, "if-busy", "", "while the conversation has an unfinished run: reject, enqueue or cancel (default reject)")
	flags.StringVar(&f.session, "session", "", "session of the run; routes keep a session in one place")
	flags.StringVar(&f.user, "user", "", "user of the run")
	flags.StringVar(&f.class, "class", "", "class of the run's data: public, internal, confidential or restricted; it limits where the run may be placed")
	flags.StringVar(&f.region, "region", "", "region that the run is bound to")
	flags.StringArrayVar(&f.allow, "allow-tool", nil, "allow only these tools; may be repeated")
	flags.StringArrayVar(&f.deny, "deny-tool", nil, "deny these tools; may be repeated")
	flags.StringArrayVar(&f.ask, "require-approval", nil,
		"have each call of this tool, or of all with '*', approved by a person first; may be repeated")
	flags.BoolVar(&f.dryRun, "dry-run", false, "show what would happen, without creating a run")
	return cmd
}

// addOptions adds the flags that runs create and runs resume share.
func (f *runFlags) addOptions(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVar(&f.watch, "watch", false, "print the journal until the run ends, then its output")
	patienceFlag(cmd, &f.patience)
	flags.StringVar(&f.key, "idempotency-key", "", "requests with the same key create one run")
	flags.StringVar(&f.priority, "priority", "", "low, normal or high")
	flags.DurationVar(&f.timeout, "timeout", 0, "how long the run may take")
	flags.Var(&f.maxWait, "max-wait",
		"how much longer it may take while it waits, at most 720h; by default 24h for people, unless --timeout is set")
	flags.IntVar(&f.maxSteps, "max-steps", 0, "how many steps it may take")
	f.limits.Add(flags)
}

func (f *runFlags) checkOptions(cmd *cobra.Command) error {
	if cmd.Flags().Changed("max-steps") && f.maxSteps < 1 {
		return cli.UsageError("invalid --max-steps %d: must be at least 1", f.maxSteps)
	}
	if cmd.Flags().Changed("timeout") && f.timeout < time.Millisecond {
		return cli.UsageError("invalid --timeout %v: must be at least 1ms", f.timeout)
	}
	return nil
}

// runRequest returns the request that the flags describe; whatever no flag sets is left to the node.
func runRequest(a *cli.App, f runFlags) (client.RunCreate, error) {
	var req client.RunCreate
	var err error
	if f.priority != "" || f.timeout != 0 || f.maxWait.given || f.maxSteps != 0 || f.parallel != 0 {
		req.Options = &client.RunOptions{
			Priority: f.priority, TimeoutMS: f.timeout.Milliseconds(), MaxWaitMS: f.maxWait.ms, MaxSteps: f.maxSteps,
			MaxParallelCalls: f.parallel, Explicit: client.RunOptionFields{MaxWaitMS: f.maxWait.given},
		}
	}
	if f.maxHops.Value != nil {
		req.Options = cmp.Or(req.Options, new(client.RunOptions))
		req.Options.MaxHops = f.maxHops.Value
	}
	req.Options = f.limits.apply(req.Options)
	if f.schema != "" {
		if req.OutputSchema, err = a.ReadRequestFile(f.schema); err != nil {
			return req, cli.UsageError("failed to read --output-schema: %v", err)
		}
		if !json.Valid(req.OutputSchema) {
			return req, cli.UsageError("--output-schema %s is not valid JSON", f.schema)
		}
	}
	if f.allow != nil || f.deny != nil || f.ask != nil {
		req.Tooling = &client.Tooling{Allowlist: f.allow, Denymap: f.deny, RequireApproval: f.ask}
		if slices.Contains(f.ask, "*") {
			req.Tooling.RequireApproval, req.Tooling.ApproveAll = nil, true
		}
	}
	if len(f.labels) > 0 {
		labels, err := LabelFlags(f.labels)
		if err != nil {
			return req, err
		}
		req.Context = &client.RunContext{Labels: labels}
	}
	if f.session != "" || f.user != "" {
		if req.Context == nil {
			req.Context = new(client.RunContext)
		}
		req.Context.SessionID, req.Context.UserID = f.session, f.user
	}
	if f.conversation != "" {
		req.Conversation = &client.Conversation{ID: f.conversation, IfBusy: f.ifBusy}
	} else if f.ifBusy != "" {
		return req, cli.UsageError("--if-busy requires --conversation")
	}
	if f.class != "" || f.region != "" {
		req.PolicyContext = &client.PolicyContext{DataClassification: f.class, Region: f.region}
	}
	return req, nil
}

func createRun(a *cli.App, cmd *cobra.Command, f runFlags) error {
	if err := f.checkOptions(cmd); err != nil {
		return err
	}
	req, err := runRequest(a, f)
	if err != nil {
		return err
	}
	name, err := cli.ParseAgentName(f.agent)
	if err != nil {
		return err
	}
	if name.Organization != "" && f.definition != "" {
		return cli.UsageError("invalid --agent %q: with --definition, it must be one of the tenant's own agents", f.agent)
	}
	role := cli.RoleUser
	var candidate *apply.Candidate
	if f.definition != "" {
		if candidate, err = apply.ReadCandidate(a, f.definition, f.agent); err != nil {
			return err
		}
		role, f.agent = cli.RoleTenantAdmin, candidate.AgentID
	}
	in, err := readInput(a, &f.inputFlags)
	if err != nil {
		return err
	}
	c, err := a.Dial(role, f.patience)
	if err != nil {
		return err
	}
	defer c.Close()

	// The agent is resolved first, so that no file is uploaded for a run that can't be created.
	var target cli.AgentName
	if f.dryRun {
		target.ID, err = cli.ResolveAgentID(cmd.Context(), c.Client, f.agent)
	} else {
		target, err = cli.ResolveAgent(cmd.Context(), c.Client, name)
	}
	if err != nil {
		return err
	}

	candidate.WarnOfUntested(cmd.Context(), c)
	if req.Input, err = in.send(cmd.Context(), c); err != nil {
		return err
	}
	if f.dryRun {
		d, err := c.DryRun(cmd.Context(), target.ID, req)
		if err != nil {
			return hintAtOffer(cmd.Context(), c, f.agent, err)
		}
		return printDryRun(a, c, d)
	}

	var r *client.Run
	var forwardedID string
	keyed := c.With(client.Call{IdempotencyKey: f.key})
	switch {
	case candidate != nil:
		r, err = keyed.TryAgent(cmd.Context(), f.agent, candidate.Agent, req)
		err = candidate.Locate(err)
	case target.Organization != "":
		forwardedID, err = keyed.ForwardRun(cmd.Context(), target.Organization, target.ID, req)
	default:
		r, err = keyed.CreateRun(cmd.Context(), target.ID, req)
	}
	if err != nil {
		if len(f.files) > 0 && !in.discardRefused(cmd.Context(), c, err) {
			a.Say("the uploaded files were kept for a retry; agentos files list shows them")
		}
		return hintAtOffer(cmd.Context(), c, f.agent, err)
	}

	if target.Organization != "" {
		r, err = f.getForwarded(cmd.Context(), a, c, forwardedID, target.Organization)
		if err != nil {
			return err
		}
	}
	return f.show(cmd.Context(), a, c, r)
}

// getForwarded returns a run that has just been created for one organisation.
func (f *runFlags) getForwarded(ctx context.Context, a *cli.App, c *cli.Conn, runID, organization string) (*client.Run, error) {
	r, err := c.GetRun(ctx, runID)
	if err != nil {
		unread := a.Annotate("run "+cli.Escape(runID)+" was created, but could not be read", err)
		return nil, cli.WithHint(unread, "don't create it again; follow it with agentos runs watch "+cli.ShellQuote(runID))
	}

	// The node takes a request with a used key for a repetition, whichever organisation it names.
	if f.key != "" && r.Placement.Organization != organization {
		used := fmt.Errorf("the idempotency key belongs to run %s, which was not sent to %s",
			cli.Escape(r.ID), cli.Escape(organization))
		return nil, cli.Fail(cli.ExitConflict, used, "use a new --idempotency-key")
	}
	return r, nil
}

// show prints or watches a run that has just been created.
func (f *runFlags) show(ctx context.Context, a *cli.App, c *cli.Conn, r *client.Run) error {
	if f.watch {
		a.Say("run %s", r.ID)
		return watch(ctx, a, c, r.ID)
	}
	return printRun(ctx, a, c, r)
}

func printDryRun(a *cli.App, c *cli.Conn, d *client.DryRun) error {
	return a.PrintResponse(c, func(t *cli.Table) {
		t.Row("would run at", ChosenName(cmp.Or(d.Decision.Target, "nowhere"), d.Candidates))
		RedactionRow(t, d.Candidates, d.Redact)
		if t.OnTerminal() {
			GroupRows(t, d.Candidates)
			d.Candidates = nil
		}
		for _, candidate := range d.Candidates {
			for _, r := range candidate.Reasons {
				t.Row(candidateName(&candidate, d.Candidates), fmt.Sprintf("%s: %s %s", r.Check, map[bool]string{true: "ok", false: "NO"}[r.OK], r.Detail))
			}
		}
		if d.PolicyOutcome != nil {
			t.Row("policy", d.PolicyOutcome.Decision)
		}
		for _, q := range d.Quotas {
			limit := "unlimited"
			if q.Limit != nil {
				limit = cli.FormatNumber(*q.Limit)
			}
			t.Row(q.Name, fmt.Sprintf("%s of %s used, %s", cli.FormatNumber(q.Used), limit, map[bool]string{true: "ok", false: "EXHAUSTED"}[q.OK]))
		}
	})
}

// hintAtOffer points to "offers use" if a run was refused because its agent is an offer that isn't in use.
func hintAtOffer(ctx context.Context, c *cli.Conn, agentID string, err error) error {
	if !fault.Is(err, fault.NotFound) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	for e, failed := range c.CatalogOf(agentID).All(ctx) {
		if failed == nil && e.AgentID == agentID && e.State == "available" {
			offer := cli.AgentName{Organization: e.Organization, ID: agentID}
			return cli.Fail(cli.ExitNotFound, err, offer.AcceptOfferHint())
		}
	}
	return err
}
