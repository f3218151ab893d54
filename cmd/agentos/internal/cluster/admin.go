package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
	"github.com/nexixai/agentos/internal/unixsocket"
	"github.com/nexixai/agentos/node"
)

func adminCommand(a *cli.App) *cobra.Command {
	return cli.Group(
		&cobra.Command{
			Use: "admin", Short: "Reach a node through its data directory, without a key",
			Long: `Reach a running node through the socket in its data directory, which only the owner of the directory can use. It needs neither a
key nor a certificate, and works at every node of a cluster.`,
			Example: "  agentos admin status --data-dir data\n  agentos admin recover --data-dir data --out admin.key",
		},
		adminRecoverCommand(a), adminStatusCommand(a),
	)
}

func adminRecoverCommand(a *cli.App) *cobra.Command {
	var dir, out string
	var revoke bool
	cmd := &cobra.Command{
		Use:   "recover --data-dir DIR",
		Short: "Issue a platform administrator's key after the last one was lost",
		Long: `Issue a platform administrator's key after the last one was lost or stolen. The node keeps running, and
the platform's audit log records platform.recover. Other platform administrators' keys stay valid unless you add
--revoke-others. In a deployment of "agentos up" whose stored key is no longer valid, the new key replaces it.`,
		Example: "  agentos admin recover --data-dir data --out admin.key\n  agentos admin recover --data-dir data --out admin.key --revoke-others",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			file, err := cli.OpenNewOut(out)
			if err != nil {
				return err
			}
			defer file.Discard()
			return withSocket(a, cmd, dir, func(c *cli.Conn) error {
				r, err := c.RecoverAdmin(cmd.Context(), revoke)
				if err != nil {
					return err
				}
				secret := r.Key.Secret
				unwritten := c.SaveKey(file, &r.Key)
				err = a.PrintResponse(c, func(t *cli.Table) {
					t.Row("key", r.Key.ID)
					t.Row("tenant", r.Key.TenantID)
					t.Row("principal", r.Key.PrincipalID)
					t.Row("secret", r.Key.Secret)
					t.Row("revoked", r.Revoked)
				})
				for _, k := range r.Others {
					a.Say("still valid: %s of %s in %s, created %s; to revoke it: agentos keys delete %s --tenant %s",
						k.ID, k.PrincipalID, k.TenantID, cli.Cell(k.CreatedAt), k.ID, k.TenantID)
				}
				return errors.Join(unwritten, err, replaceAdminKey(cmd.Context(), a, cmp.Or(dir, a.Getenv(node.EnvName("data-dir"), "")), secret, r.Revoked))
			})
		},
	}
	dataDirFlag(cmd, &dir)
	cmd.Flags().StringVar(&out, "out", "", "write the secret to this new file (mode 0600) instead of printing it")
	cmd.Flags().BoolVar(&revoke, "revoke-others", false, "revoke all other keys of platform administrators, in all tenants")
	return cmd
}

// replaceAdminKey gives a recovered key to the deployment that the node belongs to, or says that it has to replace those that were revoked.
func replaceAdminKey(ctx context.Context, a *cli.App, dataDir, secret string, revoked []string) error {
	file, err := fleet.TakeAdminKey(ctx, dataDir, secret)
	switch {
	case err != nil:
		return fmt.Errorf("failed to save the recovered admin key in the local deployment: %w", err)
	case file != "":
		a.Say("the deployment's commands, such as up and status, use the new key from now on: %s", a.ShortPath(file))
	case len(revoked) > 0:
		a.Say("next: replace the revoked keys with the new key wherever they are used, such as in AGENTOS_KEY_FILE")
	}
	return nil
}

func adminStatusCommand(a *cli.App) *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "status --data-dir DIR",
		Short: "Show whether a node is ready, and if not, why",
		Long: `Show whether a node is ready, and if not, why. The exit code is 0 if it is ready and 7 if not, so it can
serve as a container's health check.`,
		Example: "  agentos admin status --data-dir data",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withSocket(a, cmd, dir, func(c *cli.Conn) error {
				return showReadiness(cmd.Context(), a, c, "agentos cluster status --data-dir "+cli.ShellQuote(dir)+" shows the other members")
			})
		},
	}
	dataDirFlag(cmd, &dir)
	return cmd
}

func dataDirFlag(cmd *cobra.Command, dir *string) {
	cmd.Flags().StringVar(dir, "data-dir", "", "data directory of the running node (AGENTOS_DATA_DIR)")
}

// withSocket calls do with a connection to the node that runs on a data directory, through its socket.
func withSocket(a *cli.App, cmd *cobra.Command, dir string, do func(*cli.Conn) error) error {
	if dir == "" {
		dir = a.Getenv(node.EnvName("data-dir"), "")
	}
	if dir == "" {
		return cli.UsageError("%s requires --data-dir", cmd.CommandPath())
	}
	name := filepath.Join(dir, node.SocketName)
	probe, err := unixsocket.Dial(cmd.Context(), name)
	switch {
	case errors.Is(err, fs.ErrPermission):
		return cli.Fail(cli.ExitForbidden, fmt.Errorf("%s: permission denied", name),
			"run this command as the user that runs the node, or as root")
	case err != nil:
		return cli.Fail(cli.ExitUnreachable, fmt.Errorf("failed to connect to the node at %s: %w", name, err),
			"start the node with this data directory first: "+startCommand(cmd.Flags(), dir))
	}
	probe.Close()
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return unixsocket.Dial(ctx, name) }}
	return a.WithTransport(transport, do)
}
