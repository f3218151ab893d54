package node

import (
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
		proxies.wrap(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got = r.RemoteAddr })).ServeHTTP(nil, r)
		if got != c.want {
			t.Errorf("%s with %q is %s, want %s", c.peer, c.header, got, c.want)
		}
	}
	if err := (Options{TrustedProxies: []string{"proxy.example"}}).Validate(); err == nil {
		t.Error("a name is taken for a network")
	}
}
