package client

import (
	"context"
	"net/http"
	"time"
)

// ToolLogin is an OAuth login to an MCP server that has begun.
type ToolLogin struct {
	// AuthorizationURL is the page to open in a browser.
	AuthorizationURL string `json:"authorization_url"`
	// State comes back as a parameter of the redirect.
	State string `json:"state"`
	// Attempt is opaque; CompleteToolLogin needs it.
	Attempt   string    `json:"attempt"`
	ExpiresAt time.Time `json:"expires_at"`
}

// ToolLoginCallback is the Attempt of a ToolLogin, with the parameters of the redirect.
type ToolLoginCallback struct {
	Attempt string `json:"attempt"`
	Code    string `json:"code"`
	State   string `json:"state"`
	Issuer  string `json:"iss,omitempty"`
}

// BeginToolLogin starts a login to an MCP server, after which the browser is sent to redirectURI.
func (c *Client) BeginToolLogin(ctx context.Context, toolID, redirectURI string) (*ToolLogin, error) {
	body := map[string]map[string]string{"login": {"redirect_uri": redirectURI}}
	r, err := at(http.MethodPost, "/v1/tools/{tool_id}:login", body, toolID)
	if err != nil {
		return nil, err
	}
	r.Slow = true
	return request[ToolLogin](ctx, c, r, "login")
}

// CompleteToolLogin has the node redeem the code of a login, and returns the tool.
func (c *Client) CompleteToolLogin(ctx context.Context, toolID string, back ToolLoginCallback) (*Tool, error) {
	body := map[string]ToolLoginCallback{"login": back}
	r, err := at(http.MethodPost, "/v1/tools/{tool_id}:complete-login", body, toolID)
	if err != nil {
		return nil, err
	}
	r.Slow = true
	return request[Tool](ctx, c, r, "tool")
}
