package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/cmd/agentos/internal/alertmanager"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
)

func validateCommand(a *cli.App) *cobra.Command {
	var d deployment
	var verbose bool
	cmd := &cobra.Command{
		Use:   "validate",
		Short: "Check the deployment end to end",
		Long: `Check that the deployment works: health, a run with a tool call and a governed model call, its events
streamed to the end, metrics that increase, the default tenant, and that one tenant can't see another's run. Your data
is not changed; the runs it creates have the label agentos.validate. If tnt_demo is too busy for them, the checks that
need them are skipped after 15 s, and don't fail.`,
		Example: "  agentos validate\n  agentos validate --verbose\n  agentos validate --output json",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, r, err := act(a, d, nil, func(f *fleet.Fleet) (*fleet.Report, error) { return f.Validate(cmd.Context()) })
			if r != nil {
				saySkipped(a, r)
				err = cmp.Or(err, printChecks(a, r, verbose))
			}
			return summed(a, err)
		},
	}
	d.flags(cmd)
	cmd.Flags().BoolVarP(&verbose, "verbose", "v", false, "show every check, not only those that have not passed")
	return cmd
}

// summed shortens the error of a failed validation to one line: the failed checks have already been reported and are in the
// table, and the last lines of the log are in the report.
func summed(a *cli.App, err error) error {
	failed, ok := errors.AsType[*fleet.FailedError](err)
	if !ok {
		return err
	}
	return cli.Fail(cli.ExitFailed, fmt.Errorf("%s: %s", failed.Phase, failed.Check),
		"next, try: "+failed.Next+"; the log is in "+a.ShortPath(failed.LogFile))
}

// saySkipped says which checks were skipped, and what to do about it. A skipped check is no failure, because nothing is known to
// be broken.
func saySkipped(a *cli.App, r *fleet.Report) {
	skipped, why := 0, ""
	for _, c := range r.Smoke {
		if c.Skipped {
			skipped++
			why = cmp.Or(why, c.Detail)
		}
	}
	if skipped > 0 {
		a.Say("warning: %d of %d checks were skipped: %s", skipped, len(r.Checks)+len(r.Smoke), why)
		a.Say("hint: wait, or cancel runs, then run agentos validate again: %s", strings.Join(r.Remedies, "; "))
	}
}

// printChecks prints how many checks have passed, and those that have not; verbose prints all.
func printChecks(a *cli.App, r *fleet.Report, verbose bool) error {
	if a.Output == "json" {
		return a.PrintJSON(r)
	}
	t := a.NewTable("check", "result", "ms", "detail")
	t.Layout = cli.Layout{Optional: []string{"ms"}, Below: []string{"detail"}}
	shown := slices.DeleteFunc(slices.Concat(r.Checks, r.Smoke), func(c fleet.Check) bool { return c.OK && !verbose })
	for _, c := range shown {
		t.Row(c.Name, c.Result(), c.DurationMS, c.Detail)
	}
	if len(shown) > 0 {
		if err := t.Flush(); err != nil {
			return err
		}
	}
	_, err := fmt.Fprintln(a.Out, passed(r))
	return err
}

// passed says how many checks have passed.
func passed(r *fleet.Report) string {
	all := slices.Concat(r.Checks, r.Smoke)
	ok, skipped := 0, 0
	for _, c := range all {
		if c.OK {
			ok++
		} else if c.Skipped {
			skipped++
		}
	}
	text := fmt.Sprintf("%d of %d passed", ok, len(all))
	if skipped > 0 {
		text += fmt.Sprintf(", %d skipped", skipped)
	}
	return text
}

func testAlertCommand(a *cli.App) *cobra.Command {
	c := alertmanager.Client{HTTP: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}}
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "test-alert",
		Short: "Send a test alert, and check that Alertmanager sends a notification",
		Long: `Send the alert AgentOSTest to Alertmanager, and wait until it has sent a notification. Then resolve the
alert, so that a "resolved" notification follows.

Alertmanager reports the cause of a failed email only in its log. This command reads its failure counter, and connects
to the configured mail server to find the cause.`,
		Example: "  agentos test-alert\n  agentos test-alert --alertmanager http://127.0.0.1:9093 --timeout 5m",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
			defer cancel()
			sent, err := c.Test(ctx, "AgentOSTest", "This is a test alert from agentos test-alert. No action is needed.")
			if failed, ok := errors.AsType[*alertmanager.UndeliveredError](err); ok {
				return cli.Fail(cli.ExitFailed, err, failed.Hint)
			}
			if err != nil {
				return cli.Fail(cli.ExitUnreachable, fmt.Errorf("no response from Alertmanager: %w", err),
					"set its address with --alertmanager")
			}
			if a.Output == "json" {
				return a.PrintJSON(sent)
			}
			_, err = fmt.Fprintf(a.Out, "sent to %s by %s\n", strings.Join(sent.Receivers, ", "), strings.Join(sent.Integrations, ", "))
			return err
		},
	}
	cmd.Flags().StringVar(&c.URL, "alertmanager", "http://127.0.0.1:9093", "URL of Alertmanager")
	cmd.Flags().DurationVar(&timeout, "timeout", 2*time.Minute, "how long to wait; Alertmanager itself waits for group_wait first")
	return cmd
}
