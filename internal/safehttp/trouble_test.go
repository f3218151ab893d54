package safehttp_test

import (
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/tests/ports"
)

// Whoever reads why a server can't be reached learns what to mend.
func TestTrouble(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/silent" {
			<-release
		}
		panic(http.ErrAbortHandler)
	})
	plain := httptest.NewServer(handler)
	defer plain.Close()
	secure := httptest.NewUnstartedServer(handler)
	secure.Config.ErrorLog = log.New(io.Discard, "", 0) // of the clients that don't trust it
	secure.StartTLS()
	defer secure.Close()
	defer close(release)
	vacant, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	trusted := x509.NewCertPool()
	trusted.AddCert(secure.Certificate())
	nameless := &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) { return nil, io.ErrClosedPipe }}
	for _, c := range []struct {
		address, want string
		options       safehttp.Options
	}{
		{"http://nowhere.invalid/", "name can't be resolved", safehttp.Options{Resolver: nameless}},
		{fmt.Sprint("http://127.0.0.1:", vacant), "connection was refused", safehttp.Options{}},
		{plain.URL, "closed", safehttp.Options{}},
		{strings.Replace(plain.URL, "http:", "https:", 1), "does not use TLS", safehttp.Options{}},
		{plain.URL + "/silent", "timed out", safehttp.Options{Timeout: 50 * time.Millisecond}},
		{secure.URL, "authority", safehttp.Options{}},
		{strings.Replace(secure.URL, "127.0.0.1", "localhost", 1), "does not match the host name", safehttp.Options{Policy: safehttp.Policy{RootCAs: trusted}}},
	} {
		c.options.Private = true
		client := safehttp.New(c.options)
		_, err := get(t, client, c.address)
		client.Close()
		if got := safehttp.Trouble(err); !strings.Contains(got, c.want) {
			t.Errorf("%s: %q of %v, want %q", c.address, got, err, c.want)
		}
	}
	if got := safehttp.Trouble(x509.CertificateInvalidError{Reason: x509.Expired}); !strings.Contains(got, "expired") {
		t.Errorf("an old certificate: %q", got)
	}
}
