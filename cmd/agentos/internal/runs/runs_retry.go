package runs

import (
	"bytes"
	"cmp"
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
A run that has called a tool which isn't idempotent needs --yes-really. To continue a failed run instead, use runs resume.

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
			if !confirmed {
				if err := cmp.Or(checkNoEffects(old), checkNotRepeated(cmd.Context(), c, old, f.key)); err != nil {
					return err
				}
			}

			r, err := c.With(client.Call{IdempotencyKey: f.key}).RetryRun(cmd.Context(), old)
			if err != nil {
				return err
			}

			warnIfRetried(a, old, r)
			return f.show(cmd.Context(), a, c, r)
		},
	}
	cmd.Flags().BoolVar(&f.watch, "watch", false, "print the journal until the run ends, then its output")
	cmd.Flags().StringVar(&f.key, "idempotency-key", "", "requests with the same key create one run")
	cmd.Flags().BoolVar(&confirmed, "yes-really", false, "also retry a run that has had effects, or may have")
	patienceFlag(cmd, &f.patience)
	return cmd
}

// checkNoEffects refuses to retry a run whose effects the new run would repeat.
func checkNoEffects(r *client.Run) error {
	hint := "to retry anyway, add --yes-really"

	switch {
	case r.OutcomeUnknown():
		return cli.Fail(cli.ExitConflict, fmt.Errorf("refusing to retry run %s because it may already have had side "+
			"effects; the run's error was: %s", r.ID, cli.Escape(r.Error.Message)), hint)
	case !r.Acted:
		return nil
	case r.Resumable():
		hint = "to continue it instead: agentos runs resume " + r.ID + "; " + hint
	}
	return cli.Fail(cli.ExitConflict,
		fmt.Errorf("refusing to retry run %s because one of its tools has already acted, and a new run may repeat that", r.ID), hint)
}

// checkNotRepeated refuses to take up a run's work if a later run has done so, and has had effects or still
// may. A request with an idempotency key may be the one that has created the later run, so the node decides.
func checkNotRepeated(ctx context.Context, c *cli.Conn, r *client.Run, key string) error {
	for _, laterID := range []string{r.RetriedBy, r.ResumedBy} {
		if laterID == "" || key != "" {
			continue
		}

		later, err := c.Concurrent(new(client.Answer)).GetRun(ctx, laterID)
		harmless := err == nil && later.Final() && !later.Acted && !later.OutcomeUnknown()
		if !harmless {
			return cli.Fail(cli.ExitConflict,
				fmt.Errorf("refusing to repeat run %s because run %s has taken up its work, and may have had side effects",
					r.ID, cli.Escape(laterID)), "to repeat it anyway, add --yes-really")
		}
		if err := checkNotRepeated(ctx, c, later, key); err != nil {
			return err
		}
	}
	return nil
}

// warnIfRetried warns that a new run repeats work which an earlier retry of old has taken on.
func warnIfRetried(a *cli.App, old, created *client.Run) {
	if old.RetriedBy != "" && old.RetriedBy != created.ID {
		a.Say("warning: run %s was already retried as %s; to stop the new run: agentos runs cancel %s",
			old.ID, cli.Escape(old.RetriedBy), created.ID)
	}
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
