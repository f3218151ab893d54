package tenants

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/peer/trust"
)

func keysCommand(a *cli.App) *cobra.Command {
	var principalID string
	list := keysListing(a, &principalID)
	listCmd := list.Command(a, &cobra.Command{
		Use: "list", Short: "List the keys of a tenant",
		Long: `List the keys of a tenant. The issuer of a key from an earlier release is unknown; "agentos audit list
--action key." shows who issued or rotated it, unless retention has deleted those records.`,
		Example: "  agentos keys list --tenant tnt_demo\n  agentos keys list --principal usr_ann",
	})
	listCmd.Flags().StringVar(&principalID, "principal", "", "only keys that this principal owns, has issued or has rotated")

	group := cli.Group(
		&cobra.Command{
			Use: "keys", Short: "Issue, list, rotate and revoke API keys",
			Long:    `Issue, list, rotate and revoke the API keys of a tenant (--tenant). A key's secret is shown once, when it is issued.`,
			Example: "  agentos keys create --principal svc_ci --out ci.key\n  agentos keys list --tenant tnt_demo",
		},
		keysIssueCommand(a),
		listCmd,
		list.Get(a, &cobra.Command{
			Use: "get KEY", Short: "Show one key, without its secret", Example: "  agentos keys get key_01J...",
		}, "key", func(k *client.Key) string { return k.ID }),
		keysRotateCommand(a),
		keysDeleteCommand(a),
	)
	for _, cmd := range group.Commands() {
		if cmd.Flags().Lookup("out") != nil { // newSecret finds the tenant, once the file is open
			continue
		}

		run := cmd.RunE
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			useOwnTenant(cmd.Context(), a)
			if cmd.Name() == "list" {
				if err := checkTenant(cmd.Context(), a); err != nil && !fault.Is(err, fault.Forbidden) {
					return err
				}
			}
			return run(cmd, args)
		}
	}
	return group
}

func keysListing(a *cli.App, principalID *string) cli.Listing[client.Key] {
	return cli.Listing[client.Key]{
		Role: cli.RolePlatformAdmin, Plural: "keys",
		From:   func(c *client.Client) *client.List[client.Key] { return c.KeysOf(keysTenant(a), *principalID) },
		Heads:  []string{"key", "principal", "roles", "scopes", "created", "expires", "issued by", "rotated by"},
		Layout: cli.Layout{Optional: []string{"scopes", "created", "expires"}},
		Row: func(t *cli.Table, k client.Key) {
			t.Row(k.ID, k.PrincipalID, k.Roles, len(k.Scopes), k.CreatedAt, k.ExpiresAt, cmp.Or(k.IssuedBy, "unknown"), k.RotatedBy)
		},
	}
}

func keysDeleteCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "delete KEY", Short: "Revoke a key at once",
		Long: `Revoke a key at once. If its principal has no other key, the command names the schedules, triggers and
runs that will stop, and the keys that the principal has issued, which stay valid.`,
		Example: "  agentos keys delete key_01J...",
		Args:    cli.ExactArgs(1, "one key id"),
		RunE: a.Connected(cli.RolePlatformAdmin, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
			if _, err := c.RevokeKeyWithWarnings(cmd.Context(), keysTenant(a), args[0]); err != nil {
				return err
			}
			return a.PrintDone("revoked", args[0])
		}),
	}
}

// useOwnTenant sets --tenant to the tenant of the context or the key if the default tenant can't be
// used: the cluster lacks it, as in production, or the key belongs to another tenant. It leaves errors
// to the command's own call.
func useOwnTenant(ctx context.Context, a *cli.App) {
	if a.Tenant != "" {
		return
	}

	_ = a.WithConn(cli.RolePlatformAdmin, func(c *cli.Conn) error {
		if _, err := c.GetTenant(ctx, node.DefaultTenantID); !fault.Is(err, fault.NotFound) {
			return nil
		}

		own, _ := a.DefaultTenant(ctx)
		if own != "" && own != node.DefaultTenantID {
			a.Tenant = own
			return nil
		}

		// Whoever omits --tenant doesn't mean the home of the platform's administrators.
		who, err := c.WhoAmI(ctx)
		if err == nil && who.Auth.TenantID != node.PlatformTenantID {
			a.Tenant = who.Auth.TenantID
		}
		return nil
	})
}

