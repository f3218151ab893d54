package tenants

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

func issuersCommand(a *cli.App) *cobra.Command {
	issuers := cli.Resource[client.Issuer]{
		Noun: "issuer", Argument: "one issuer id",
		ReadRole: cli.RolePlatformAdmin, WriteRole: cli.RolePlatformAdmin, Rows: issuerRows,
	}
	list := cli.Listing[client.Issuer]{
		Role: cli.RolePlatformAdmin, Plural: "issuers", From: (*client.Client).Issuers,
		Heads:  []string{"issuer", "rules", "url"},
		Layout: cli.Layout{Optional: []string{"rules"}},
		Row:    func(t *cli.Table, i client.Issuer) { t.Row(i.ID, len(i.Rules), i.URL) },
	}
	return cli.Group(
		&cobra.Command{
			Use: "issuers", Short: "Manage identity providers (OpenID Connect)",
			Long: `Authenticate people and programs with tokens from your own identity provider (OpenID Connect), such as
Keycloak, Entra ID or a Kubernetes cluster. An issuer's rules map tokens to a tenant and roles. A token that matches no
rule gets no access.`,
			Example: "  agentos issuers put keycloak --file keycloak.yaml\n  agentos issuers explain --token-file token.txt",
		},
		list.Command(a, &cobra.Command{Use: "list", Short: "List the issuers", Example: "  agentos issuers list"}),
		issuers.Get(a, &cobra.Command{Use: "get ISSUER", Short: "Show one issuer with its rules", Example: "  agentos issuers get keycloak"}, (*client.Client).GetIssuer),
		issuers.Put(a, &cobra.Command{
			Use: "put ISSUER --file FILE", Short: "Create an issuer, or replace it",
			Example: "  agentos issuers put keycloak --file keycloak.yaml\n  agentos issuers get keycloak --output json | agentos issuers put keycloak --file -",
		}, func(i *client.Issuer) { i.ID = "" }, (*client.Client).PutIssuer),
		issuers.Delete(a, &cobra.Command{
			Use: "delete ISSUER", Short: "Delete an issuer; its tokens are no longer accepted", Example: "  agentos issuers delete keycloak",
		}, (*client.Client).DeleteIssuer),
		issuersExplainCommand(a),
	)
}

func issuerRows(t *cli.Table, i *client.Issuer) {
	t.Row("issuer", i.ID)
	t.Row("url", i.URL)
	t.Row("audiences", strings.Join(i.Audiences, ", "))
	if i.KeysURL != "" {
		t.Row("keys", i.KeysURL)
	}
	if i.MCP != nil {
		t.Row("mcp", i.MCP.URL)
	}
	for _, r := range i.Rules {
		tenant := r.TenantID
		if r.TenantClaim != "" {
			tenant = "the tenant in " + r.TenantClaim
		}
		t.Row("rule "+r.Name, fmt.Sprintf("%s in %s", strings.Join(r.Roles, ", "), tenant))
	}
}

func issuersExplainCommand(a *cli.App) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "explain --token-file FILE",
		Short: "Show a token's permissions and the rule that grants them",
		Long: `Show a token's permissions and the rule that grants them, or why the token is rejected. The node
validates the token as it would for a request, and does nothing else with it.`,
		Example: "  agentos issuers explain --token-file token.txt\n  kubectl create token ci --audience agentos | agentos issuers explain --token-file -",
		Args:    cli.NoArgs,
		PreRunE: cli.RequireFlags("token-file"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			token, err := a.ReadRequestFile(file)
			if err != nil {
				return err
			}
			return cli.Fetch(a, cli.RolePlatformAdmin, explanationRows, func(c *cli.Conn) (*client.TokenExplanation, error) {
				return c.ExplainToken(cmd.Context(), strings.TrimSpace(string(token)))
			})
		},
	}
	cmd.Flags().StringVar(&file, "token-file", "", "file that holds the token; - reads standard input")
	return cmd
}

func explanationRows(t *cli.Table, e *client.TokenExplanation) {
	t.Row("accepted", map[bool]string{true: "yes", false: "no"}[e.Accepted])
	if e.Reason != "" {
		t.Row("reason", e.Reason)
	}
	if e.IssuerID != "" {
		t.Row("issuer", e.IssuerID)
		t.Row("claims", strings.Join(e.Claims, ", "))
	}
	for _, r := range e.Rules {
		outcome := r.Reason
		if r.Fits {
			outcome = "fits"
		}
		t.Row("rule "+r.Rule, outcome)
	}
	if e.Auth != nil {
		t.Row("tenant", e.Auth.TenantID)
		t.Row("principal", e.Auth.Principal.ID)
		t.Row("roles", strings.Join(e.Auth.Roles, ", "))
	}
	if e.ExpiresAt != nil {
		t.Row("expires", *e.ExpiresAt)
	}
}
