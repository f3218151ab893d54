package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
)

func (a *app) issuersCommand() *cobra.Command {
	issuers := resource[client.Issuer]{noun: "issuer", id: "one issuer id", read: rolePlatformAdmin, write: rolePlatformAdmin, print: issuerRows}
	list := listing[client.Issuer]{
		role: rolePlatformAdmin, plural: "issuers", from: (*client.Client).Issuers,
		heads:  []string{"issuer", "rules", "url"},
		narrow: narrow{leave: []string{"rules"}},
		row:    func(t *table, i client.Issuer) { t.row(i.ID, len(i.Rules), i.URL) },
	}
	return group(
		&cobra.Command{
			Use: "issuers", Short: "Manage identity providers (OpenID Connect)",
			Long: `Authenticate people and programs with tokens from your own identity provider (OpenID Connect), such as
Keycloak, Entra ID or a Kubernetes cluster. An issuer's rules map tokens to a tenant and roles. A token that matches no
rule gets no access.`,
			Example: "  agentos issuers put keycloak --file keycloak.yaml\n  agentos issuers explain --token-file token.txt",
		},
		list.command(a, &cobra.Command{Use: "list", Short: "List the issuers", Example: "  agentos issuers list"}),
		issuers.get(a, &cobra.Command{Use: "get ISSUER", Short: "Show one issuer with its rules", Example: "  agentos issuers get keycloak"}, (*client.Client).GetIssuer),
		issuers.put(a, &cobra.Command{
			Use: "put ISSUER --file FILE", Short: "Create an issuer, or replace it",
			Example: "  agentos issuers put keycloak --file keycloak.yaml\n  agentos issuers get keycloak --output json | agentos issuers put keycloak --file -",
		}, func(i *client.Issuer) { i.ID = "" }, (*client.Client).PutIssuer),
		issuers.delete(a, &cobra.Command{
			Use: "delete ISSUER", Short: "Delete an issuer; its tokens are no longer accepted", Example: "  agentos issuers delete keycloak",
		}, (*client.Client).DeleteIssuer),
		a.issuersExplainCommand(),
	)
}

func issuerRows(t *table, i *client.Issuer) {
	t.row("issuer", i.ID)
	t.row("url", i.URL)
	t.row("audiences", strings.Join(i.Audiences, ", "))
	if i.KeysURL != "" {
		t.row("keys", i.KeysURL)
	}
	for _, r := range i.Rules {
		tenant := r.TenantID
		if r.TenantClaim != "" {
			tenant = "the tenant in " + r.TenantClaim
		}
		t.row("rule "+r.Name, fmt.Sprintf("%s in %s", strings.Join(r.Roles, ", "), tenant))
	}
}

func (a *app) issuersExplainCommand() *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "explain --token-file FILE",
		Short: "Show a token's permissions and the rule that grants them",
		Long: `Show a token's permissions and the rule that grants them, or why the token is rejected. The node
validates the token as it would for a request, and does nothing else with it.`,
		Example: "  agentos issuers explain --token-file token.txt\n  kubectl create token ci --audience agentos | agentos issuers explain --token-file -",
		Args:    none,
		PreRunE: needs("token-file"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			token, err := a.readBounded(file)
			if err != nil {
				return err
			}
			return fetch(a, rolePlatformAdmin, explanationRows, func(c *conn) (*client.TokenExplanation, error) {
				return c.ExplainToken(cmd.Context(), strings.TrimSpace(string(token)))
			})
		},
	}
	cmd.Flags().StringVar(&file, "token-file", "", "file that holds the token; - reads standard input")
	return cmd
}

func explanationRows(t *table, e *client.TokenExplanation) {
	t.row("accepted", map[bool]string{true: "yes", false: "no"}[e.Accepted])
	if e.Reason != "" {
		t.row("because", e.Reason)
	}
	if e.IssuerID != "" {
		t.row("issuer", e.IssuerID)
		t.row("claims", strings.Join(e.Claims, ", "))
	}
	for _, r := range e.Rules {
		outcome := r.Reason
		if r.Fits {
			outcome = "fits"
		}
		t.row("rule "+r.Rule, outcome)
	}
	if e.Auth != nil {
		t.row("tenant", e.Auth.TenantID)
		t.row("principal", e.Auth.Principal.ID)
		t.row("roles", strings.Join(e.Auth.Roles, ", "))
	}
	if e.ExpiresAt != nil {
		t.row("expires", *e.ExpiresAt)
	}
}
