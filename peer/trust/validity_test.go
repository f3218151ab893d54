package trust_test

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/peer/trust/trusttest"
)

// A node loads its own certificate whatever its dates. Until it has a valid one, it signs nothing and
// other organisations refuse it.
func TestCredentials_OutsideValidity(t *testing.T) {
	acme, other := trusttest.New(t, "acme.test"), trusttest.New(t, "acme.test")
	for name, days := range map[string]int{"expired": -400, "not valid yet": 70, "after the CA's end": 5000} {
		t.Run(name, func(t *testing.T) {
			cert, key := acme.Issue(acme.ID(trust.Node, "stk_a"), time.Now().AddDate(0, 0, days), 0)
			if _, err := trust.NewCredentials(cert, key, other.CA.CertificatePEM(), nil); err == nil {
				t.Error("the certificate is loaded with another CA")
			}
			c, err := trust.NewCredentials(cert, key, acme.CA.CertificatePEM(), nil)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := c.Sign([]byte("statement")); err == nil || c.Valid() {
				t.Errorf("valid: %t, signing: %v", c.Valid(), err)
			}
			bundle := func(string) ([]byte, error) { return acme.CA.CertificatePEM(), nil }
			if _, err := trust.VerifyPeer([]*x509.Certificate{c.Leaf()}, bundle, time.Now()); err == nil {
				t.Error("a peer accepts the certificate")
			}
		})
	}
}
