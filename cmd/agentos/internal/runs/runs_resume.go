package runs

import (
	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

func runsResumeCommand(a *cli.App) *cobra.Command {
	var f runFlags
	var confirmed bool
	cmd := &cobra.Command{
		Use: "resume RUN", Short: "Continue a failed or canceled run after its last completed step",
		Long: `Create a run that continues a failed or canceled one, with the agent's current definition. Completed tool calls
and model calls are neither repeated nor charged again. A run can be resumed once; if the new run fails, resume that.

The new run has the same limits, which count only its own work. Flags replace them.`,
		Example: "  agentos runs resume run_01J... --max-steps 60 --watch",
		Args:    cli.ExactArgs(1, "one run id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.checkOptions(cmd); err != nil {
				return err
			}
			req, err := runRequest(a, f)
			if err != nil {
				return err
			}
			c, err := a.Dial(cli.RoleUser, f.patience)
			if err != nil {
				return err
			}
			defer c.Close()

			call := client.Call{IdempotencyKey: f.key, ConfirmRepeat: confirmed}
			r, err := c.With(call).ResumeRun(cmd.Context(), args[0], req.Options)
			if client.RepeatsEffect(err) {
				return cli.WithHint(err, "to resume anyway, add --yes-really")
			}
			if err != nil {
				return err
			}
			return f.show(cmd.Context(), a, c, r)
		},
	}
	f.addOptions(cmd)
	cmd.Flags().BoolVar(&confirmed, "yes-really", false, "also resume a run whose retry has had effects, or may have")
	return cmd
}
