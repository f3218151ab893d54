package safehttp

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// A server on loopback can't have one host and port for both schemes, so this asks the client's check.
func TestRedirect_CredentialsStayEncrypted(t *testing.T) {
	for _, c := range []struct {
		from, to string
		kept     bool
	}{{"https", "https", true}, {"http", "http", true}, {"http", "https", true}, {"https", "http", false}} {
		first := httptest.NewRequest(http.MethodGet, c.from+"://travel.example/card", nil)
		next := httptest.NewRequest(http.MethodGet, c.to+"://travel.example/card/", nil)
		next.Header.Set("X-Api-Key", "secret")
		if err := New(Options{}).http.CheckRedirect(next, []*http.Request{first}); err != nil {
			t.Fatal(err)
		}
		if kept := next.Header.Get("X-Api-Key") != ""; kept != c.kept {
			t.Errorf("from %s to %s, the credential is kept: %v", c.from, c.to, kept)
		}
	}
}
