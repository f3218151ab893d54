package oauth

import (
	"net/http"
	"slices"
	"strings"

	"github.com/modelcontextprotocol/go-sdk/oauthex"
)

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
