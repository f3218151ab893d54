package oauth_test

import (
	"bytes"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mcp/oauth"
)

// fixed answers every request with the same document, without a network.
type fixed []byte

func (f fixed) Do(req *http.Request) (*http.Response, error) {
	return &http.Response{
		StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}},
		Body: io.NopCloser(bytes.NewReader(f)), Request: req,
	}, nil
}

// FuzzLogin takes a challenge, and one document as metadata, registration and token. Whatever they
// are, a failure is explained, and a browser is only sent to a web page.
func FuzzLogin(f *testing.F) {
	const complete = `{"resource":"https://a.test","authorization_servers":["https://a.test"],"issuer":"https://a.test",
		"authorization_endpoint":"https://a.test/a","token_endpoint":"https://a.test/t","client_id":"c",
		"registration_endpoint":"https://a.test/r","access_token":"t","expires_in":1e3,"scopes_supported":["a b","c"]}`
	f.Add(`Bearer scope="a b", resource_metadata="https://a.test/m"`, []byte(complete))
	f.Add(`Basic realm="a", bearer error=insufficient_scope`, []byte(strings.Replace(complete, "https://a.test/a", "-x", 1)))
	f.Add(``, []byte(strings.Replace(complete, `"issuer":"https://a.test"`, `"issuer":"https://a.test/{tenantid}/v2.0"`, 1)))
	f.Add(`Bearer scope="\`, []byte(`null`))
	f.Add(``, []byte(`{"client_id":"c","access_token":"t","expires_in":-1}`))
	f.Fuzz(func(t *testing.T, header string, document []byte) {
		challenge := oauth.ChallengeOf(&http.Response{StatusCode: 401, Header: http.Header{"Www-Authenticate": {header}}})
		server := &url.URL{Scheme: "https", Host: "a.test", Path: "/mcp"}
		p, err := oauth.Discover(t.Context(), fixed(document), server, *challenge, "")
		var attempt *oauth.Attempt
		var address string
		if err == nil {
			attempt, address, err = p.Begin(t.Context(), fixed(document), oauth.Credentials{}, "http://127.0.0.1/", "consent", p.Scopes, nil)
		}
		if err == nil {
			invalid := slices.ContainsFunc(p.Scopes, func(s string) bool { return !oauth.ValidScope(s) })
			if invalid || !strings.HasPrefix(strings.ToLower(address), "http") {
				t.Errorf("the login has the scopes %q and the address %q", p.Scopes, address)
			}
			_, err = attempt.Finish(t.Context(), fixed(document), "code", attempt.State, attempt.Client.Issuer)
		}
		if fault.Is(err, fault.Internal) {
			t.Errorf("unexplained: %v", err)
		}
	})
}
