package oauth

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/modelcontextprotocol/go-sdk/oauthex"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mask"
	"github.com/nexixai/agentos/internal/mcp"
)

// Provider is the authorization server of an MCP server.
type Provider struct {
	// Resource identifies the MCP server in requests for tokens (RFC 8707).
	Resource string
	// Scopes are those that the MCP server asks for.
	Scopes []string

	meta *oauthex.AuthServerMeta
	// named is the URL at which meta was looked for. It has the origin of meta.Issuer, or is "".
	named string
}

// Discover finds the authorization server of the MCP server at server, which has sent challenge. If
// issuer isn't "", no other authorization server is accepted.
func Discover(
	ctx context.Context, client mcp.Doer, server *url.URL, challenge Challenge, issuer string,
) (*Provider, error) {
	t := &transport{client: client}
	resource, err := t.resourceMetadata(ctx, server, challenge.Metadata)
	if err != nil {
		return nil, err
	}
	own := *server
	own.RawQuery, own.Fragment = "", "" // a query may hold a key
	p := &Provider{Resource: own.String(), Scopes: challenge.Scopes}

	var listed []string
	if resource != nil {
		listed = resource.AuthorizationServers
		p.Resource = resource.Resource
		if len(p.Scopes) == 0 {
			p.Scopes = Union(resource.ScopesSupported)
		}
	}

	if p.named, err = t.chooseIssuer(ctx, server, listed, issuer); err != nil {
		return nil, err
	}
	if p.meta, err = t.serverMetadata(ctx, server, p.named); err != nil {
		return nil, err
	}
	return p, requireSecure("token endpoint", p.meta.TokenEndpoint)
}

func requireSecure(what, address string) error {
	if Secure(address) {
		return nil
	}
	return fault.New(fault.InvalidRequest, "The OAuth %s %.200q must be an https URL of at most %d bytes.",
		what, address, maxURL)
}

func origin(u *url.URL) string { return u.Scheme + "://" + u.Host }

// resourceMetadata returns a server's protected resource metadata (RFC 9728), or nil if it has none.
// The SDK's function doesn't fit: it refuses the common documents that name a parent of the URL.
func (t *transport) resourceMetadata(
	ctx context.Context, server *url.URL, announced string,
) (*oauthex.ProtectedResourceMetadata, error) {
	root := origin(server) + "/.well-known/oauth-protected-resource"
	for _, address := range slices.Compact([]string{announced, root + strings.TrimSuffix(server.EscapedPath(), "/"), root}) {
		if !strings.HasPrefix(address, origin(server)+"/") && !Secure(address) {
			continue
		}
		var doc oauthex.ProtectedResourceMetadata
		switch found := t.getJSON(ctx, address, &doc); {
		case t.failure != nil:
			return nil, t.failure
		case !found || len(doc.AuthorizationServers) == 0:
		case !covers(doc.Resource, server):
			return nil, fault.New(fault.InvalidRequest,
				"Invalid OAuth metadata from the MCP server %.200s: the resource %.200q does not match the server's URL.",
				server.Host, mask.URL(doc.Resource))
		default:
			return &doc, nil
		}
	}
	return nil, nil
}

// covers reports whether resource is the URL of server or of one of its parents. Without this check,
// a server could obtain tokens that are valid for another one.
func covers(resource string, server *url.URL) bool {
	u, err := url.Parse(resource)
	return err == nil && len(resource) <= maxURL && u.Fragment == "" && SameOrigin(u, server) &&
		strings.HasPrefix(server.Path+"/", strings.TrimSuffix(u.Path, "/")+"/")
}

// getJSON reports whether there is a JSON document at address, which it decodes into v.
func (t *transport) getJSON(ctx context.Context, address string, v any) bool {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return false
	}
	resp, err := t.RoundTrip(req)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	return resp.StatusCode == http.StatusOK && json.NewDecoder(resp.Body).Decode(v) == nil
}

// Limits on the scopes of one login.
const (
	MaxScopes     = 100
	MaxScopeBytes = 256
)

// Challenge is what a server asks for when it refuses a request (RFC 6750, section 3).
type Challenge struct {
	// Metadata is the URL of the server's protected resource metadata, or "".
	Metadata string
	Scopes   []string
	// StepUp means that the token is valid, but lacks one of Scopes.
	StepUp bool
}

// ChallengeOf returns the challenge of a response, or nil if another token would not change it.
func ChallengeOf(resp *http.Response) *Challenge {
	if resp.StatusCode != http.StatusUnauthorized && resp.StatusCode != http.StatusForbidden {
		return nil
	}
	c := new(Challenge)
	all, _ := oauthex.ParseWWWAuthenticate(resp.Header.Values("WWW-Authenticate")) // a malformed one is none
	for _, one := range all {
		if strings.EqualFold(one.Scheme, "bearer") {
			c.Metadata, c.Scopes = one.Params["resource_metadata"], Union(strings.Fields(one.Params["scope"]))
			c.StepUp = one.Params["error"] == "insufficient_scope"
			break
		}
	}
	if resp.StatusCode == http.StatusForbidden && !c.StepUp {
		return nil
	}
	return c
}

// ValidScope reports whether s is a scope token (RFC 6749, section 3.3) of at most MaxScopeBytes.
func ValidScope(s string) bool {
	invalid := func(r rune) bool { return r <= ' ' || r > '~' || r == '"' || r == '\\' }
	return s != "" && len(s) <= MaxScopeBytes && !strings.ContainsFunc(s, invalid)
}

// Union returns the first MaxScopes distinct valid scopes of the lists.
func Union(lists ...[]string) (all []string) {
	for _, scope := range slices.Concat(lists...) {
		if len(all) < MaxScopes && ValidScope(scope) && !slices.Contains(all, scope) {
			all = append(all, scope)
		}
	}
	return all
}
