package peers

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/peerstate"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
)

func routesGetCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "get ROUTE",
		Short: "Show one route, and how its targets are doing",
		Long: `Show one route. Below it, each target has its state and the results of its part of the route's newest 200 runs.
A run that was replaced counts as failed at its target. The durations are those of completed runs.

If a run wouldn't get through to a target now, its state says why, such as unreachable or price_changed, and a warning
names the command that helps. Recent failures are shown beside that: a target may be avoided by this member, unavailable
according to the peer, or failing: at least three of its last ten runs have failed.

The JSON and YAML output is the route's definition, which "routes put --file" and "apply" accept.
Programs get the figures from GET /v1/route-stats.`,
		Example: "  agentos routes get rte_globex",
		Args:    cli.ExactArgs(1, "one route id"),
		RunE: a.Connected(cli.RoleTenantAdmin, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
			route, err := c.GetRoute(cmd.Context(), args[0])
			if err != nil {
				return err
			}

			err = a.PrintResponse(c, func(t *cli.Table) { routeRows(t, route) })
			if err != nil || a.Output == "json" {
				return err
			}

			stats, err := c.RouteStats(cmd.Context(), route.ID)
			switch {
			case fault.Is(err, fault.Forbidden):
				a.Say("note: the states and results of the targets require the scope runs:read")
			case err != nil:
				a.Say("warning: failed to read the results of the targets: %s", cli.Escape(fault.Of(err).Message))
			case len(stats) > 0:
				return printTargets(a, &stats[0])
			}
			return nil
		}),
	}
}

// printTargets prints a table with one row for each target of a route.
func printTargets(a *cli.App, stats *client.RouteStats) error {
	if _, err := fmt.Fprintln(a.Out); err != nil {
		return err
	}

	t := a.NewTable("target", "state", "share", "runs", "completed", "failed", "median", "p95", "cost")
	for _, target := range stats.Targets {
		share, median, p95, cost := "-", "-", "-", "-"
		if stats.Runs > 0 {
			share = fmt.Sprintf("%.0f%%", 100*target.Share)
		}
		if target.Completed > 0 {
			median = cli.RunDuration(target.P50MS)
			p95 = cli.RunDuration(target.P95MS)
		}
		if target.CostUSD != nil {
			cost = "$" + cli.FormatDollars(*target.CostUSD)
		}

		states := strings.Join(peerstate.TargetStates(&target), ", ")
		t.Row(target.Name, states, share, target.Runs, target.Completed, target.Failed, median, p95, cost)
	}
	return t.Flush()
}
