package models

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
)

func usageCommand(a *cli.App) *cobra.Command {
	var q client.UsageQuery
	var from, to string
	cmd := &cobra.Command{
		Use:   "usage",
		Short: "Show what the tenant has spent on models, and its budgets",
		Long: `Show what the tenant has spent on models, and its budgets. Runs bought from another organisation appear
as the model peer/ORG. Unpriced runs count in that organisation's own usage. "--group-by organization" shows whose runs
they were and who executed them: what partners have used here, and what was bought from them. "--output csv" prints the
rows for a spreadsheet. Usage is recorded by UTC day, so a report always covers whole days, or whole months.`,
		Example: `  agentos usage
  agentos usage --budgets --per user
  agentos usage --group-by model,principal --window month --output json
  agentos usage --group-by organization --from 2026-12-01 --to 2026-12-31 --output csv`,
		Args: cli.NoArgs,
		PreRunE: func(*cobra.Command, []string) error {
			if i := slices.Index(q.GroupBy, "organisation"); i >= 0 {
				q.GroupBy[i] = "organization"
			}
			return errors.Join(cli.ParseTimeFlag("--from", from, &q.From), cli.ParseTimeFlag("--to", to, &q.To))
		},
		RunE: a.Connected(cli.RoleTenantAdmin, func(cmd *cobra.Command, c *cli.Conn, _ []string) error {
			u, err := c.Usage(cmd.Context(), q)
			if err != nil {
				return err
			}

			switch a.Output {
			case "json":
				return a.PrintJSON(c.Body())
			case "csv":
				rows, err := c.UsageCSV(cmd.Context(), q)
				if err != nil {
					return err
				}
				a.Say("%s", usagePeriod(u))
				_, err = a.Out.Write(rows)
				return err
			}

			if err := printUsage(a, u); err != nil {
				return err
			}
			_, err = fmt.Fprintf(a.Out, "\n%s\n", usagePeriod(u))
			return err
		}),
	}
	cmd.Flags().StringSliceVar(&q.GroupBy, "group-by", []string{"model"}, "window, principal, agent, model, operation, organization or executor; several with commas")
	cmd.Flags().StringVar(&q.Window, "window", "", "day or month; day when left out")
	cmd.Flags().StringVar(&from, "from", "", "only from this day on, such as 2026-12-01 (UTC); this month when left out")
	cmd.Flags().StringVar(&to, "to", "", "only up to and including this day")
	cli.AliasFlag(cmd.Flags(), "from", "since")
	cli.AliasFlag(cmd.Flags(), "to", "until")
	addCounterFlags(a, cmd)
	return cmd
}

// usagePeriod names the days of a report, which can be more than the flags have asked for.
func usagePeriod(u *client.Usage) string {
	if u.FirstDay == u.LastDay {
		return "This usage covers the whole day " + u.FirstDay + " (UTC)."
	}
	return "This usage covers the whole days from " + u.FirstDay + " to " + u.LastDay + " (UTC)."
}

func printUsage(a *cli.App, u *client.Usage) error {
	foldProbes(u)
	t := a.NewTable(strings.Join(u.GroupBy, "/"), "requests", "input", "output", "tokens", "usd", "estimated")
	t.Layout.Optional = []string{"estimated", "output", "input", "requests"}
	for _, r := range u.Rows {
		var group []string
		for _, name := range u.GroupBy {
			group = append(group, r.Group[name])
		}
		estimated := cli.YesNo(r.Estimated, "")
		if t.OnTerminal() && !r.Estimated {
			estimated = "" // the usual case needs no column
		}
		t.Row(strings.Join(group, "/"), r.Requests, r.InputTokens, r.OutputTokens, r.TotalTokens, fmt.Sprintf("%.6f", r.CostUSD), estimated)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if err := printSales(a, u.Sales); err != nil || t.OnTerminal() && len(u.Budgets) == 0 {
		return err
	}
	fmt.Fprintln(a.Out)
	t = a.NewTable("budget", "limit", "spent", "reserved", "resets")
	for _, b := range u.Budgets {
		name := b.Unit + " per " + b.Window
		if b.SellerTenantID != "" {
			name += " at " + b.SellerTenantID
		}
		t.Row(name, cli.FormatNumber(b.Limit), cli.FormatNumber(b.Spent), cli.FormatNumber(b.Reserved), b.ResetsAt)
	}
	return t.Flush()
}

// printSales prints what partners were charged for priced runs, if there were any.
func printSales(a *cli.App, sales []client.Sale) error {
	if len(sales) == 0 {
		return nil
	}
	fmt.Fprintln(a.Out)
	t := a.NewTable("buyer", "agent", "runs", "charged usd")
	for _, s := range sales {
		buyer := strings.TrimSpace(s.Window + " " + s.Organization + "/" + s.PartnerTenantID)
		t.Row(buyer, s.AgentID, s.Runs, fmt.Sprintf("%.6f", s.ChargedUSD))
	}
	return t.Flush()
}

// foldProbes puts the usage of the agents with which a deployment was checked into one row: each check has an agent of its own.
func foldProbes(u *client.Usage) {
	rows := u.Rows[:0]
	for _, r := range u.Rows {
		at := -1
		if strings.HasPrefix(r.Group["agent"], fleet.ProbeAgent) {
			r.Group["agent"] = "agentos validate"
			for i := range rows {
				if maps.Equal(rows[i].Group, r.Group) {
					at = i
				}
			}
		}
		if at < 0 {
			rows = append(rows, r)
			continue
		}
		sum := &rows[at]
		sum.Requests, sum.InputTokens, sum.OutputTokens = sum.Requests+r.Requests, sum.InputTokens+r.InputTokens, sum.OutputTokens+r.OutputTokens
		sum.TotalTokens, sum.CostUSD, sum.Estimated = sum.TotalTokens+r.TotalTokens, sum.CostUSD+r.CostUSD, sum.Estimated || r.Estimated
	}
	u.Rows = rows
}
