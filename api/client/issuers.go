package client

import (
	"context"
	"net/http"
	"time"
)

// Issuer is an identity provider whose tokens the cluster accepts beside API keys.
type Issuer struct {
	ID            string       `json:"issuer_id,omitempty"`
	URL           string       `json:"url"` // the claim iss of its tokens
	Audiences     []string     `json:"audiences"`
	CACertificate string       `json:"ca_certificate,omitempty"` // PEM
	KeysURL       string       `json:"keys_url,omitempty"`
	TokenFile     string       `json:"token_file,omitempty"`
	Rules         []IssuerRule `json:"rules"` // the first one that fits a token counts
	Login         *IssuerLogin `json:"login,omitempty"`
	MCP           *IssuerMCP   `json:"mcp,omitempty"`
	CreatedAt     time.Time    `json:"created_at,omitzero"`
	UpdatedAt     time.Time    `json:"updated_at,omitzero"`
}

// IssuerLogin lets people sign in with an issuer.
type IssuerLogin struct {
	ClientID string   `json:"client_id"`
	Scopes   []string `json:"scopes,omitempty"` // beside openid and profile
	// ConsoleURL is where browsers find the console; "" offers the issuer at the command line alone.
	ConsoleURL string `json:"console_url,omitempty"`
	// AdminConsoleURL is where browsers find the admin listener's console; "" sends them to ConsoleURL.
	AdminConsoleURL string `json:"admin_console_url,omitempty"`
	// Prompt is sent when a browser signs in, such as "consent".
	Prompt string `json:"prompt,omitempty"`
}

// IssuerMCP lets MCP clients sign in with an issuer.
type IssuerMCP struct {
	URL    string   `json:"url"` // where clients reach /mcp
	Scopes []string `json:"scopes,omitempty"`
}

// IssuerRule says what tokens with certain claims may do.
type IssuerRule struct {
	Name           string              `json:"name"`
	Claims         map[string][]string `json:"claims"`
	TenantID       string              `json:"tenant_id,omitempty"`
	TenantClaim    string              `json:"tenant_claim,omitempty"`
	PrincipalClaim string              `json:"principal_claim,omitempty"`
	PrincipalType  string              `json:"principal_type,omitempty"`
	Roles          []string            `json:"roles"`
	Scopes         []string            `json:"scopes,omitempty"`
	PolicyContext  *PolicyContext      `json:"policy_context,omitempty"`
	// AgentIDs are the agents that the role tenant_member may run.
	AgentIDs []string `json:"agent_ids,omitempty"`
}

// TokenExplanation says what a token may do at a cluster, and why.
type TokenExplanation struct {
	Accepted bool   `json:"accepted"`
	Reason   string `json:"reason"` // why it isn't accepted
	IssuerID string `json:"issuer_id"`
	Rules    []struct {
		Rule   string `json:"rule"`
		Fits   bool   `json:"fits"`
		Reason string `json:"reason"`
	} `json:"rules"`
	Claims    []string   `json:"claims"` // their names
	Auth      *Auth      `json:"auth"`
	ExpiresAt *time.Time `json:"expires_at"`
}

const issuerPath = "/v1/admin/issuers/{issuer_id}"

// Issuers lists the cluster's issuers, sorted by id.
func (c *Client) Issuers() *List[Issuer] {
	return &List[Issuer]{c: c, path: "/v1/admin/issuers", plural: "issuers"}
}

// GetIssuer returns one issuer.
func (c *Client) GetIssuer(ctx context.Context, issuerID string) (*Issuer, error) {
	return get[Issuer](ctx, c, "issuer", issuerPath, issuerID)
}

// PutIssuer lets the tokens of an issuer in, or changes what they may do.
func (c *Client) PutIssuer(ctx context.Context, issuerID string, i Issuer) (*Issuer, error) {
	return change[Issuer](ctx, c, http.MethodPut, "issuer", issuerPath, map[string]any{"issuer": i}, issuerID)
}

// DeleteIssuer deletes an issuer. None of its tokens is accepted any more.
func (c *Client) DeleteIssuer(ctx context.Context, issuerID string) error {
	return c.remove(ctx, issuerPath, issuerID)
}

// ExplainToken says what a token may do, and why.
func (c *Client) ExplainToken(ctx context.Context, token string) (*TokenExplanation, error) {
	r := Request{Method: http.MethodPost, Path: "/v1/admin/issuers:explain", Body: map[string]string{"token": token}}
	return request[TokenExplanation](ctx, c, r, "explanation")
}

// Auth is the identity that a credential proves.
type Auth struct {
	TenantID  string `json:"tenant_id"`
	Principal struct {
		ID          string `json:"principal_id"`
		Type        string `json:"principal_type"` // user or service
		DisplayName string `json:"display_name"`
	} `json:"principal"`
	Scopes        []string      `json:"scopes"`
	Roles         []string      `json:"roles"`
	PolicyContext PolicyContext `json:"policy_context"`
	// AgentIDs are the agents that the role tenant_member may run.
	AgentIDs []string `json:"agent_ids,omitempty"`
	// Login tells how an issuer's token proved the identity; nil for API keys.
	Login *Login `json:"login"`
}

// Login names an issuer, and its rule that a token fitted.
type Login struct {
	IssuerID string `json:"issuer_id"`
	Rule     string `json:"rule"`
}

// Identity is whose credential a client has.
type Identity struct {
	Auth      Auth       `json:"auth"`
	KeyID     string     `json:"key_id"`     // of an API key
	ExpiresAt *time.Time `json:"expires_at"` // nil if the credential doesn't expire
	// Budgets are those of the principal, also as a user.
	Budgets []BudgetCounter `json:"budgets,omitempty"`
	// Organization is that of the cluster.
	Organization string `json:"organization,omitempty"`
}

// WhoAmI returns whose credential the client has.
func (c *Client) WhoAmI(ctx context.Context) (*Identity, error) {
	return whole[Identity](ctx, c, Request{Method: http.MethodGet, Path: "/v1/whoami"})
}

// SignIn is an issuer with which people can sign in, and how a program asks it to.
type SignIn struct {
	IssuerID      string   `json:"issuer_id"`
	URL           string   `json:"url"`
	ClientID      string   `json:"client_id"`
	Scopes        []string `json:"scopes"`
	CACertificate string   `json:"ca_certificate"` // PEM
	Prompt        string   `json:"prompt,omitempty"`
}

// SignIns returns the issuers with which people can sign in. No credential is needed.
func (c *Client) SignIns(ctx context.Context) ([]SignIn, error) {
	all, err := request[[]SignIn](ctx, c, Request{Method: http.MethodGet, Path: "/v1/sign-ins"}, "sign_ins")
	if err != nil {
		return nil, err
	}
	return *all, nil
}
