package client

import (
	"context"
	"net/http"
	"time"
)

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
}

// SignIns returns the issuers with which people can sign in. No credential is needed.
func (c *Client) SignIns(ctx context.Context) ([]SignIn, error) {
	all, err := request[[]SignIn](ctx, c, Request{Method: http.MethodGet, Path: "/v1/sign-ins"}, "sign_ins")
	if err != nil {
		return nil, err
	}
	return *all, nil
}
