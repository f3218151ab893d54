package runs

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/routeedit"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
)

func routesPutCommand(a *cli.App) *cobra.Command {
	var f routeFlags
	cmd := &cobra.Command{
		Use:   "put ROUTE (--to TARGET | --file FILE)",
		Short: "Create or replace a route",
		Long: `Create or replace a route, from flags or from a JSON or YAML file with its fields (match, targets,
lost_after_ms, …). They stand at the top level or under "route", as "routes get --output json" prints them.
To change an existing route, use "routes set", which keeps everything that you don't name.

--to names a target and may be repeated: an organisation, "ORG/NODE", "node:NODE" or "local". Append "=WEIGHT" to set
its share of the runs (default 1). A target of weight 0 is only a fallback.

A new route to a peer needs a match, such as --agent. The peer gets runs up to the class internal, redacted by
pol_default and without the client's tools, and the values are restored in its answers.

With --to, an existing route loses its match, --max-hold, --lost-after and --on-lost unless you repeat them. It keeps
its other settings, and an offer that it has accepted from a target for the same agent. If a put has widened the match
or removed a protection, it prints the command that restores the former route.

Without --to, --file and the flags that match runs, put works like "routes set", but --weight can add only local,
and --ruleset must not be empty.

` + cli.RedactionHelp + `

If several routes match a run, only the winner's ruleset and class limit apply. A warning names the winner.

One caller's runs follow the weights, and a conversation stays with its target. A target that fails three runs in a row
gets only trials until one completes. With --on-failure replace, a run that fails at a peer also starts again at the
next target. --on-lost replace does that for a run whose peer is lost. A replaced run's work may be done twice.`,
		Example: `  agentos routes put rte_summaries --agent agt_globex_summarizer_v1 --to globex
  agentos routes put rte_canary --agent agt_triage --to local=95 --to globex=5
  agentos routes put rte_eu --file route.yaml`,
		Args: cli.ExactArgs(1, "one route id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			v, err := routeOf(a, cmd, &f)
			if err != nil {
				return err
			}
			return a.WithConn(cli.RoleTenantAdmin, func(c *cli.Conn) error {
				former, put, err := putRoute(cmd, c, args[0], &v, &f)
				if err != nil {
					return err
				}
				if former != nil && routeedit.Weakened(former, put) {
					defer sayRestoring(a, former, put)
				}

				if err := a.PrintResponse(c, func(t *cli.Table) { routeRows(t, put) }); err != nil {
					return err
				}
				a.WarnOfApply(put.ID, put.ManagedBy)
				return nil
			})
		},
	}
	f.add(a, cmd)
	return cmd
}

// routeOf returns the route that the flags or the file describe. It is empty if the flags only edit one.
func routeOf(a *cli.App, cmd *cobra.Command, f *routeFlags) (client.Route, error) {
	var v client.Route
	if f.file != "" {
		for _, name := range []string{
			"to", "agent", "label", "tier", "region", "class", "capability", "lost-after", "on-lost", "ruleset", "max-class",
			"require-receipts", "max-hold", "no-client-tools", "restore-values", "adopt-timeout", "weight", "on-failure",
			"slow-after", "sticky", "client-tools",
		} {
			if cmd.Flags().Changed(name) {
				return v, cli.UsageError("%s: --file can't be used with --%s; set the value in the file",
					cmd.CommandPath(), name)
			}
		}

		var definition client.RouteDefinition
		err := a.ReadDefinition(cmd, f.file, "route", &definition)
		v = *definition.AsRoute()
		v.ID, v.TenantID, v.ManagedBy = "", "", "" // given by the argument, the key and apply
		return v, err
	}
	matching := []string{"agent", "label", "tier", "region", "class", "capability"}
	changed := cmd.Flags().Changed
	partial := []string{
		"lost-after", "on-lost", "max-class", "require-receipts", "max-hold", "no-client-tools", "restore-values", "adopt-timeout",
		"weight", "on-failure", "slow-after", "sticky", "ruleset", "client-tools",
	}
	edits := slices.ContainsFunc(partial, changed) && !slices.ContainsFunc(matching, changed)
	endsRedaction := changed("ruleset") && f.redact == "" // as in a script whose variable is unset
	edits = edits && !endsRedaction
	if len(f.to) == 0 && !edits {
		return v, cli.WithHint(cli.UsageError("%s requires --to or --file", cmd.CommandPath()),
			"to change a part of an existing route: "+asSetCommand(cmd))
	}
	if err := f.check(cmd); err != nil {
		return v, err
	}
	if len(f.to) == 0 {
		return v, nil
	}

	labels, err := labelFlags(f.labels)
	if err != nil {
		return v, err
	}
	sends, withholds, err := cli.Switch(cmd, "client-tools")
	if err != nil {
		return v, err
	}

	v.Explicit = client.RouteFields{
		Redact: changed("ruleset"), NoClientTools: sends, AdoptTimeout: changed("adopt-timeout"), RestoreValues: changed("restore-values"),
	}
	v.Match = client.RouteMatch{
		AgentID: f.agent, Labels: labels, ModelTier: f.tier, Region: f.region, DataClassification: f.class, RequiredCapabilities: f.capabilities,
	}
	v.LostAfterMS = f.lostAfter.Milliseconds()
	v.MaxHoldMS = f.maxHold.Milliseconds()
	v.NoClientTools = withholds
	v.RestoreValues = f.restoreValues
	v.AdoptTimeout = f.adoptTimeout
	v.Redact, v.OnLost, v.RequireReceipts = f.redact, f.onLost, f.requireReceipts
	v.OnFailure = f.onFailure
	v.Sticky = f.sticky
	if changed("slow-after") {
		v.SlowAfterMS = new(f.slowAfter.Milliseconds())
	}

	v.Targets, err = targetFlags("--to", f.to)
	f.limit(v.Targets)
	return v, err
}

