package cluster

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

func postgresCommand(a *cli.App) *cobra.Command {
	return cli.Group(
		&cobra.Command{
			Use: "postgres", Short: "Retry or release runs that the PostgreSQL copy lacks",
			Long: `Retention keeps the runs that the database lacks. "agentos cluster status" shows
the state of the copy.`,
			Example: "  agentos cluster postgres retry",
		},
		&cobra.Command{
			Use: "retry", Short: "Copy the runs that the database refused again", Args: cli.NoArgs,
			Example: "  agentos cluster postgres retry",
			RunE: a.Connected(cli.RolePlatformAdmin, func(cmd *cobra.Command, c *cli.Conn, _ []string) error {
				runs, err := c.RetryPostgresCopy(cmd.Context())
				if err != nil {
					return err
				}
				return a.PrintResponse(c, func(t *cli.Table) { t.Row("refused runs queued", runs) })
			}),
		},
		postgresReleaseCommand(a),
	)
}

func postgresReleaseCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "release --yes-really", Short: "Let retention delete runs that the database lacks", Args: cli.NoArgs,
		Long: `Let retention delete the runs that the database refused. Once they expire, no complete copy of them remains.
With --missing, only end the warning that the database has lost runs that retention deleted earlier.`,
		Example: "  agentos cluster postgres release --yes-really",
	}
	runID := cmd.Flags().String("run", "", "release only the refused run with this id")
	uncopied := cmd.Flags().Bool("uncopied", false, "also release all runs that have ended and are not yet copied, as in an outage")
	missing := cmd.Flags().Bool("missing", false, "release no run, and end the warning that the database lacks deleted runs")
	sure := cmd.Flags().Bool("yes-really", false, "confirm")

	cmd.PreRunE = func(*cobra.Command, []string) error {
		switch {
		case cmd.Flags().Changed("run") && *runID == "":
			return cli.UsageError("--run must not be empty")
		case *uncopied && *runID != "":
			return cli.UsageError("--run must not be used with --uncopied")
		case *missing && *uncopied, *missing && *runID != "":
			return cli.UsageError("--missing must not be used with --run or --uncopied")
		case *missing && !*sure:
			return cli.UsageError("nothing will remind you to restore the missing runs; add --yes-really to confirm")
		case !*sure:
			return cli.UsageError("released runs are lost once they expire; add --yes-really to confirm")
		}
		return nil
	}
	cmd.RunE = a.Connected(cli.RolePlatformAdmin, func(cmd *cobra.Command, c *cli.Conn, _ []string) error {
		release := client.PostgresRelease{Runs: "refused", RunID: *runID}
		if *uncopied {
			release.Runs = "uncopied"
		}
		if *missing {
			release.Runs = "missing"
		}

		runs, err := c.ReleasePostgresCopy(cmd.Context(), release)
		if err != nil {
			return err
		}
		if runs == 0 && *runID != "" {
			a.Say("warning: %s is not a refused run; agentos cluster status lists the refused runs", cli.Escape(*runID))
		}
		return a.PrintResponse(c, func(t *cli.Table) {
			t.Row("refused runs released", runs)
			if *missing {
				t.Row("warning of missing runs", "dismissed")
			}
			if *uncopied {
				t.Row("uncopied runs released", "all that have ended")
			}
		})
	})
	return cmd
}

// postgresRows adds the state of the copy, which may be nil, to the cluster's status.
func postgresRows(t *cli.Table, p *client.PostgresCopy) {
	if p == nil {
		return
	}

	t.Row("postgres copy", fmt.Sprintf("backlog %d, lag %v", p.Backlog, time.Duration(p.LagMS)*time.Millisecond))
	if p.Backfill == "off" {
		t.Row("postgres backfill", "off, so the copy may lack runs")
	} else {
		t.Row("postgres backfill", fmt.Sprintf("%s (runs: %d)", p.Backfill, p.BackfilledRuns))
	}
	t.Row("postgres content", p.Content)

	if e := p.LastError; e != nil {
		when := e.Time.Format(time.RFC3339)
		if e.Resolved {
			when += ", resolved"
		}
		t.Row("postgres last error", fmt.Sprintf("%s (%s)", e.Message, when))
	}
	if p.RunsMissing {
		t.Row("postgres history", "lacks runs that retention has deleted")
	}
	if p.HeldRuns > 0 {
		t.Row("expired runs held", p.HeldRuns)
	}
	if p.RefusedRuns > 0 {
		t.Row("refused runs", p.RefusedRuns)
	}
	for _, r := range p.Refused {
		t.Row("refused run", fmt.Sprintf("%s of %s: %s", r.RunID, r.TenantID, r.Reason))
	}
}
