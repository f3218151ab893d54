package toolauth_test

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// imitate lets the MCP server name the authorization server by one path, whose metadata is at another
// path and has the given issuer.
func (w *world) imitate(namedPath, metadataPath, issuer string) {
	documents := map[string]string{
		resourceMetadata: fmt.Sprintf(`{"resource":%q,"authorization_servers":[%q]}`, w.URL, w.Issuer+namedPath),
		metadataPath: fmt.Sprintf(`{"issuer":%q,"authorization_endpoint":"%s/authorize","token_endpoint":"%[2]s/token",
			"registration_endpoint":"%[2]s/register","token_endpoint_auth_methods_supported":["client_secret_post"]}`,
			issuer, w.Issuer),
	}

	w.Intercept(func(out http.ResponseWriter, r *http.Request) bool {
		document, found := documents[r.URL.Path]
		if found {
			fmt.Fprint(out, document)
		}
		return found
	})
}

// Google lists no scope offline_access, and issues a refresh token only for access_type=offline.
func TestLogin_AccessType(t *testing.T) {
	w := newWorld(t)
	w.RequireOfflineAccessType()
	w.loggedIn()

	w.Expire()
	w.callAtOnce()
	w.wantGrants("refresh_token", 1)

	w.answer(issuerMetadata, 200, fmt.Sprintf(`{"issuer":"%s","authorization_endpoint":"%[1]s/authorize",
		"token_endpoint":"%[1]s/token","registration_endpoint":"%[1]s/register","scopes_supported":["offline_access"]}`,
		w.Issuer))
	login, err := w.begin()
	w.must(err)
	address, err := url.Parse(login.AuthorizationURL)
	w.must(err)

	if q := address.Query(); q.Has("access_type") || !strings.Contains(q.Get("scope"), "offline_access") {
		t.Errorf("got %s, want the scope offline_access and no access_type", address)
	}
}

// The metadata of Microsoft and Atlassian has an issuer with another path than the MCP server names.
func TestLogin_IssuerWithAnotherPath(t *testing.T) {
	const (
		microsoft = "/organizations/v2.0"
		anyTenant = "/{tenantid}/v2.0"
		openID    = "/.well-known/openid-configuration"
	)

	for name, c := range map[string]struct{ named, metadata, issuer, inResponse string }{
		"Microsoft":           {microsoft, microsoft + openID, anyTenant, "/72f988bf/v2.0"},
		"Atlassian":           {"/Abc123", issuerMetadata + "/Abc123", "", ""},
		"Atlassian, appended": {"/Abc123", "/Abc123" + issuerMetadata, "", "/Abc123"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.imitate(c.named, c.metadata, w.Issuer+c.issuer)

			for _, pinned := range []string{"", w.Issuer + c.named, w.Issuer + c.issuer} {
				w.must(w.put(fmt.Sprintf(`{"issuer":%q}`, pinned)))
				back := w.consent()

				for _, other := range []string{w.URL, w.Issuer + "/other", w.Issuer + "/a/b/v2.0"} {
					back.Issuer = other
					w.refused(w.complete(back), "issuer mismatch")
				}

				back.Issuer = w.Issuer + c.inResponse
				w.must(w.complete(back))
			}

			_, _, err := w.catalog.RefreshTool(t.Context(), w.admin, toolID)
			w.must(err)
			w.Expire()
			w.callAtOnce()

			w.must(w.put(fmt.Sprintf(`{"issuer":"%s/other"}`, w.Issuer)))
			_, err = w.begin()
			w.refused(err, "config.oauth.issuer is")
		})
	}
}

// An issuer of another origin is refused, even if the tool names it.
func TestLogin_IssuerOfAnotherOrigin(t *testing.T) {
	w := newWorld(t)
	for _, issuer := range []string{w.URL, strings.Replace(w.Issuer, "http:", "https:", 1), "/Abc123", ""} {
		w.imitate("/Abc123", issuerMetadata+"/Abc123", issuer)
		w.must(w.put(`{}`))
		_, err := w.begin()
		w.refused(err, "must have the same origin")
	}

	w.imitate("/Abc123", issuerMetadata+"/Abc123", w.URL)
	w.must(w.put(fmt.Sprintf(`{"issuer":%q}`, w.URL)))
	_, err := w.begin()
	w.refused(err, "OAuth issuer mismatch")
}

// Whoever controls another path of a pinned issuer's host can claim to be that issuer. The MCP server
// must not be able to direct the user, the code and the client's secret to that claimant's endpoints.
func TestLogin_ClaimOfPinnedIssuer(t *testing.T) {
	w := newWorld(t)
	for _, endpoints := range [][2]string{{"/authorize", "/other/token"}, {"/other/authorize", "/token"}} {
		documents := map[string]string{
			resourceMetadata: fmt.Sprintf(`{"resource":%q,"authorization_servers":["%s/other"]}`, w.URL, w.Issuer),
			issuerMetadata + "/other": fmt.Sprintf(`{"issuer":%q,"authorization_endpoint":%q,"token_endpoint":%q,
				"registration_endpoint":"%[1]s/register","token_endpoint_auth_methods_supported":["client_secret_post"]}`,
				w.Issuer, w.Issuer+endpoints[0], w.Issuer+endpoints[1]),
		}

		w.Intercept(func(out http.ResponseWriter, r *http.Request) bool {
			if strings.HasPrefix(r.URL.Path, "/other/") {
				t.Errorf("the claimant got a request for %s", r.URL.Path)
			}

			document, found := documents[r.URL.Path]
			if found {
				fmt.Fprint(out, document)
			}
			return found
		})

		w.must(w.put(fmt.Sprintf(`{"issuer":%q}`, w.Issuer)))
		w.must(w.complete(w.consent()))
	}
}