// limit applies --max-class to the targets that may be in another cluster.
func (f *routeFlags) limit(targets []client.RouteTarget) {
	for i := range targets {
		if f.maxClass != "" && !targets[i].Local {
			targets[i].MaxDataClassification = f.maxClass
		}
	}
}

// putRoute stores v, or edits the stored route if the flags name no targets; v then is the result.
// former is nil if the route is new.
func putRoute(
	cmd *cobra.Command, c *cli.Conn, routeID string, v *client.Route, f *routeFlags,
) (former, put *client.Route, err error) {
	former, err = c.GetRoute(cmd.Context(), routeID)
	isNew := fault.Is(err, fault.NotFound) && len(f.to) > 0

	switch {
	case f.file != "": // a file also replaces a route that can't be read
		put, err = c.PutRoute(cmd.Context(), routeID, *v)
	case isNew:
		if err = requireMatch(cmd, c, v); err == nil {
			put, err = c.PutRoute(cmd.Context(), routeID, *v)
		}
	case err != nil:
	case len(f.to) > 0:
		put, err = replaceRoute(cmd, c, *v, former)
	default:
		put, err = putPart(cmd, c, v, former, f)
	}
	return former, put, err
}

// requireMatch refuses a new route that would send the runs of all agents to a peer, unless --agent ""
// asks for that.
func requireMatch(cmd *cobra.Command, c *cli.Conn, v *client.Route) error {
	m := &v.Match
	restricts := len(m.Labels) > 0 || m.ModelTier != "" || m.Region != "" || m.DataClassification != ""
	if restricts || cmd.Flags().Changed("agent") || !leavesCluster(v) {
		return nil
	}

	nodes, err := knownNodes(cmd.Context(), c, &routeedit.Change{Targets: v.Targets})
	if err != nil {
		return err
	}

	isPeer := func(target client.RouteTarget) bool { return !routeedit.StaysInOrganization(target, nodes) }
	if slices.ContainsFunc(v.Targets, isPeer) {
		return cli.UsageError(`a new route to a peer requires --agent or another match; --agent "" routes every agent`)
	}
	return nil
}

// putPart edits a stored route as "routes set" does, and leaves what it has asked for in asked. It adds
// no peer, because an old script must not bring back one that was removed.
func putPart(cmd *cobra.Command, c *cli.Conn, asked, stored *client.Route, f *routeFlags) (*client.Route, error) {
	change, err := f.change(cmd)
	if err != nil {
		return nil, err
	}

	for _, weighted := range change.Weights {
		if !weighted.Local && routeedit.Index(stored.Targets, weighted) < 0 {
			return nil, cli.WithHint(errNoTarget(stored, weighted, ""), "to add a peer: "+asSetCommand(cmd))
		}
	}

	edited, err := applyChange(change, stored, nil)
	if err != nil {
		return nil, err
	}

	*asked = *edited
	return c.With(client.Call{IfMatch: c.ETag()}).PutRoute(cmd.Context(), stored.ID, change.Request(edited))
}

// replaceRoute puts v in the place of a stored route. What "offers use" has written into that is kept,
// and the put then fails if somebody else changes the route in between.
func replaceRoute(cmd *cobra.Command, c *cli.Conn, v client.Route, stored *client.Route) (*client.Route, error) {
	if !cmd.Flags().Changed("require-receipts") {
		v.RequireReceipts = stored.RequireReceipts
	}

	if !keepTerms(&v, stored) {
		return c.PutRoute(cmd.Context(), stored.ID, v)
	}
	return c.With(client.Call{IfMatch: c.ETag()}).PutRoute(cmd.Context(), stored.ID, v)
}

// keepTerms gives the targets of v the offers that stored has accepted from their organisations for the
// same agent, and reports whether there were any.
func keepTerms(v, stored *client.Route) (kept bool) {
	if v.Match.AgentID != stored.Match.AgentID {
		return false
	}
	for i := range v.Targets {
		t := &v.Targets[i]
		j := slices.IndexFunc(stored.Targets, func(s client.RouteTarget) bool {
			return s.Terms != nil && s.Organization == t.Organization
		})
		if j >= 0 {
			s := &stored.Targets[j]
			t.Terms, t.Announced, t.Pinned, t.ToolID, kept = s.Terms, s.Announced, s.Pinned, s.ToolID, true
			t.SellerTenantID = s.SellerTenantID
		}
	}
	return kept
}
