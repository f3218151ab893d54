package runs

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

func runsRetryCommand(a *cli.App) *cobra.Command {
	var f runFlags
	var confirmed bool
	cmd := &cobra.Command{
		Use: "retry RUN", Short: "Create a new run with the request of one that has ended",
		Long: `Create a new run with the input, context, conversation, limits, tool restrictions, data class and region of
one that has ended. It starts from the beginning with the agent's current definition, so it calls tools again.
It needs --yes-really if the run, or another attempt at its work, has called a tool which isn't idempotent.
To continue a failed run instead, use runs resume.

Candidates, replays, child runs and runs that a peer has sent can't be retried: their restrictions are not all in their request.`,
		Example: "  agentos runs retry run_01J... --watch",
		Args:    cli.ExactArgs(1, "one run id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Dial(cli.RoleUser, f.patience)
			if err != nil {
				return err
			}
			defer c.Close()
			old, err := getExactRun(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			if why := old.RetryObstacle(); why != "" {
				return cli.Fail(cli.ExitConflict, fmt.Errorf("run %s can't be retried: %s", old.ID, why), retryHint(old))
			}

			r, err := c.With(client.Call{IdempotencyKey: f.key, ConfirmRepeat: confirmed}).RetryRun(cmd.Context(), old)
			if client.RepeatsEffect(err) {
				return cli.WithHint(err, confirmationHint(cmd.Context(), c, old))
			}
			if err != nil {
				return err
			}
			return f.show(cmd.Context(), a, c, r)
		},
	}
	cmd.Flags().BoolVar(&f.watch, "watch", false, "print the journal until the run ends, then its output")
	cmd.Flags().StringVar(&f.key, "idempotency-key", "", "requests with the same key create one run")
	cmd.Flags().BoolVar(&confirmed, "yes-really", false, "also retry a run that has had effects, or may have")
	patienceFlag(cmd, &f.patience)
	return cmd
}

// confirmationHint returns what to do about a refusal to repeat the effects of r.
func confirmationHint(ctx context.Context, c *cli.Conn, r *client.Run) string {
	const hint = "to retry anyway, add --yes-really"

	switch {
	case r.OutcomeUnknown():
		return hint + "; the run's error was: " + cli.Escape(r.Error.Message)
	case r.Acted && r.Resumable() && showsSteps(ctx, c, r.ID):
		return "to continue it instead: agentos runs resume " + r.ID + "; " + hint
	}
	return hint
}

// showsSteps reports whether the journal of a run that has ended has the steps that resuming needs.
func showsSteps(ctx context.Context, c *cli.Conn, runID string) bool {
	for f, err := range c.Follow(ctx, runID, 0) {
		if err == nil && f.Event != nil && f.Event.Final() {
			return !stepsWithheld(f.Event.Payload)
		}
	}
	return false
}

// getExactRun gets a run without rounding the numbers in its metadata, which may be ids.
func getExactRun(ctx context.Context, c *cli.Conn, runID string) (*client.Run, error) {
	if _, err := c.GetRun(ctx, runID); err != nil {
		return nil, err
	}
	var body struct{ Run client.Run }
	d := json.NewDecoder(bytes.NewReader(c.Body()))
	d.UseNumber()
	return &body.Run, d.Decode(&body)
}

// retryHint returns what to do instead of retrying a run, or "".
func retryHint(r *client.Run) string {
	switch {
	case !r.Final():
		return "agentos runs watch " + r.ID
	case r.ParentRunID != "":
		return "see its parent: agentos runs get " + r.ParentRunID
	case r.ReplacedBy != "":
		return "agentos runs get " + r.ReplacedBy
	}
	return ""
}
