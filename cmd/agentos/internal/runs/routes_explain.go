package runs

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// explainFlags are the flags of routes explain.
type explainFlags struct {
	agent, session, user, region, class string
	labels                              []string
	selector                            client.TargetSelector
	maxHops                             optionalInt
	calledFor                           string
	limits                              limitFlags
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
			labels, err := labelFlags(f.labels)
			if err != nil {
				return err
			}
			ask := client.RouteExplain{AgentID: f.agent, Context: &client.RunContext{Labels: labels, SessionID: f.session, UserID: f.user}}
			ask.MaxHops, ask.CalledFor = f.maxHops.value, f.calledFor
			ask.MaxCostUSD, ask.MaxTokens = f.limits.maxCostUSD, f.limits.maxTokens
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
	f.limits.add(flags)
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
		target = chosenName(*e.Decision.Target, e.Candidates)
	}
	if e.Decision.RouteID != nil {
		route = *e.Decision.RouteID
	}
	head := a.NewTable()
	if head.OnTerminal() {
		if e.Decision.Target == nil {
			head.Row("target", target)
		}
		groupRows(head, e.Candidates)
		head.Row("route", route)
		redactionRow(head, e.Candidates, e.Redact)
		explainedFailoverRows(head, e)
		return head.Flush()
	}
	head.Row("target", target)
	head.Row("route", route)
	redactionRow(head, e.Candidates, e.Redact)
	explainedFailoverRows(head, e)
	if err := head.Flush(); err != nil {
		return err
	}
	t := a.NewTable("node", "organisation", "selected", "check", "reason")
	for _, candidate := range e.Candidates {
		verdict, reasons := judged(&candidate)
		for _, r := range reasons {
			t.Row(candidate.StackID, candidate.Organization, verdict, r.Check, r.Detail)
		}
	}
	return t.Flush()
}

// chosenName returns the name of the chosen node, as ORG/NODE if another candidate has the same one.
func chosenName(stackID string, candidates []client.Candidate) string {
	i := slices.IndexFunc(candidates, func(c client.Candidate) bool { return c.Chosen })
	if i < 0 {
		return stackID
	}
	return candidateName(&candidates[i], candidates)
}

// candidateName returns the shortest name that distinguishes c from the other candidates.
func candidateName(c *client.Candidate, candidates []client.Candidate) string {
	namesake := func(other client.Candidate) bool {
		return other.StackID == c.StackID && other.Organization != c.Organization
	}
	if c.StackID == "" || slices.ContainsFunc(candidates, namesake) {
		return strings.TrimSuffix(c.Organization+"/"+c.StackID, "/")
	}
	return c.StackID
}

// judged says whether a run goes to a candidate, with the reasons against it, or else those for it.
func judged(c *client.Candidate) (verdict string, reasons []client.Reason) {
	for _, r := range c.Reasons {
		if !r.OK {
			reasons = append(reasons, r)
		}
	}
	if len(reasons) > 0 {
		return "no", append(reasons, verdictReason(c.Verdict)...)
	}
	for _, r := range c.Reasons {
		if r.Check == "route" || r.Check == "live" || r.Check == "subcontracting" {
			reasons = append(reasons, r)
		}
	}

	reasons = append(reasons, verdictReason(c.Verdict)...)
	if c.Chosen {
		return "yes", reasons
	}
	return "next", reasons
}

// verdictReason returns a line with the code and the remedy of a verdict that blocks runs.
func verdictReason(v *client.TargetVerdict) []client.Reason {
	if !v.Blocks() {
		return nil
	}

	detail := v.Code
	if v.Remedy != "" {
		detail += "; remedy: " + v.Remedy
	}
	return []client.Reason{{Check: "verdict", Detail: detail}}
}

// groupRows prints the candidates, those of an organisation that have the same reasons together.
func groupRows(t *cli.Table, candidates []client.Candidate) {
	type group struct {
		verdict, organization string
		nodes                 []string
		reasons               []client.Reason
	}
	var groups []*group
	for _, c := range candidates {
		verdict, reasons := judged(&c)
		i := slices.IndexFunc(groups, func(g *group) bool {
			return g.verdict == verdict && g.organization == c.Organization && slices.Equal(g.reasons, reasons)
		})
		if i < 0 {
			i, groups = len(groups), append(groups, &group{verdict: verdict, organization: c.Organization, reasons: reasons})
		}
		if c.StackID != "" {
			groups[i].nodes = append(groups[i].nodes, c.StackID)
		}
	}
	for _, g := range groups {
		who := g.organization
		if len(g.nodes) > 0 {
			who = strings.Join(g.nodes, ", ") + " of " + who
		}
		t.Row(map[string]string{"yes": "target", "next": "fallback", "no": "not selected"}[g.verdict], who)
		for _, r := range g.reasons {
			t.Row(" ", r.Check+": "+r.Detail)
		}
	}
}

// redactionRow says how a run is sent, if the chosen candidate belongs to another organisation.
func redactionRow(t *cli.Table, candidates []client.Candidate, policyID string) {
	for _, c := range candidates {
		if c.Chosen && slices.ContainsFunc(c.Reasons, func(r client.Reason) bool { return r.Check == "grant" }) {
			t.Row("sent", redactionExposure(t.Redaction(policyID)))
		}
	}
}
