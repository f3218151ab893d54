package trust_test

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"fmt"
	"net/url"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/nexixai/agentos/peer/trust"
)

// TestAlgorithms checks that every key that TLS accepts for a node signs tokens and pages alike.
func TestAlgorithms(t *testing.T) {
	p384, _ := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	p521, _ := ecdsa.GenerateKey(elliptic.P521(), rand.Reader)
	rsa2048, _ := rsa.GenerateKey(rand.Reader, 2048)
	_, edwards, _ := ed25519.GenerateKey(rand.Reader)
	now := time.Now()
	template := func(path string) *x509.Certificate {
		return &x509.Certificate{
			NotBefore: now.Add(-time.Hour), NotAfter: now.Add(time.Hour), BasicConstraintsValid: true, IsCA: path == "",
			URIs: []*url.URL{{Scheme: "spiffe", Host: "acme.test", Path: path}},
		}
	}
	for alg, key := range map[jose.SignatureAlgorithm]crypto.Signer{"ES384": p384, "ES512": p521, "RS256": rsa2048, "EdDSA": edwards} {
		var s trust.Signature
		s.CA, _ = x509.CreateCertificate(rand.Reader, template(""), template(""), key.Public(), key)
		s.Certificate, _ = x509.CreateCertificate(rand.Reader, template("/node/a"), template(""), key.Public(), key)
		hash := crypto.SHA256
		if alg == jose.EdDSA {
			hash = 0
		}
		s.Value, _ = crypto.SignMessage(key, rand.Reader, []byte("page"), hash)
		for text, want := range map[string]bool{"page": true, "other": false} {
			if _, _, err := s.Verify([]byte(text), now); (err == nil) != want {
				t.Fatalf("%s, %q: got %v, want valid: %t", alg, text, err, want)
			}
		}
		leaf, _ := x509.ParseCertificate(s.Certificate)
		signer, _ := jose.NewSigner(jose.SigningKey{Algorithm: alg, Key: key}, nil)
		signed, _ := signer.Sign(fmt.Appendf(nil, `{"iss":"acme.test","sub":"u","aud":"c","exp":%d,"jti":"j","tenant_id":"t","hops":0,`+
			`"cnf":{"x5t#S256":%q},"act":{"sub":"spiffe://acme.test/node/a","cluster_id":"a"}}`, now.Unix(), trust.Thumbprint(leaf)))
		token, _ := signed.CompactSerialize()
		if _, err := trust.VerifyForward(token, leaf, "c", now); err != nil {
			t.Errorf("%s: got %v, want a valid token", alg, err)
		}
	}
}
