package peers

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/routeedit"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/fault"
)

func routesPutCommand(a *cli.App) *cobra.Command {
	cmd := routeEditCommand(a, true, &cobra.Command{
		Use:   "put ROUTE [--to TARGET | --file FILE]",
		Short: "Create or change a route",
		Long: `Create a route, or change it as "routes set" does. --file replaces it with the fields in a JSON or YAML file (match,
targets, lost_after_ms, …). They stand at the top level or under "route", as "routes get --output json" prints them.

--to names a target and may be repeated: an organisation, "ORG/NODE", "node:NODE" or "local". Append "=WEIGHT" to set
its share of the runs (default 1). A target of weight 0 is only a fallback.

A new route to a peer needs a match, such as --agent. The peer gets runs up to the class internal, redacted by
pol_default and without the client's tools, and the values are restored in its answers.

` + cli.RedactionHelp + `

If several routes match a run, only the winner's ruleset and class limit apply. A warning names the winner.

One caller's runs follow the weights, and a conversation stays with its target. A target that fails three runs in a row
gets only trials until one completes. With --on-failure replace, a run that fails at a peer also starts again at the
next target. --on-lost replace does that for a run whose peer is lost. A replaced run's work may be done twice.`,
		Example: `  agentos routes put rte_summaries --agent agt_globex_summarizer_v1 --to globex
  agentos routes put rte_canary --agent agt_triage --to local=95 --to globex=5
  agentos routes put rte_eu --file route.yaml`,
	})

	definitions := cli.Resource[client.Route]{
		Noun: "route", Argument: "one route id", WriteRole: cli.RoleTenantAdmin,
		Printer: func(_ context.Context, c *cli.Conn, v *client.Route) error {
			a.WarnOfApply(v.ID, v.ManagedBy)
			return a.PrintResponse(c, func(t *cli.Table) { routeRows(t, v) })
		},
	}
	clear := func(v *client.Route) { v.ID, v.TenantID, v.ManagedBy = "", "", "" }
	return definitions.PutOrFlags(a, cmd, clear, (*client.Client).PutRoute)
}

func routesSetCommand(a *cli.App) *cobra.Command {
	return routeEditCommand(a, false, &cobra.Command{
		Use:   "set ROUTE",
		Short: "Change an existing route, and print the difference",
		Long: `Change an existing route, and print what has changed.

--to replaces the list of targets. It takes ORG, ORG/NODE, node:NODE or local, with an optional =WEIGHT. A target that
stays keeps its accepted offer, ruleset and class limit, and its weight unless you give one. --weight changes one
target's weight, or adds a known peer or local. A target of weight 0 is only a fallback.

A new peer gets the ruleset of the others, or else pol_default, and the class limit internal, or their stricter one. If
they have different rulesets or get the client's tools, the command changes nothing and names the flag to add.

--ruleset and --max-class apply to every target, also to one with a setting of its own. --label and --capability add to
the match. The agent of a route with accepted offers can't be changed. --on-failure none also ends --slow-after.`,
		Example: `  agentos routes set rte_summaries --to globex --to local=0
  agentos routes set rte_summaries --max-class confidential --client-tools
  agentos routes set rte_canary --weight local=50 --weight globex=50
  agentos routes set rte_globex_agt_summarizer --on-failure replace --lost-after 30s --on-lost replace`,
	})
}

// routeEditCommand completes "routes put" or "routes set". The former creates a missing route and prints
// the whole route, and the latter prints the difference.
func routeEditCommand(a *cli.App, creates bool, cmd *cobra.Command) *cobra.Command {
	var f routeFlags
	var change *routeedit.Change
	f.add(a, cmd)

	cmd.Args = cli.ExactArgs(1, "one route id")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) (err error) {
		change, err = f.change(cmd)
		return err
	}

	cmd.RunE = a.Connected(cli.RoleTenantAdmin, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
		former, put, err := editRoute(cmd, c, args[0], change, creates)
		if err != nil {
			return err
		}

		defer a.WarnOfApply(put.ID, put.ManagedBy)
		if creates {
			return a.PrintResponse(c, func(t *cli.Table) { routeRows(t, put) })
		}
		return a.PrintResponse(c, func(t *cli.Table) { changeRows(t, former, put) })
	})
	return edit.Command(cmd)
}

