package cluster_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/trust"
)

// TestJoin_wrongPort: a node that is pointed at another kind of listener is told so, whether it joins
// with a token or a secret, and keeps trying.
func TestJoin_wrongPort(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	token := trust.NewJoinToken(strings.Repeat("ab", 32)).Encode()

	for name, conf := range map[string]*tls.Config{
		"HTTP":             nil,
		"HTTPS":            {NextProtos: []string{"h2", "http/1.1"}},
		"TLS without ALPN": {NextProtos: []string{}},
		"TLS 1.2":          {MaxVersion: tls.VersionTLS12},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewUnstartedServer(http.NotFoundHandler())
			server.Config.ErrorLog = log.New(io.Discard, "", 0)
			server.TLS = conf
			if conf == nil {
				server.Start()
			} else {
				server.StartTLS()
			}
			defer server.Close()

			addr := server.Listener.Addr().String()
			_, byToken := cluster.Dial(nil).RequestJoin(t.Context(), addr, key, cluster.JoinRequest{Token: token})
			_, bySecret := cluster.Dial(nil).RequestJoinWithSecret(t.Context(), addr, key, joinSecret(t), cluster.JoinRequest{})

			const want = "This is not a cluster port (default 8422)"
			for _, err := range []error{byToken, bySecret} {
				if !fault.Is(err, fault.Unavailable) || !strings.Contains(fault.Of(err).Message, want) {
					t.Errorf("got %v, want a retryable error with %q", err, want)
				}
			}
		})
	}
}
