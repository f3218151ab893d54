package safehttp_test

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/safehttp"
)

func TestParseNetwork(t *testing.T) {
	for text, want := range map[string]string{
		"10.0.0.0/8": "10.0.0.0/8", "10.1.2.3": "10.1.2.3", "10.1.2.3/32": "10.1.2.3", "192.168.0.0/16:8080": "192.168.0.0/16:8080",
		"127.0.0.1:80": "127.0.0.1:80", "::1": "::1", "[::1]:80": "[::1]:80", "fd12::/48": "fd12::/48", "[fd12::]/48:443": "[fd12::]/48:443",
	} {
		n, err := safehttp.ParseNetwork(text)
		if err != nil || n.String() != want {
			t.Errorf("%s: %v, %v, want %s", text, n, err, want)
			continue
		}
		if again, err := safehttp.ParseNetwork(n.String()); err != nil || again != n {
			t.Errorf("%s is read as %v, %v", n, again, err)
		}
	}
	for _, text := range []string{
		"", "here", "crm.internal:80", "10.0.0.0/33", "10.0.0.1/8", "10.0.0.1:0", "10.0.0.1:65536", "10.0.0.1:http", "fe80::1%eth0",
		"0.0.0.0/0", "::/0", "10.0.0.0/7", "8.8.8.8", "169.254.169.254", "169.254.0.0/16", "fe80::/10", "168.63.129.16", "::ffff:10.0.0.1",
	} {
		if n, err := safehttp.ParseNetwork(text); err == nil {
			t.Errorf("%q is taken for the network %v", text, n)
		}
	}
}

// TestClient_Reach says for which addresses a request would be refused, without sending one. Metadata services stay out of reach
// whatever the operator allows.
// Requirements: A4, Q3.
func TestClient_Reach(t *testing.T) {
	c := safehttp.New(allowing(t, "10.0.0.0/8:8080", "100.64.0.0/10", "fc00::/7", "::1"))
	defer c.Close()
	for target, want := range map[string]string{
		"http://10.1.2.3:8080/": "", "https://[::1]/": "", "http://[fd12::1]": "", "https://8.8.8.8": "", "http://[::ffff:10.1.2.3]:8080": "",
		"http://10.1.2.3":              "set the setting to include 10.1.2.3:80.",
		"https://192.168.1.1":          "set the setting to include 192.168.1.1:443.",
		"http://[::ffff:192.168.1.1]":  "set the setting to include 192.168.1.1:80.",
		"http://100.100.100.200":       "not a public internet address",
		"http://[fd00:ec2::254]":       "not a public internet address",
		"http://169.254.169.254":       "not a public internet address",
		"http://[64:ff9b::a9fe:a9fe]/": "not a public internet address",
	} {
		u, err := url.Parse(target)
		if err != nil {
			t.Fatal(err)
		}
		err = c.Reach(t.Context(), u)
		if want == "" && err != nil || want != "" && (!fault.Is(err, fault.Forbidden) || !strings.Contains(fault.Of(err).Message, want)) {
			t.Errorf("%s: %v, want %q", target, err, want)
		}
	}
}

// TestClient_Do_redirectBetweenAllowed: a server that is asked must not aim the node at others within the allowed networks, not even over
// a connection that is open already, and doesn't pass on the headers for the first one.
func TestClient_Do_redirectBetweenAllowed(t *testing.T) {
	asked := 0
	inner := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked++ }))
	defer inner.Close()
	outer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/away":
			http.Redirect(w, r, inner.URL, http.StatusFound)
		case "/within":
			http.Redirect(w, r, "/", http.StatusFound)
		}
	}))
	defer outer.Close()
	c := safehttp.New(allowing(t, "127.0.0.1"))
	defer c.Close()
	for _, address := range []string{inner.URL, outer.URL + "/within"} {
		if _, err := get(t, c, address); err != nil {
			t.Errorf("%s: %v", address, err)
		}
	}
	if _, err := get(t, c, outer.URL+"/away"); !fault.Is(err, fault.Forbidden) || asked != 1 {
		t.Errorf("a redirect to another private server: %v, which was asked %d times", err, asked)
	}
}

// TestClient_Do_private: what an operator has named may be on loopback or in a private network, but doesn't lead to others there.
func TestClient_Do_private(t *testing.T) {
	asked := 0
	inner := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked++ }))
	defer inner.Close()
	outer := httptest.NewServer(http.RedirectHandler(inner.URL, http.StatusFound))
	defer outer.Close()
	c := safehttp.New(safehttp.Options{Private: true})
	defer c.Close()
	if _, err := get(t, c, inner.URL); err != nil || asked != 1 {
		t.Errorf("%v, asked %d times", err, asked)
	}
	if _, err := get(t, c, outer.URL); !fault.Is(err, fault.Forbidden) || asked != 1 {
		t.Errorf("a redirect: %v, which was asked %d times", err, asked)
	}
}
