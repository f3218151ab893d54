package toolauth_test

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
)

const (
	resourceMetadata = "/.well-known/oauth-protected-resource/mcp"
	issuerMetadata   = "/.well-known/oauth-authorization-server"
)

func TestCompleteLogin(t *testing.T) {
	w := newWorld(t)
	w.must(w.put(`{}`))
	back := w.consent()
	for _, c := range []struct {
		change func(*toolauth.Callback)
		want   string
	}{
		{func(c *toolauth.Callback) { c.Attempt = "" }, "Start a new login"},
		{func(c *toolauth.Callback) { c.Attempt = c.Attempt[4:] }, "Start a new login"},
		{func(c *toolauth.Callback) { c.State = "another" }, "does not match this login"},
		{func(c *toolauth.Callback) { c.Issuer = w.URL }, "issuer mismatch"},
		{func(c *toolauth.Callback) { c.Issuer = "" }, "issuer mismatch"},
		{func(c *toolauth.Callback) { c.Code = "" }, "code is missing"},
	} {
		changed := back
		c.change(&changed)
		w.refused(w.complete(changed), c.want)
	}
	colleague := person("usr_colleague", tenancy.ToolsWrite)
	_, err := w.nodes[0].auth.CompleteLogin(t.Context(), colleague, toolID, back)
	w.refused(err, "as the same user")
	w.must(w.complete(back))
	w.must(w.complete(back))
	w.wantGrants("authorization_code", 1)
}

func TestBeginLogin_Metadata(t *testing.T) {
	w := newWorld(t)
	w.must(w.put(`{}`))
	resource := func(resource string) string {
		return fmt.Sprintf(`{"resource":%q,"authorization_servers":[%q]}`, resource, w.Issuer)
	}
	issuer := func(members string) string {
		return fmt.Sprintf(`{"issuer":"%s","token_endpoint":"%[1]s/token","authorization_endpoint":"%[1]s/a"%s}`, w.Issuer, members)
	}
	for _, c := range []struct{ path, body, want string }{
		{resourceMetadata, resource(w.URL + "/"), ""},
		{resourceMetadata, resource(strings.TrimSuffix(w.URL, "/mcp")), ""},
		{resourceMetadata, resource(strings.TrimSuffix(w.URL, "cp")), "does not match the server's URL"},
		{resourceMetadata, resource(w.Issuer + "/mcp"), "does not match the server's URL"},
		{issuerMetadata, strings.Replace(issuer(""), w.Issuer, w.URL, 1), "must have the same origin"},
		{issuerMetadata, strings.Repeat(" ", 2<<20) + issuer(""), "1048576 bytes"},
		{issuerMetadata, issuer(`,"code_challenge_methods_supported":["plain"]`), "PKCE"},
		{issuerMetadata, strings.Replace(issuer(""), w.Issuer+"/a", "file://localhost/a", 1), "must be an https URL"},
		{issuerMetadata, issuer(""), "Register an OAuth client"},
		{"/register", `{"client_secret":"` + mcpserver.ClientSecret, "Register an OAuth client"},
	} {
		w.answer(c.path, 200, c.body)
		if _, err := w.begin(); c.want == "" {
			w.must(err)
		} else {
			w.refused(err, c.want)
		}
	}
	w.Intercept(nil)
	w.must(w.put(fmt.Sprintf(`{"issuer":"%s/other"}`, w.Issuer)))
	_, err := w.begin()
	w.refused(err, "OAuth issuer mismatch")
}

// A server must not lead the node to a private address that the tenant hasn't named, although tools
// may have that address, nor have credentials redirected.
func TestAddressGuard(t *testing.T) {
	w := newWorld(t)
	var requests atomic.Int32
	other := httptest.NewUnstartedServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		http.NotFound(out, r)
	}))
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.2:0")
	w.must(err)
	w.must(other.Listener.Close())
	other.Listener = listener
	other.Start()
	defer other.Close()

	namesOther := fmt.Sprintf(`{"resource":%q,"authorization_servers":[%q]}`, w.URL, other.URL)
	endpoints := fmt.Sprintf(`{"issuer":"%s","authorization_endpoint":"%[1]s/a","token_endpoint":"%s/token",
		"registration_endpoint":"%[2]s/register"}`, w.Issuer, other.URL)
	w.must(w.put(`{}`))
	for _, misdirect := range []func(){
		func() { w.answer("/mcp", 401, ``, "WWW-Authenticate", `Bearer resource_metadata="`+other.URL+`/m"`) },
		func() { w.answer(resourceMetadata, 200, namesOther) },
		func() { w.answer(resourceMetadata, 302, ``, "Location", other.URL) },
		func() { w.answer(issuerMetadata, 200, endpoints) },
	} {
		misdirect()
		_, err := w.begin()
		w.refused(err, "public")
		w.refused(w.put(byMachine), "public")
	}
	w.answer("/token", 307, ``, "Location", other.URL)
	w.refused(w.put(byMachine), "status 307")
	if n := requests.Load(); n != 0 {
		t.Fatalf("%d requests have reached the other address", n)
	}

	w.answer(resourceMetadata, 200, namesOther)
	w.must(w.put(fmt.Sprintf(`{"issuer":%q}`, other.URL)))
	_, err = w.begin()
	w.refused(err, "No OAuth metadata was found")
}
