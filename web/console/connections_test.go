package console_test

import (
	"net/url"
	"strings"
	"testing"
)

// Only the browser that has begun a login can complete it, and only once.
func TestConnections_Callback(t *testing.T) {
	api := hostile()
	api.fixed["POST /v1/tools/tool.mail:login"] = `{"login":{"authorization_url":"https://login.example.com/","state":"s","attempt":"a"}}`
	api.fixed["POST /v1/tools/tool.mail:complete-login"] = `{"tool":{}}`
	b, base := signedIn(t, api)
	connect := url.Values{"token": {token(t, b.page(base+"/connections"))}, "tool": {"tool.mail"}, "do": {"connect"}}

	for i, step := range []struct {
		method, path string
		form         url.Values
		want         string
	}{
		{"GET", "/callback?code=c&state=s", nil, "another browser"},
		{"POST", "", connect, `href="https://login.example.com/"`},
		{"GET", "/callback?code=c&state=other", nil, "another browser"},
		{"GET", "/callback?code=c&state=s", nil, "Your account is connected to tool.mail."},
		{"GET", "/callback?code=c&state=s", nil, "another browser"},
		{"POST", "", connect, "login.example.com"},
		{"GET", "/callback?error=access_denied&state=s", nil, "refused the login"},
	} {
		if _, got := b.do(step.method, base+"/connections"+step.path, step.form); !strings.Contains(got, step.want) {
			t.Errorf("step %d: got\n%s\nwant %q", i, got, step.want)
		}
	}
}