// checkTenant reads the tenant, because a node returns an empty list of keys for an unknown one.
func checkTenant(ctx context.Context, a *cli.App) error {
	return a.WithConn(cli.RolePlatformAdmin, func(c *cli.Conn) error {
		_, err := c.GetTenant(ctx, keysTenant(a))
		return err
	})
}

// keysTenant returns the tenant whose keys the command is about.
func keysTenant(a *cli.App) string {
	return cmp.Or(a.Tenant, node.DefaultTenantID)
}

func keysIssueCommand(a *cli.App) *cobra.Command {
	var k client.KeyCreate
	var out string
	var expires time.Duration
	cmd := &cobra.Command{
		Use:   "create --principal PRINCIPAL",
		Short: "Issue a key",
		Example: `  agentos keys create --principal svc_ci --role tenant_service --expires 30d --out ci.key
  agentos keys create --principal usr_ann --type user --role tenant_member --agent agt_helper --tenant tnt_mine`,
		Args:    cli.NoArgs,
		PreRunE: cli.RequireFlags("principal"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cli.RequireAgentIDs("--agent", k.AgentIDs...); err != nil {
				return err
			}
			if expires != 0 {
				k.ExpiresAt = new(trust.Expiry(time.Now(), expires))
			}
			file, err := cli.OpenNewOut(out)
			if err != nil {
				return err
			}
			return newSecret(cmd.Context(), a, file, func(c *cli.Conn) (*client.Key, error) { return c.IssueKey(cmd.Context(), keysTenant(a), k) })
		},
	}
	cmd.Flags().StringVar(&k.PrincipalID, "principal", "", "principal that owns the key, such as svc_ci or usr_ann")
	cmd.Flags().StringVar(&k.PrincipalType, "type", "", "user or service; service when left out")
	cmd.Flags().StringArrayVar(&k.Roles, "role", nil, "tenant_customer, tenant_member, tenant_user, tenant_service, tenant_worker, tenant_admin, platform_viewer or platform_admin; may be repeated")
	cmd.Flags().StringArrayVar(&k.AgentIDs, "agent", nil, "agent that a tenant_member may run; may be repeated")
	cmd.Flags().StringArrayVar(&k.Scopes, "scope", nil, "narrow the role to these scopes; may be repeated")
	cmd.Flags().DurationVar(&expires, "expires", 0, "how long it is valid; unlimited when left out")
	cmd.Flags().StringVar(&out, "out", "", "write the secret to this new file (mode 0600) instead of printing it")
	return cmd
}

// newSecret makes a call that returns a key, and outputs the key's secret once: to the file that --out names, or to standard
// output.
func newSecret(ctx context.Context, a *cli.App, file *cli.OutFile, make func(*cli.Conn) (*client.Key, error)) error {
	defer file.Discard()
	useOwnTenant(ctx, a)

	return a.WithConn(cli.RolePlatformAdmin, func(c *cli.Conn) error {
		k, err := make(c)
		if err != nil {
			return err
		}
		if k.Secret == "" { // a replayed response doesn't contain it
			return fmt.Errorf("failed to receive the secret of the new API key %s; rotate the key to get a new secret", k.ID)
		}
		unwritten := c.SaveKey(file, k)
		return errors.Join(unwritten, a.PrintResponse(c, func(t *cli.Table) {
			t.Row("key", k.ID)
			t.Row("tenant", k.TenantID)
			t.Row("principal", k.PrincipalID)
			t.Row("issued by", cmp.Or(k.IssuedBy, "unknown"))
			t.Row("scopes", k.Scopes)
			t.Row("expires", k.ExpiresAt)
			t.Row("secret", k.Secret)
		}))
	})
}

func keysRotateCommand(a *cli.App) *cobra.Command {
	var out string
	var overlap time.Duration
	cmd := &cobra.Command{
		Use:     "rotate KEY",
		Short:   "Replace the secret of a key; the old one stays valid for the overlap",
		Example: "  agentos keys rotate key_01J... --overlap 1h --out new.key",
		Args:    cli.ExactArgs(1, "one key id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			file, err := cli.OpenOut(out)
			if err != nil {
				return err
			}
			return newSecret(cmd.Context(), a, file, func(c *cli.Conn) (*client.Key, error) {
				return c.RotateKey(cmd.Context(), keysTenant(a), args[0], overlap)
			})
		},
	}
	cmd.Flags().DurationVar(&overlap, "overlap", 0, "how long the old secret stays valid")
	cmd.Flags().StringVar(&out, "out", "", "write the secret to this file (mode 0600) instead of printing it")
	return cmd
}
