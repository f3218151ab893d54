package signin_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/nexixai/agentos/internal/signin"
)

// recordingIssuer answers all requests within the process.
type recordingIssuer struct {
	revocationURL string
	revocations   int
}

func (i *recordingIssuer) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if r.Method == http.MethodPost {
		i.revocations++
		return w.Result(), nil
	}

	fmt.Fprintf(w, `{"issuer":%q,"authorization_endpoint":%[1]q,"token_endpoint":%[1]q,"revocation_endpoint":%q}`,
		"https://login.example", i.revocationURL)
	return w.Result(), nil
}

// A refresh token must not cross a network without TLS.
func TestRevoke_requiresTLS(t *testing.T) {
	for endpoint, wantSent := range map[string]bool{
		"https://login.example/revoke?tenant=1": true,
		"HTTPS://login.example/revoke":          true,
		"http://127.0.0.1:8080/revoke":          true,
		"http://localhost/revoke":               true,
		"http://[::1]/revoke":                   true,
		"http://login.example/revoke":           false,
		"HTTP://login.example/revoke":           false,
		"http://localhost.example/revoke":       false,
		"http://127.0.0.1@login.example/revoke": false,
		"//login.example/revoke":                false,
	} {
		issuer := &recordingIssuer{revocationURL: endpoint}
		p, err := signin.Discover(t.Context(), signin.Options{
			Issuer: "https://login.example", ClientID: "app", HTTP: &http.Client{Transport: issuer},
		})
		if err != nil {
			t.Fatal(err)
		}

		err = p.Revoke(t.Context(), &signin.Session{Refresh: "secret"})
		if sent := issuer.revocations > 0; sent != wantSent || (err == nil) != wantSent {
			t.Errorf("%s: got %d requests and the error %v, want that it is sent: %t", endpoint, issuer.revocations, err, wantSent)
		}
	}
}
