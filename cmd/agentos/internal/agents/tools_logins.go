package agents

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// serverID returns the id of the server that an argument names, with or without its prefix.
func serverID(name string) string { return "tool." + strings.TrimPrefix(name, "tool.") }

func toolsLogoutCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "logout TOOL", Short: "Delete your personal login to an MCP server",
		Long: `Delete your login to an MCP server that was added with --oauth personal. The cluster deletes the tokens,
but doesn't revoke them at the authorization server. The demo creates runs with another key, so add
--as tenant_user there to delete the login that its runs use.`,
		Example: "  agentos tools logout wiki",
		Args:    cli.ExactArgs(1, "one tool id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return deleteLogin(cmd.Context(), a, serverID(args[0]), "")
		},
	}
}

func deleteLogin(ctx context.Context, a *cli.App, toolID, principalID string) error {
	return a.WithConn(cli.RoleTenantAdmin, func(c *cli.Conn) error {
		if err := c.LogoutTool(ctx, toolID, principalID); err != nil {
			return err
		}
		return a.PrintResponse(c, func(t *cli.Table) {
			t.Row("tool", toolID)
			t.Row("login", "none")
		})
	})
}

func toolsLoginsCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "logins [TOOL]", Short: "List or delete personal logins to MCP servers",
		Long: `List the MCP servers at which you can have a personal login, with the state of each login. With TOOL,
list everybody's logins to that server, or delete a login; both need the scope tools:write.`,
		Example: "  agentos tools logins\n  agentos tools logins wiki\n  agentos tools logins wiki --delete usr_ann",
		Args:    cli.MaxArgs(1, "one tool id"),
	}

	var paging cli.Paging
	var principalID string
	paging.AddFlags(cmd)
	cmd.Flags().StringVar(&principalID, "delete", "", "delete the login of this principal")

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("delete") {
			if len(args) == 0 || principalID == "" {
				return cli.UsageError("--delete must name a principal, and must be used with a tool id")
			}
			return deleteLogin(cmd.Context(), a, serverID(args[0]), principalID)
		}

		list := cli.Listing[client.PersonalLogin]{
			Role: cli.RoleTenantAdmin, Plural: "logins", From: (*client.Client).OwnToolLogins,
			Heads: []string{"tool", "principal", "state", "logged in"},
			Row:   func(t *cli.Table, v client.PersonalLogin) { t.Row(v.ToolID, v.PrincipalID, v.State, v.LoggedInAt) },
		}
		if len(args) == 1 {
			list.From = func(c *client.Client) *client.List[client.PersonalLogin] { return c.ToolLogins(serverID(args[0])) }
		}
		return list.Show(cmd.Context(), a, paging)
	}
	return cmd
}
