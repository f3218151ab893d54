package runs

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/routeedit"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
)

func routesSetCommand(a *cli.App) *cobra.Command {
	var f routeFlags
	cmd := &cobra.Command{
		Use:   "set ROUTE",
		Short: "Change the settings of a route that you name, and keep the rest",
		Long: `Change the settings of a route that you name, keep all others, and print what has changed.

--to replaces the list of targets. It takes ORG, ORG/NODE, node:NODE or local, with an optional =WEIGHT. A target that
stays keeps its accepted offer, ruleset and class limit, and its weight unless you give one. --weight changes one
target's weight, or adds a known peer or local. A target of weight 0 is only a fallback.

A new peer gets the ruleset of the others, or else pol_default, and the class limit internal, or their stricter one. If
they have different rulesets, the command changes nothing and names the flag that you must add.

--ruleset and --max-class apply to every target, also to one with a setting of its own. --ruleset "" turns redaction
off, and --max-class restricted lifts the limit.

--label and --capability add to the match. An empty value, as in --label "" or --tier "", removes that part of the
match. The agent of a route with accepted offers can't be changed.

--on-failure none also ends --slow-after.`,
		Example: `  agentos routes set rte_summaries --to globex --to local=0
  agentos routes set rte_summaries --max-class confidential --client-tools
  agentos routes set rte_canary --weight local=50 --weight globex=50
  agentos routes set rte_globex_agt_summarizer --on-failure replace --lost-after 30s --on-lost replace`,
		Args: cli.ExactArgs(1, "one route id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.checkSet(cmd); err != nil {
				return err
			}

			change, err := f.change(cmd)
			if err != nil {
				return err
			}

			return a.WithConn(cli.RoleTenantAdmin, func(c *cli.Conn) error {
				return setRoute(cmd.Context(), a, c, args[0], change)
			})
		},
	}

	f.add(a, cmd)
	cmd.Flags().Lookup("file").Hidden = true // they exist only to be refused with advice
	cmd.Flags().Lookup("copy").Hidden = true
	return cmd
}

// checkSet refuses the flags that "routes set" can't apply.
func (f *routeFlags) checkSet(cmd *cobra.Command) error {
	changed := cmd.Flags().Changed
	if changed("file") || changed("copy") {
		return cli.WithHint(cli.UsageError("%s doesn't take --file, because a file describes a whole route", cmd.CommandPath()),
			"to replace the route: agentos routes put "+cli.ShellQuote(cmd.Flags().Arg(0))+" --file FILE")
	}

	if len(givenFlags(cmd)) == 0 {
		return cli.UsageError("%s requires a setting to change, such as --to or --ruleset", cmd.CommandPath())
	}

	// The node would take an empty value for an omitted one, and keep the setting.
	for _, flag := range []struct{ name, value, off string }{
		{"max-class", f.maxClass, "restricted"}, {"on-failure", f.onFailure, "none"}, {"sticky", f.sticky, "principal"},
	} {
		if changed(flag.name) && flag.value == "" {
			return cli.UsageError("--%s must not be empty; to turn it off, pass --%[1]s %s", flag.name, flag.off)
		}
	}
	return f.check(cmd)
}

// setRoute changes a route, unless somebody else changes it in between, and prints the difference.
func setRoute(ctx context.Context, a *cli.App, c *cli.Conn, routeID string, change *routeedit.Change) error {
	nodes, err := knownNodes(ctx, c, change)
	if err != nil {
		return err
	}

	former, err := c.GetRoute(ctx, routeID)
	if err != nil {
		return err
	}

	for _, weighted := range change.Weights {
		if routeedit.Index(former.Targets, weighted) < 0 && !isKnown(weighted, nodes) {
			return errNoTarget(former, weighted, "local, a known peer or ")
		}
	}

	edited, err := applyChange(change, former, nodes)
	if err != nil {
		return err
	}

	put := former
	if !reflect.DeepEqual(edited, former) {
		if put, err = c.With(client.Call{IfMatch: c.ETag()}).PutRoute(ctx, routeID, change.Request(edited)); err != nil {
			return err
		}
	}

	if routeedit.LostPeer(former, put) {
		defer sayRestoring(a, former, put)
	}

	if err := a.PrintResponse(c, func(t *cli.Table) { changeRows(t, former, put) }); err != nil {
		return err
	}
	a.WarnOfApply(put.ID, put.ManagedBy)
	return nil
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

// errNoTarget refuses a value of --weight. alternatives is what it could name besides the route's targets.
func errNoTarget(route *client.Route, weighted client.RouteTarget, alternatives string) error {
	return cli.UsageError("invalid --weight: %s must be %sone of the targets of %s: %s",
		routeedit.Name(weighted), alternatives, route.ID, targets(route.Targets))
}

// applyChange returns the changed route. Its errors name the flags that resolve them.
func applyChange(change *routeedit.Change, stored *client.Route, nodes []client.KnownPeer) (*client.Route, error) {
	edited, err := change.Apply(stored, nodes)
	if errors.Is(err, routeedit.ErrAcceptedOffers) {
		return nil, cli.WithHint(cli.UsageError("--agent can't be changed: %w", err),
			"to buy another agent: agentos offers use ORGANISATION/AGENT")
	}

	undecided, refused := errors.AsType[*routeedit.UndecidedError](err)
	if !refused {
		return edited, err
	}

	var flags []string
	if undecided.Ruleset {
		flags = append(flags, `--ruleset (such as pol_default, or "" for none)`)
	}
	if undecided.MaxClass {
		flags = append(flags, "--max-class (such as internal, or restricted for no limit)")
	}
	return nil, cli.UsageError("nothing was changed: %w; decide for all targets with %s", err, strings.Join(flags, " and "))
}

// givenFlags returns the command's own flags that were given, as they can be typed again.
func givenFlags(cmd *cobra.Command) (words []string) {
	cmd.LocalNonPersistentFlags().VisitAll(func(flag *pflag.Flag) {
		list, repeatable := flag.Value.(pflag.SliceValue)

		switch {
		case !flag.Changed:
		case repeatable:
			for _, value := range list.GetSlice() {
				words = append(words, "--"+flag.Name, cli.ShellQuote(value))
			}
		case flag.Value.Type() == "bool":
			words = append(words, "--"+flag.Name+"="+flag.Value.String())
		default:
			words = append(words, "--"+flag.Name, cli.ShellQuote(flag.Value.String()))
		}
	})
	return words
}

// asSetCommand returns the "routes set" command with the route and the flags of cmd.
func asSetCommand(cmd *cobra.Command) string {
	words := append([]string{"agentos routes set", cli.ShellQuote(cmd.Flags().Arg(0))}, givenFlags(cmd)...)
	return strings.Join(words, " ")
}
