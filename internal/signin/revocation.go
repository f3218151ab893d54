package signin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"golang.org/x/oauth2"

	"github.com/nexixai/agentos/internal/netscope"
)

// revocationEndpoint returns the endpoint of RFC 7009 in a discovery document, or "".
func revocationEndpoint(raw []byte) string {
	var doc struct {
		Endpoint string `json:"revocation_endpoint"`
	}
	if err := json.Unmarshal(raw, &doc); err != nil {
		return ""
	}
	return doc.Endpoint
}

// isProtected reports whether others can't read what is sent to an endpoint (RFC 7009, section 2).
func isProtected(endpoint string) bool {
	u, err := url.Parse(endpoint)
	if err != nil {
		return false
	}

	onThisMachine := u.Scheme == "http" && netscope.IsLoopback(u.Hostname())
	return u.Scheme == "https" || onThisMachine
}

// Revoke makes the refresh token of a session invalid. Its ID token stays valid until it expires.
func (p *Provider) Revoke(ctx context.Context, s *Session) error {
	if p.revocationURL == "" {
		return errors.New("the OIDC issuer does not support revocation")
	}
	if !isProtected(p.revocationURL) {
		return errors.New("the OIDC issuer's revocation endpoint must begin with https://")
	}

	status, err := p.postRevocation(ctx, s.Refresh, p.config.Endpoint.AuthStyle)
	unrecognised := status == http.StatusBadRequest || status == http.StatusUnauthorized
	if unrecognised && p.config.Endpoint.AuthStyle == oauth2.AuthStyleInHeader { // as at the token endpoint
		status, err = p.postRevocation(ctx, s.Refresh, oauth2.AuthStyleInParams)
	}

	if err != nil {
		return fmt.Errorf("failed to reach the OIDC issuer: %w", err)
	}
	if status < 200 || status > 299 {
		return fmt.Errorf("the OIDC issuer rejected the revocation (status %d)", status)
	}
	return nil
}

// postRevocation sends one request to the revocation endpoint, and returns the response's status.
func (p *Provider) postRevocation(ctx context.Context, refresh string, style oauth2.AuthStyle) (int, error) {
	form := url.Values{"token": {refresh}, "token_type_hint": {"refresh_token"}}
	if style == oauth2.AuthStyleInParams {
		form.Set("client_id", p.config.ClientID)
		if p.config.ClientSecret != "" {
			form.Set("client_secret", p.config.ClientSecret)
		}
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, p.revocationURL, strings.NewReader(form.Encode()))
	if err != nil {
		return 0, err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if style == oauth2.AuthStyleInHeader {
		req.SetBasicAuth(url.QueryEscape(p.config.ClientID), url.QueryEscape(p.config.ClientSecret))
	}

	// A redirect may lead to a page that responds with 200 although nothing was revoked.
	direct := *p.http
	direct.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	resp, err := direct.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	return resp.StatusCode, nil
}
