package trust_test

import (
	"encoding/base64"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/peer/trust"
)

// Operators may give URLs, peers may not, and no error quotes a password.
func TestValidEndpoints(t *testing.T) {
	for address, valid := range map[string]bool{
		"https://agents.acme.example":                    true,
		"http://[::1]:8425/a/v1/federation/connect":      true,
		"https://ann:secret@acme.example":                false,
		"https://acme.example/?key=secret":               false,
		"https://acme.example:0":                         false,
		"https://acme.example/\u202e":                    false,
		"https:///v1/federation/connect":                 false,
		"file://acme.example/x":                          false,
		"https://a/" + strings.Repeat("x", trust.MaxURL): false,
	} {
		err := trust.ValidEndpoints([]string{"acme.example:8421", address})
		if (err == nil) != valid || err != nil && strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v", address, err)
		}
		if trust.ValidAddresses([]string{address}) == nil {
			t.Errorf("a peer may name %q", address)
		}
	}
}

// An invitation with a URL has a form that earlier releases refuse, and its key covers the URL.
func TestInvitation_URL(t *testing.T) {
	party := trust.Party{
		Organization: "acme", TrustDomain: "acme.test", ClusterID: "clu_a", CA: strings.Repeat("0", 64), Addresses: []string{"a:1"},
	}
	for url, form := range map[string]string{"": `{"v":1,`, "https://acme.example": `{"v":2,`} {
		made, err := trust.NewInvitation(trust.Invitation{PeeringID: "prg_1", Party: party, URL: url, ExpiresAt: time.Now()})
		if err != nil {
			t.Fatal(err)
		}
		text, _ := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(made.Encode(), "aiv_"))
		parsed, err := trust.ParseInvitation(made.Encode())
		if err != nil || parsed.URL != url || !strings.HasPrefix(string(text), form) {
			t.Fatalf("%s is parsed with the URL %q: %v", text, parsed.URL, err)
		}
		if parsed.URL = "https://other.example"; string(parsed.Key()) == string(made.Key()) {
			t.Error("the URL can be altered")
		}
	}
}
