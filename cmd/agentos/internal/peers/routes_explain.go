package peers

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/runs"
)

// explainFlags are the flags of routes explain.
type explainFlags struct {
	agent, session, user, region, class string
	labels                              []string
	selector                            client.TargetSelector
	maxHops                             runs.OptionalInt
	calledFor                           string
	limits                              runs.LimitFlags
}

func routesExplainCommand(a *cli.App) *cobra.Command {
	var f explainFlags
	cmd := &cobra.Command{
		Use:   "explain --agent AGENT",
		Short: "Show where a run would be placed, and why not elsewhere",
		Long: `Show where a run would be placed, by which route, and why each other node was not chosen. No run is
created. The first node is chosen; others that pass every check are tried after it.`,
		Example: `  agentos routes explain --agent agt_globex_summarizer_v1
  agentos routes explain --agent agt_sample_echo_v1 --label team=red --class confidential --region eu-1`,
		Args:    cli.NoArgs,
		PreRunE: cli.RequireFlags("agent"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			labels, err := runs.LabelFlags(f.labels)
			if err != nil {
				return err
			}
			ask := client.RouteExplain{AgentID: f.agent, Context: &client.RunContext{Labels: labels, SessionID: f.session, UserID: f.user}}
			ask.MaxHops, ask.CalledFor = f.maxHops.Value, f.calledFor
			ask.MaxCostUSD, ask.MaxTokens = f.limits.MaxCostUSD, f.limits.MaxTokens
			if f.region != "" || f.class != "" {
				ask.PolicyContext = &client.PolicyContext{Region: f.region, DataClassification: f.class}
			}
			for _, name := range []string{"to-stack", "to-organization", "to-region", "capability", "prefer-tier"} {
				if cmd.Flags().Changed(name) {
					ask.Selector = &f.selector
				}
			}
			return a.WithConn(cli.RoleTenantAdmin, func(c *cli.Conn) error {
				if err := f.resolveAgent(cmd.Context(), c, &ask); err != nil {
					return err
				}

				e, err := c.ExplainRoute(cmd.Context(), ask)
				if err != nil {
					return err
				}
				a.SayWarnings(c)
				return printExplanation(a, c, e)
			})
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.agent, "agent", "", "agent to be run: AGENT or ORG/AGENT")
	flags.StringArrayVar(&f.labels, "label", nil, "label of the run, KEY=VALUE; may be repeated")
	flags.StringVar(&f.session, "session", "", "session of the run; routes keep a session in one place")
	flags.StringVar(&f.user, "user", "", "user of the run, for runs without a session")
	flags.StringVar(&f.region, "region", "", "region that the run is bound to")
	flags.StringVar(&f.class, "class", "", "class of the run's data: public, internal, confidential or restricted")
	f.limits.Add(flags)
	flags.StringVar(&f.selector.StackID, "to-stack", "", "request this node: NODE or ORG/NODE")
	flags.Var(&f.maxHops, "max-hops", "max_hops of the run or, with --called-for, of the peer's run")
	flags.StringVar(&f.calledFor, "called-for", "", "explain a call by an agent that works for this organisation")
	flags.StringVar(&f.selector.Organization, "to-organization", "", "request this organisation")
	flags.StringVar(&f.selector.Region, "to-region", "", "request a node of this region")
	flags.StringArrayVar(&f.selector.RequiredCapabilities, "capability", nil, "capability that the node must have; may be repeated")
	flags.StringVar(&f.selector.PreferredModelTier, "prefer-tier", "", "preferred model tier")
	return cmd
}

// resolveAgent makes ask name the agent as runs create would.
func (f *explainFlags) resolveAgent(ctx context.Context, c *cli.Conn, ask *client.RouteExplain) error {
	name, err := cli.ParseAgentName(f.agent)
	if err != nil {
		return err
	}

	if other := f.selector.Organization; name.Organization != "" && other != "" && other != name.Organization {
		return cli.UsageError("invalid --to-organization %q: must be the organisation in --agent", other)
	}

	target, err := cli.ResolveAgent(ctx, c.Client, name)
	if err != nil {
		return err
	}

	ask.AgentID = target.ID
	if target.Organization != "" {
		f.selector.Organization = target.Organization
		ask.Selector = &f.selector
	}
	return nil
}

// printExplanation prints the decision, and then for each candidate the checks that failed, or that none did.
func printExplanation(a *cli.App, c *cli.Conn, e *client.RouteExplanation) error {
	if a.Output == "json" {
		return a.PrintJSON(c.Body())
	}
	target, route := "none", "no matching route"
	if e.Decision.Target != nil {
		target = runs.ChosenName(*e.Decision.Target, e.Candidates)
	}
	if e.Decision.RouteID != nil {
		route = *e.Decision.RouteID
	}
	head := a.NewTable()
	if head.OnTerminal() {
		if e.Decision.Target == nil {
			head.Row("target", target)
		}
		runs.GroupRows(head, e.Candidates)
		head.Row("route", route)
		runs.RedactionRow(head, e.Candidates, e.Redact)
		explainedFailoverRows(head, e)
		return head.Flush()
	}
	head.Row("target", target)
	head.Row("route", route)
	runs.RedactionRow(head, e.Candidates, e.Redact)
	explainedFailoverRows(head, e)
	if err := head.Flush(); err != nil {
		return err
	}
	t := a.NewTable("node", "organisation", "selected", "check", "reason")
	for _, candidate := range e.Candidates {
		verdict, reasons := runs.Judged(&candidate)
		for _, r := range reasons {
			t.Row(candidate.StackID, candidate.Organization, verdict, r.Check, r.Detail)
		}
	}
	return t.Flush()
}
