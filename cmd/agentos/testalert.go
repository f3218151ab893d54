package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/internal/alertmanager"
)

func (a *app) testAlertCommand() *cobra.Command {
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
		Args:    none,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
			defer cancel()
			sent, err := c.Test(ctx, "AgentOSTest", "This is a test by agentos test-alert. There is nothing to do.")
			if failed, ok := errors.AsType[*alertmanager.UndeliveredError](err); ok {
				return failure(exitFailed, err, failed.Hint)
			}
			if err != nil {
				return failure(exitUnreachable, fmt.Errorf("no answer from Alertmanager: %w", err), "name its address with --alertmanager")
			}
			if a.output == "json" {
				return a.json(sent)
			}
			_, err = fmt.Fprintf(a.out, "sent to %s by %s\n", strings.Join(sent.Receivers, ", "), strings.Join(sent.Integrations, ", "))
			return err
		},
	}
	cmd.Flags().StringVar(&c.URL, "alertmanager", "http://127.0.0.1:9093", "URL of Alertmanager")
	cmd.Flags().DurationVar(&timeout, "timeout", 2*time.Minute, "how long to wait; Alertmanager itself waits for group_wait first")
	return cmd
}
