package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
	"github.com/nexixai/agentos/internal/unixsocket"
	"github.com/nexixai/agentos/node"
)

func (a *app) adminCommand() *cobra.Command {
	return group(
		&cobra.Command{
			Use: "admin", Short: "Reach a node through its data directory, without a key",
			Long: `Reach a running node through the socket in its data directory, which only the owner of the directory can use. It needs neither a
key nor a certificate, and works at every node of a cluster.`,
			Example: "  agentos admin status --data-dir data\n  agentos admin recover --data-dir data --out admin.key",
		},
		a.adminRecoverCommand(), a.adminStatusCommand(),
	)
}

func (a *app) adminRecoverCommand() *cobra.Command {
	var dir, out string
	var revoke bool
	cmd := &cobra.Command{
		Use:   "recover --data-dir DIR",
		Short: "Issue a platform administrator's key after the last one was lost",
		Long: `Issue a platform administrator's key after the last one was lost or stolen. The node keeps running, and
the platform's audit log records platform.recover. Other platform administrators' keys stay valid unless you add
--revoke-others. In a deployment of "agentos up" whose stored key is no longer valid, the new key replaces it.`,
		Example: "  agentos admin recover --data-dir data --out admin.key\n  agentos admin recover --data-dir data --out admin.key --revoke-others",
		Args:    none,
		RunE: func(cmd *cobra.Command, _ []string) error {
			file, err := openNewOut(out)
			if err != nil {
				return err
			}
			defer file.discard()
			return a.withSocket(cmd, dir, func(c *conn) error {
				r, err := c.RecoverAdmin(cmd.Context(), revoke)
				if err != nil {
					return err
				}
				secret := r.Key.Secret
				unwritten := c.saveKey(file, &r.Key)
				err = a.print(c, func(t *table) {
					t.row("key", r.Key.ID)
					t.row("tenant", r.Key.TenantID)
					t.row("principal", r.Key.PrincipalID)
					t.row("secret", r.Key.Secret)
					t.row("revoked", r.Revoked)
				})
				for _, k := range r.Others {
					a.say("still valid: %s of %s in %s, created %s; to revoke it: agentos keys revoke %s --tenant %s", k.ID, k.PrincipalID, k.TenantID, k.CreatedAt.Format(time.DateOnly), k.ID, k.TenantID)
				}
				return errors.Join(unwritten, err, a.replaceAdminKey(cmd.Context(), cmp.Or(dir, a.getenv(node.EnvName("data-dir"), "")), secret, r.Revoked))
			})
		},
	}
	dataDirFlag(cmd, &dir)
	cmd.Flags().StringVar(&out, "out", "", "write the secret to this new file (mode 0600) instead of printing it")
	cmd.Flags().BoolVar(&revoke, "revoke-others", false, "revoke all other keys of platform administrators, in all tenants")
	return cmd
}

// replaceAdminKey gives a recovered key to the deployment that the node belongs to, or says that it has to replace those that were revoked.
func (a *app) replaceAdminKey(ctx context.Context, dataDir, secret string, revoked []string) error {
	file, err := fleet.TakeAdminKey(ctx, dataDir, secret)
	switch {
	case err != nil:
		return fmt.Errorf("the key of the deployment can't be replaced: %w", err)
	case file != "":
		a.say("the deployment's commands, such as up and status, use the new key from now on: %s", a.near(file))
	case len(revoked) > 0:
		a.say("next: put the new key wherever a revoked one was used, such as the file that AGENTOS_KEY_FILE names")
	}
	return nil
}

func (a *app) adminStatusCommand() *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "status --data-dir DIR",
		Short: "Show whether a node is ready, and if not, why",
		Long: `Show whether a node is ready, and if not, why. The exit code is 0 if it is ready and 7 if not, so it can
serve as a container's health check.`,
		Example: "  agentos admin status --data-dir data",
		Args:    none,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withSocket(cmd, dir, func(c *conn) error {
				r, err := c.Ready(cmd.Context())
				if err != nil {
					return err
				}
				err = a.show(r, func(t *table) {
					t.row("status", r.Status)
					for _, name := range slices.Sorted(maps.Keys(r.Dependencies)) {
						t.row(name, r.Dependencies[name])
					}
				})
				if err == nil && !r.Ready() {
					err = failure(exitUnreachable, fmt.Errorf("the node takes no work: %s", r.Status),
						"agentos cluster status --data-dir "+quoted(dir)+" shows the other members")
				}
				return err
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
func (a *app) withSocket(cmd *cobra.Command, dir string, do func(*conn) error) error {
	if dir == "" {
		dir = a.getenv(node.EnvName("data-dir"), "")
	}
	if dir == "" {
		return usage("%s needs --data-dir", cmd.CommandPath())
	}
	name := filepath.Join(dir, node.SocketName)
	probe, err := unixsocket.Dial(cmd.Context(), name)
	switch {
	case errors.Is(err, fs.ErrPermission):
		return failure(exitForbidden, fmt.Errorf("%s: only the user that the node runs as may use it", name), "run this as that user, or as root")
	case err != nil:
		return failure(exitUnreachable, fmt.Errorf("no node answers at %s: %w", name, err),
			"start the node on this directory first: "+startCommand(cmd.Flags(), dir))
	}
	probe.Close()
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return unixsocket.Dial(ctx, name) }}
	return a.withTransport(transport, do)
}
