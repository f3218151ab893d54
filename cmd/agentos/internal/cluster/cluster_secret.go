package cluster

import (
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/peer/trust"
)

func clusterSecretCommand(a *cli.App) *cobra.Command {
	list := cli.Listing[client.JoinSecret]{
		Role: cli.RolePlatformAdmin, From: (*client.Client).JoinSecrets,
		Heads:  []string{"secret", "nodes", "created", "revoked"},
		Layout: cli.Layout{Optional: []string{"created"}, Below: []string{"nodes"}},
		Row: func(t *cli.Table, s client.JoinSecret) {
			var revoked any = "no"
			if s.RevokedAt != nil {
				revoked = *s.RevokedAt
			}
			t.Row(s.ID, s.Nodes, s.CreatedAt, revoked)
		},
	}
	get := list.Get(a, &cobra.Command{
		Use: "get SECRET_ID", Short: "Show one join secret, without its value", Example: "  agentos cluster secret get jsc_01J...",
	}, "join_secret", func(s *client.JoinSecret) string { return s.ID })
	return cli.Group(&cobra.Command{
		Use:   "secret",
		Short: "Manage join secrets, which let named nodes join and rejoin",
		Long: `Manage join secrets. A join secret lets the nodes that it names join and rejoin until it is revoked.
Start every node with it each time, so that a node that has lost its data directory rejoins automatically.`,
		Example: "  agentos cluster secret create --nodes stk_a,stk_b,stk_c --offline --out join.secret\n  agentos cluster secret list",
	}, clusterSecretCreateCommand(a), get, &cobra.Command{
		Use: "list", Short: "List the join secrets, without their values", Example: "  agentos cluster secret list", Args: cli.NoArgs,
		RunE: a.Connected(cli.RolePlatformAdmin, func(cmd *cobra.Command, c *cli.Conn, _ []string) error {
			var all []client.JoinSecret
			var raw []json.RawMessage
			for page, err := range c.JoinSecrets().Pages(cmd.Context()) {
				if err != nil {
					return err
				}
				all = append(all, page.Items...)
				raw = append(raw, page.Raw...)
			}

			if a.Output == "json" && len(all) > 0 {
				return printJoinSecrets(a, c, raw)
			}
			return a.PrintResponse(c, func(t *cli.Table) {
				t.Layout = list.Layout
				for _, s := range all {
					list.Row(t, s)
				}
			}, list.Heads...)
		}),
	}, a.ActionCommand(&cobra.Command{
		Use:   "delete SECRET_ID",
		Short: "Revoke a join secret; nodes that joined with it stay members", Example: "  agentos cluster secret delete jsc_01M88EWZRKHYCPY2TM4VX7W4N6",
	}, cli.RolePlatformAdmin, "one join secret id", "revoked", (*client.Client).RevokeJoinSecret))
}

func clusterSecretCreateCommand(a *cli.App) *cobra.Command {
	var nodes []string
	var offline bool
	var out string
	cmd := &cobra.Command{
		Use:   "create --nodes NODE,...",
		Short: "Create a join secret",
		Long: `Create a join secret for the nodes with these stack ids. With --offline it is for a cluster that doesn't exist yet,
and no node is called: start all nodes with it, then run "agentos cluster init". It is shown once: treat it like a
password.`,
		Example: "  agentos cluster secret create --nodes stk_a,stk_b,stk_c --offline --out join.secret\n  agentos cluster secret create --nodes stk_d --out d.secret",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(nodes) == 0 {
				return cli.UsageError("%s requires --nodes: list the ids (--stack-id) of the nodes that may join", cmd.CommandPath())
			}
			file, err := cli.OpenNewOut(out)
			if err != nil {
				return err
			}
			defer file.Discard()
			var s *client.JoinSecret
			if offline {
				made, err := trust.NewJoinSecret(nodes)
				if err != nil {
					return err
				}
				s = &client.JoinSecret{ID: made.ID, Secret: made.Encode(), Nodes: made.Nodes}
			} else {
				err := a.WithConn(cli.RolePlatformAdmin, func(c *cli.Conn) (err error) {
					s, err = c.CreateJoinSecret(cmd.Context(), nodes)
					return err
				})
				if err != nil {
					return err
				}
			}
			var unwritten error
			s.Secret, unwritten = file.PutSecret(s.Secret)
			result := map[string]any{"secret_id": s.ID, "secret": s.Secret, "nodes": s.Nodes}
			return errors.Join(unwritten, a.PrintResult(result, func(t *cli.Table) {
				t.Row("secret", s.Secret)
				t.Row("secret id", s.ID)
				t.Row("nodes", strings.Join(s.Nodes, ", "))
			}))
		},
	}
	cmd.Flags().StringSliceVar(&nodes, "nodes", nil, "stack ids of the nodes that may join with it")
	cmd.Flags().BoolVar(&offline, "offline", false, "create it for a cluster that does not exist yet, without calling a node")
	cmd.Flags().StringVar(&out, "out", "", "write the secret to this new file (mode 0600) instead of printing it")
	return cmd
}

func clusterTokenCreateCommand(a *cli.App) *cobra.Command {
	var ttl time.Duration
	var uses int
	var out string
	cmd := &cobra.Command{
		Use:   "create",
		Short: "Create a join token",
		Long: `Create a token that lets a node join this cluster. It contains the fingerprint of the cluster's CA, so
that the new node can authenticate the cluster. It is shown once: treat it like a password.`,
		Example: "  agentos cluster token create\n  agentos cluster token create --ttl 24h --uses 5 --out join.token",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if uses < 1 {
				return cli.UsageError("invalid --uses %d: must be at least 1", uses)
			}
			file, err := cli.OpenNewOut(out)
			if err != nil {
				return err
			}
			defer file.Discard()
			var tok *client.JoinToken
			err = a.WithConn(cli.RolePlatformAdmin, func(c *cli.Conn) (err error) {
				tok, err = c.CreateJoinToken(cmd.Context(), ttl, uses)
				return err
			})
			if err != nil {
				return err
			}
			var unwritten error
			tok.Token, unwritten = file.PutSecret(tok.Token)
			return errors.Join(unwritten, a.PrintResult(tok, func(t *cli.Table) {
				t.Row("token", tok.Token)
				t.Row("token id", tok.ID)
				t.Row("expires", tok.ExpiresAt)
				t.Row("uses", tok.Uses)
				t.Row("CA fingerprint", tok.CAFingerprint)
				for _, addr := range tok.Addresses {
					t.Row("join address", addr)
				}
			}))
		},
	}
	cmd.Flags().Var(cli.SecondsFlag(&ttl, time.Hour), "ttl", "how long it is valid, at most 720h")
	cmd.Flags().IntVar(&uses, "uses", 1, "how many nodes can join with it")
	cmd.Flags().StringVar(&out, "out", "", "write the token to this new file (mode 0600) instead of printing it")
	return cmd
}

// printJoinSecrets prints the response of the list's last page with the items of all pages.
func printJoinSecrets(a *cli.App, c *cli.Conn, items []json.RawMessage) (err error) {
	var members map[string]json.RawMessage
	if err := json.Unmarshal(c.Body(), &members); err != nil {
		return err
	}
	if members["join_secrets"], err = json.Marshal(items); err != nil {
		return err
	}

	a.SayWarnings(c)
	return a.PrintJSON(members)
}
