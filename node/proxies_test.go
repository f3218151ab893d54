package node

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestTrustedProxies checks that only what trusted proxies have written names the client.
func TestTrustedProxies(t *testing.T) {
	proxies, err := Options{TrustedProxies: []string{"10.1.0.0/16", "::1"}}.trustedProxies()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ peer, header, want string }{
		{"10.1.0.1:5", "192.0.2.7", "192.0.2.7:5"},
		{"[::1]:5", "192.0.2.1, 192.0.2.7:99, 10.1.9.9", "192.0.2.7:5"},
		{"10.2.0.1:5", "192.0.2.7", "10.2.0.1:5"},
		{"10.1.0.1:5", "192.0.2.7, unknown", "10.1.0.1:5"},
		{"10.1.0.1:5", "", "10.1.0.1:5"},
	} {
		r, got := httptest.NewRequest(http.MethodGet, "/", nil), ""
		r.RemoteAddr, r.Header["X-Forwarded-For"] = c.peer, []string{c.header}
		proxies.wrap(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got = r.RemoteAddr }), "").ServeHTTP(nil, r)
		if got != c.want {
			t.Errorf("%s with %q is %s, want %s", c.peer, c.header, got, c.want)
		}
	}
	if err := (Options{TrustedProxies: []string{"proxy.example"}}).Validate(); err == nil {
		t.Error("a name is taken for a network")
	}
}

// TestTrustedProxies_Host checks that X-Forwarded-Host counts only if a trusted proxy has replaced Host.
func TestTrustedProxies_Host(t *testing.T) {
	const proxy, own, public = "10.1.0.1:5", "b.acme.internal:8420", "agents.acme.example"
	proxies, err := Options{TrustedProxies: []string{"10.1.0.0/16"}}.trustedProxies()
	if err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct {
		peer, host string
		header     []string
		want       string
	}{
		"the node's name":           {proxy, own, []string{public}, public},
		"its name in another form":  {proxy, "B.acme.internal.:8420", []string{public + ":8443"}, public + ":8443"},
		"its IP address":            {proxy, "10.0.0.2:8420", []string{"[2001:db8::1]:443"}, "[2001:db8::1]:443"},
		"an appended entry":         {proxy, own, []string{"a.example", "b.example, " + public}, public},
		"an untrusted address":      {"10.2.0.1:5", own, []string{public}, own},
		"the client's Host":         {proxy, public, []string{"a.example"}, public},
		"a proxy at the same port":  {proxy, public + ":8420", []string{"a.example"}, public + ":8420"},
		"a proxy on the same host":  {proxy, "b.acme.internal", []string{"a.example"}, "b.acme.internal"},
		"localhost at another host": {proxy, "localhost:8420", []string{"a.example"}, "localhost:8420"},
		"no header":                 {proxy, own, nil, own},
		"a path":                    {proxy, own, []string{"a.example/x"}, own},
		"a user":                    {proxy, own, []string{"ann@a.example"}, own},
		"markup":                    {proxy, own, []string{`a"<b>`}, own},
		"only a port":               {proxy, own, []string{":443"}, own},
	} {
		local := &net.TCPAddr{IP: net.IPv4(10, 0, 0, 2), Port: 8420}
		ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, local)
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, "https://"+c.host+"/", nil)
		r.RemoteAddr = c.peer
		r.Header["X-Forwarded-Host"] = c.header

		var got string
		record := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got = r.Host })
		proxies.wrap(record, "b.acme.internal:8422").ServeHTTP(nil, r)
		if got != c.want {
			t.Errorf("%s: got the host %q, want %q", name, got, c.want)
		}
	}
}
