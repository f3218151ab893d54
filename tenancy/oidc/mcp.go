package oidc

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mcp/oauth"
)

// MCP lets clients of the Model Context Protocol sign in with an issuer. They send access tokens.
type MCP struct {
	// URL is where clients reach /mcp, and the audience of their tokens. It is configured because a
	// node behind a proxy can't derive it from a request.
	URL string `json:"url"`
	// Scopes are those that clients request.
	Scopes []string `json:"scopes,omitempty"`
}

func (m *MCP) validate() error {
	const field = "issuer.mcp.url"
	if err := checkURL(field, m.URL); err != nil {
		return err
	}
	if u, err := url.Parse(m.URL); err != nil || u.ForceQuery || u.String() != m.URL || !strings.HasSuffix(u.EscapedPath(), "/mcp") {
		return fault.Invalid(field, "mcp.url must be a well-formed URL that ends in /mcp, such as https://agentos.example.com/mcp.")
	}
	if len(m.Scopes) > maxScopes || slices.ContainsFunc(m.Scopes, func(s string) bool { return !oauth.ValidScope(s) }) {
		return fault.Invalid("issuer.mcp.scopes",
			"mcp.scopes must contain at most %d scopes, each of 1 to %d ASCII characters without spaces or quotes.",
			maxScopes, oauth.MaxScopeBytes)
	}
	return nil
}

// isMCP reports whether address is the issuer's mcp.url.
func (i *Issuer) isMCP(address string) bool { return i.MCP != nil && i.MCP.URL == address }

// acceptsEverywhere reports whether a token has an accepted audience other than mcp.url.
func (i *Issuer) acceptsEverywhere(c claims) bool {
	return slices.ContainsFunc(c.audiences(), func(a string) bool { return slices.Contains(i.Audiences, a) && !i.isMCP(a) })
}

// MCPResource returns how MCP clients sign in, or nil if no issuer lets them. The host of their
// request only chooses among the configured URLs.
func (s *Issuers) MCPResource(host string) *oauth.Resource {
	all := slices.DeleteFunc(slices.Clone(*s.current.Load()), func(o *opened) bool { return o.MCP == nil })
	if len(all) == 0 {
		return nil
	}
	chosen := all[max(0, slices.IndexFunc(all, func(o *opened) bool {
		u, err := url.Parse(o.MCP.URL)
		return err == nil && strings.EqualFold(u.Host, host)
	}))]
	r := &oauth.Resource{URL: chosen.MCP.URL, Scopes: chosen.MCP.Scopes}
	for _, o := range all {
		if o.isMCP(r.URL) && !slices.Contains(r.Issuers, o.URL) {
			r.Issuers = append(r.Issuers, o.URL)
		}
	}
	return r
}

// mcpWarnings warns if MCP clients can't tell i from another issuer.
func (i *Issuer) mcpWarnings(other *Issuer) []string {
	if i.MCP == nil || !other.isMCP(i.MCP.URL) {
		return nil
	}
	return []string{fmt.Sprintf("The issuer %s has the same mcp.url, and most MCP clients sign in only with %s. "+
		"Give each issuer's mcp.url its own host name.", other.ID, min(other.ID, i.ID))}
}
