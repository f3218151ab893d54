package runs

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

func runsDeleteCommand(a *cli.App) *cobra.Command {
	var o client.DeletionOrder
	cmd := &cobra.Command{
		Use:   "delete [RUN]",
		Short: "Delete a run or a user's data, also at peers",
		Long: `Delete a run, or all data of a user, and ask the organisations that were sent it to do the same. A run takes its
children, its other attempts and its whole conversation with it.

Without --yes-really, the command changes nothing: it shows what would go, or how far an earlier request has come.
With only --buyer, it is about that buyer's waiting requests.`,
		Example: "  agentos runs delete --user claimant-7\n  agentos runs delete run_01J... --yes-really\n" +
			"  agentos runs delete --buyer acme --yes-really",
		Args: func(cmd *cobra.Command, args []string) error {
			namesRun := len(args) == 1 && o.UserID == ""
			namesOwner := len(args) == 0 && o.UserID+o.Buyer != ""
			if !namesRun && !namesOwner {
				return cli.UsageError("%s requires one run id, --user or --buyer", cmd.CommandPath())
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, name := range []string{"user", "buyer", "refuse"} { // an unset variable must not widen the order
				if flag := cmd.Flags().Lookup(name); flag.Changed && flag.Value.String() == "" {
					return cli.UsageError("--%s must not be empty", name)
				}
			}
			if len(args) == 1 && args[0] == "" {
				return cli.UsageError("the run id must not be empty")
			}
			o.RunID = strings.Join(args, "")

			return a.WithConn(cli.RoleTenantAdmin, func(c *cli.Conn) error {
				result, err := c.DeleteRuns(cmd.Context(), o)
				if err != nil {
					return err
				}
				return printDeletions(a, c, result)
			})
		},
	}

	flags := cmd.Flags()
	flags.StringVar(&o.UserID, "user", "", "delete the data of this user")
	flags.StringVar(&o.Buyer, "buyer", "", "the organisation, ORGANISATION/TENANT or customer whose data it is")
	flags.StringVar(&o.Refusal, "refuse", "", "refuse the buyer's requests, and send it this reason")
	flags.BoolVar(&o.Confirm, "yes-really", false, "confirm")
	return cmd
}

func printDeletions(a *cli.App, c *cli.Conn, result *client.DeletionResult) error {
	undecided := false
	err := a.PrintResponse(c, func(t *cli.Table) {
		for i := range result.Deletions {
			d := &result.Deletions[i]
			deletionRows(t, d)
			undecided = undecided || d.Status == "planned" || d.Status == "waiting"
		}
		for _, note := range result.Notes {
			t.Row("note", note)
		}
	})

	if len(result.Deletions) == 0 {
		a.Say("this buyer has no open requests")
	}
	if undecided {
		a.Say("nothing was changed; add --yes-really to confirm")
	}
	return err
}

func deletionRows(t *cli.Table, d *client.RunDeletion) {
	t.Row("request", cmp.Or(d.ID, "new"))
	for _, row := range [][2]string{{"buyer", d.Buyer}, {"user", d.UserID}, {"run", strings.Join(d.RunIDs, ", ")}} {
		if row[1] != "" {
			t.Row(row[0], row[1])
		}
	}
	t.Row("here", withReason(d.Status, d.Reason))

	if left := d.Remaining; left != nil {
		t.Row("to delete", fmt.Sprintf("runs: %d, conversations: %d, files: %d, memory values: %d, stored responses: %d",
			left.Runs, left.Conversations, left.Files, left.MemoryValues, left.Responses))
		if left.Runs > 0 {
			t.Row("runs", strings.Join(left.RunIDs, ", "))
		}
		if left.OtherUsersRuns > 0 {
			t.Row("warning", fmt.Sprintf("runs of other users that go with a shared conversation: %d", left.OtherUsersRuns))
		}
		if left.LaterRuns > 0 {
			t.Row("not covered", fmt.Sprintf("runs that are newer than the request: %d; delete them by their ids", left.LaterRuns))
		}
		if left.NamesakeRuns > 0 {
			t.Row("not covered", fmt.Sprintf("runs of other users with this id: %d; see --buyer", left.NamesakeRuns))
		}
	}

	for _, p := range d.Peers {
		t.Row("at "+cmp.Or(p.SellerTenantID, p.Organization), withReason(p.Status, p.Reason))
	}
}

func withReason(status, reason string) string {
	if reason == "" {
		return status
	}
	return status + ": " + reason
}