// editRoute applies a change, and returns the route before and after it. former is empty for a new route.
func editRoute(
	cmd *cobra.Command, c *cli.Conn, routeID string, change *routeedit.Change, creates bool,
) (former, put *client.Route, err error) {
	ctx := cmd.Context()
	nodes, err := knownNodes(ctx, c, change)
	if err != nil {
		return nil, nil, err
	}

	var missing error
	read := func() (*client.Route, error) {
		former, missing = c.GetRoute(ctx, routeID)
		return former, missing
	}

	put, err = edit.Object(c, read, func(conditional *client.Client, stored *client.Route) (*client.Route, error) {
		isNew := stored == nil
		switch {
		case isNew && !creates:
			return nil, missing
		case isNew && len(change.Targets) == 0:
			return nil, cli.WithHint(missing, "a new route requires --to or --file")
		}
		if err := cli.RefuseEmpty(cmd, "max-class"); err != nil && isNew {
			return nil, err
		}

		former = cmp.Or(stored, new(client.Route))
		edited, err := applyChange(change, former, nodes)
		switch {
		case err != nil:
			return nil, err
		case isNew && change.AgentID == nil && sendsEverything(edited, nodes):
			return nil, cli.UsageError(`a new route to a peer requires --agent or another match; --agent "" routes every agent`)
		case reflect.DeepEqual(edited, stored):
			return stored, nil
		}
		return conditional.PutRoute(ctx, routeID, change.Request(edited))
	})
	return former, put, err
}

// sendsEverything reports whether a route without an agent would send all runs to a peer.
func sendsEverything(route *client.Route, nodes []client.KnownPeer) bool {
	m := &route.Match
	restricts := len(m.Labels) > 0 || m.ModelTier != "" || m.Region != "" || m.DataClassification != ""

	isPeer := func(target client.RouteTarget) bool { return !routeedit.StaysInOrganization(target, nodes) }
	return !restricts && slices.ContainsFunc(route.Targets, isPeer)
}

// knownNodes lists the members and the peers, also those that have never responded, if a change concerns
// targets. A key that may not list them knows none.
func knownNodes(ctx context.Context, c *cli.Conn, change *routeedit.Change) (nodes []client.KnownPeer, err error) {
	if len(change.Targets) == 0 && len(change.Weights) == 0 {
		return nil, nil
	}

	var unreachable []client.AwayPeer
	for page, err := range c.Peers().Pages(ctx) {
		if fault.Is(err, fault.Forbidden) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}

		if err := page.Beside("unreachable", &unreachable); err != nil {
			return nil, err
		}
		nodes = append(nodes, page.Items...)
	}

	for _, away := range unreachable {
		var node client.KnownPeer
		node.Organization = away.Organization
		node.StackID = away.StackID
		nodes = append(nodes, node)
	}
	return nodes, nil
}

// isKnown reports whether a target is local, or leads to one of the nodes.
func isKnown(target client.RouteTarget, nodes []client.KnownPeer) bool {
	return target.Local || slices.ContainsFunc(nodes, func(node client.KnownPeer) bool {
		sameOrganization := target.Organization == "" || target.Organization == node.Organization
		sameNode := target.StackID == "" || target.StackID == node.StackID
		return sameOrganization && sameNode && node.State != "revoked" && node.State != "seen"
	})
}

// applyChange returns the changed route. Its errors name the flags that resolve them.
func applyChange(change *routeedit.Change, stored *client.Route, nodes []client.KnownPeer) (*client.Route, error) {
	for _, weighted := range change.Weights {
		if routeedit.Index(stored.Targets, weighted) < 0 && !isKnown(weighted, nodes) {
			return nil, cli.UsageError("invalid --weight: %s must be local, a known peer or one of the targets of %s: %s",
				routeedit.Name(weighted), stored.ID, targets(stored.Targets))
		}
	}

	edited, err := change.Apply(stored, nodes)
	if errors.Is(err, routeedit.ErrAcceptedOffers) {
		return nil, cli.WithHint(cli.UsageError("--agent can't be changed: %w", err),
			"to buy another agent: agentos offers use ORGANISATION/AGENT")
	}
	return edited, err
}
