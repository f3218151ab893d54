package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/peer/trust"
)

// changePatience is how long a command waits until its change to the members has taken effect.
const changePatience = 60 * time.Second

// await polls the cluster until done returns true. It gives up after changePatience, or as soon as the node can't be reached.
func await(ctx context.Context, c *cli.Conn, what string, done func(*client.Cluster) bool) error {
	ctx, cancel := context.WithTimeoutCause(ctx, changePatience, fmt.Errorf("timed out waiting for %s after %v; the "+
		"change may still complete",
		what, changePatience))
	defer cancel()

	for {
		now, err := c.Cluster(ctx)
		if err == nil && done(now) {
			return nil
		}
		if _, away := errors.AsType[*url.Error](err); away && ctx.Err() == nil {
			return err
		}
		if !retry.Wait(ctx, nil, 200*time.Millisecond) {
			return context.Cause(ctx)
		}
	}
}

// awaitState waits until the called node reports a member's new state.
func awaitState(ctx context.Context, c *cli.Conn, stackID, state string) error {
	return await(ctx, c, "node "+stackID+" to be "+state, func(now *client.Cluster) bool {
		m := find(now, stackID)
		return m != nil && m.State == state
	})
}

func find(c *client.Cluster, stackID string) *client.Member {
	i := slices.IndexFunc(c.Members, func(m client.Member) bool { return m.StackID == stackID })
	if i < 0 {
		return nil
	}
	return &c.Members[i]
}

func clusterTransferCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "transfer [NODE]",
		Short: "Transfer leadership to another voter",
		Long: `Transfer leadership to the voter NODE, or to the one with the most recent log, and wait until it is the
leader.`,
		Example: "  agentos cluster transfer\n  agentos cluster transfer stk_acme_node_02",
		Args:    cli.MaxArgs(1, "one node"),
		RunE: a.Connected(cli.RolePlatformAdmin, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
			before, err := c.Cluster(cmd.Context())
			if err != nil {
				return err
			}
			to := ""
			if len(args) == 1 {
				to = args[0]
			}
			if to != "" && before.Leader != nil && *before.Leader == to {
				return a.PrintDone("leads already", to)
			}
			if _, err := c.TransferLeader(cmd.Context(), to); err != nil {
				return err
			}
			leader := ""
			err = await(cmd.Context(), c, "a leadership transfer", func(now *client.Cluster) bool {
				if now.Leader == nil || now.Term <= before.Term {
					return false
				}
				leader = *now.Leader
				return to == "" || leader == to
			})
			if err != nil {
				return err
			}
			return a.PrintDone("leads now", leader)
		}),
	}
}

func clusterDrainCommand(a *cli.App) *cobra.Command {
	var undo bool
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Drain a node, or undrain it",
		Long: `Drain a node. It accepts no new runs, reports that it is not ready, and finishes its current runs. It
gives up its vote and its leadership when other members can take them over. --undo lets it accept runs again.`,
		Example: "  agentos cluster drain stk_acme_node_03\n  agentos cluster drain stk_acme_node_03 --undo",
		Args:    cli.ExactArgs(1, "one node"),
		RunE: a.Connected(cli.RolePlatformAdmin, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
			change, state := c.DrainMember, "draining"
			if undo {
				change, state = c.UndrainMember, "active"
			}
			if err := change(cmd.Context(), args[0]); err != nil {
				return err
			}
			if err := awaitState(cmd.Context(), c, args[0], state); err != nil {
				return err
			}
			if undo {
				return a.PrintDone("takes runs again", args[0])
			}
			if now, err := c.Cluster(cmd.Context()); err == nil && !slices.ContainsFunc(now.Members, takesRuns) {
				a.Say("warning: no node in the cluster accepts new runs now; to resume runs on this node: %s --undo %s",
					cmd.CommandPath(), args[0])
			}
			return a.PrintDone("draining", args[0])
		}),
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "let the node take runs again")
	return cmd
}

func takesRuns(m client.Member) bool { return m.State == "active" && m.Status == "alive" }

func clusterRemoveCommand(a *cli.App) *cobra.Command {
	var sure bool
	cmd := &cobra.Command{
		Use:   "remove NODE --yes-really",
		Short: "Permanently remove a node from the cluster",
		Long: `Permanently remove a node from the cluster, whether it responds or not, and wait until the removal is
committed. No listener accepts its certificate any more, other members continue its runs, and its process ends if it is
running.

A join secret that names the node lets the machine join again, with an empty data directory. The removal revokes the
node's own secret, which "cluster create" or "cluster join" has written. The command names any other such secret.`,
		Example: "  agentos cluster remove stk_acme_node_03 --yes-really",
		Args:    cli.ExactArgs(1, "one node"),
		PreRunE: func(_ *cobra.Command, args []string) error {
			if !sure {
				return cli.UsageError("removing %s can't be undone; add --yes-really to confirm", args[0])
			}
			return nil
		},
		RunE: a.Connected(cli.RolePlatformAdmin, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
			before, _ := secretsAdmitting(cmd.Context(), c, args[0]) // the called node may be the one that is removed

			if err := c.RemoveMember(cmd.Context(), args[0]); err != nil {
				return err
			}
			defer warnOfSecrets(cmd.Context(), a, c, args[0], before)

			err := await(cmd.Context(), c, "the removal of "+args[0], func(now *client.Cluster) bool {
				return now.Leader != nil && find(now, args[0]) == nil && *now.Leader != args[0]
			})
			if err != nil {
				if _, away := errors.AsType[*url.Error](err); !away {
					return err
				}
				a.Say("the node no longer responds; showing the status from another member")
			}
			return a.PrintDone("removed", args[0])
		}),
	}
	cmd.Flags().BoolVar(&sure, "yes-really", false, "confirm")
	return cmd
}

// secretsAdmitting returns the valid join secrets that name a node.
func secretsAdmitting(ctx context.Context, c *cli.Conn, stackID string) ([]client.JoinSecret, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()

	var admitting []client.JoinSecret
	for s, err := range c.BaseClient().JoinSecrets().All(ctx) {
		if err != nil {
			return nil, err
		}
		if s.RevokedAt == nil && slices.Contains(s.Nodes, stackID) {
			admitting = append(admitting, s)
		}
	}
	return admitting, nil
}

// warnOfSecrets names the join secrets that still admit a removed node. If the called node no longer
// answers, it names those from before the removal, apart from the node's own.
func warnOfSecrets(ctx context.Context, a *cli.App, c *cli.Conn, stackID string, before []client.JoinSecret) {
	secrets, err := secretsAdmitting(ctx, c, stackID)
	if err != nil {
		secrets = slices.DeleteFunc(before, func(s client.JoinSecret) bool { return trust.IsNodeSecret(s.ID) })
	}

	for _, s := range secrets {
		a.Say("warning: the join secret %s still admits %s; to revoke it: agentos cluster secret delete %[1]s",
			cli.Escape(s.ID), cli.Escape(stackID))
		if len(s.Nodes) > 1 {
			a.Say("the other nodes that it names then need a new secret to rejoin after losing a disk")
		}
	}
}
