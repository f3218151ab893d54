package oauth

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/modelcontextprotocol/go-sdk/auth"
	"github.com/modelcontextprotocol/go-sdk/oauthex"
)

// Resource is a node's own MCP endpoint as a protected resource (RFC 9728).
type Resource struct {
	URL             string // ends in /mcp
	Issuers, Scopes []string
}

// ServeMetadata responds to a GET or HEAD request with the resource's metadata.
func (r *Resource) ServeMetadata(w http.ResponseWriter, req *http.Request) {
	req = req.Clone(req.Context())
	req.Method = http.MethodGet // the SDK refuses HEAD
	auth.ProtectedResourceMetadataHandler(&oauthex.ProtectedResourceMetadata{
		Resource: r.URL, AuthorizationServers: r.Issuers, ScopesSupported: r.Scopes,
		BearerMethodsSupported: []string{"header"},
	}).ServeHTTP(w, req)
}

// ChallengeParams returns the parameters of WWW-Authenticate that lead a client to the metadata. Its
// URL keeps any path prefix, since a proxy may forward nothing else to the node.
func (r *Resource) ChallengeParams() string {
	params := fmt.Sprintf("resource_metadata=%q", strings.TrimSuffix(r.URL, "/mcp")+"/.well-known/oauth-protected-resource/mcp")
	if len(r.Scopes) > 0 {
		params += fmt.Sprintf(", scope=%q", strings.Join(r.Scopes, " "))
	}
	return params
}
