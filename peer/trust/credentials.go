package trust

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/internal/fault"
)

// NewKey creates a private key for a node, and also returns it as PKCS #8 PEM.
func NewKey() (*ecdsa.PrivateKey, []byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, fmt.Errorf("trust: failed to generate the node key: %w", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, nil, fmt.Errorf("trust: failed to generate the node key: %w", err)
	}
	return key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}

// Credentials are a node's certificate, its key and its organisation's CA bundle. They can be replaced while listeners are open:
// new connections use the new ones, and existing connections stay open. Credentials are safe for concurrent use.
type Credentials struct {
	now     func() time.Time
	current atomic.Pointer[material]
}

type material struct {
	cert tls.Certificate
	id   ID
	ca   []byte
	// authority is the CA that has signed the certificate, or nil.
	authority *x509.Certificate
}

// NewCredentials validates and returns a node's credentials. now is the clock; nil means time.Now.
func NewCredentials(certPEM, keyPEM, caPEM []byte, now func() time.Time) (*Credentials, error) {
	if now == nil {
		now = time.Now
	}
	c := &Credentials{now: now}
	if err := c.Replace(certPEM, keyPEM, caPEM); err != nil {
		return nil, err
	}
	return c, nil
}

// Replace installs a renewed certificate, which endorsements of its CA may follow. It returns an error and keeps the old one if the bundle doesn't verify the new
// certificate, or if that is for a different identity than the old one, unless that comes from NewWaitingCredentials.
// Validity periods are ignored, because a node needs its expired certificate to get a new one.
func (c *Credentials) Replace(certPEM, keyPEM, caPEM []byte) error {
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return fault.Invalid("certificate", "The certificate does not match the private key.").Because(err)
	}
	shown, err := parseChain(pair.Certificate)
	if err != nil {
		return err
	}
	who, err := VerifyIssuer(shown, func(string) ([]byte, error) { return caPEM, nil })
	if err != nil {
		return err
	}
	if old := c.current.Load(); old != nil && old.id != who && old.id.TrustDomain != waitingDomain {
		return fault.Invalid("certificate", "The new certificate is for %s, but this node is %s.", who, old.id)
	}
	c.current.Store(&material{cert: pair, id: who, ca: caPEM, authority: signerOf(pair.Leaf, caPEM)})
	return nil
}

// parseChain parses the certificates that a node shows.
func parseChain(chain [][]byte) (shown []*x509.Certificate, err error) {
	for _, der := range chain {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fault.Invalid("certificate", "Failed to parse the certificate.").Because(err)
		}
		shown = append(shown, cert)
	}
	return shown, nil
}

// ID returns the node's identity.
func (c *Credentials) ID() ID { return c.current.Load().id }

// BundlePEM returns the organisation's CA certificates, of which the first signs.
func (c *Credentials) BundlePEM() []byte { return c.current.Load().ca }

// CertificatePEM returns the node's certificate, and the endorsements that it came with.
func (c *Credentials) CertificatePEM() []byte { return encodeChain(c.current.Load().cert.Certificate) }

// Announce returns what peers are told about the organisation's CAs.
func (c *Credentials) Announce() Announcement {
	m := c.current.Load()
	return Announcement{Bundle: m.ca, Endorsements: encodeChain(m.cert.Certificate[1:])}
}

func encodeChain(chain [][]byte) (text []byte) {
	for _, der := range chain {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return text
}

// Leaf returns the current certificate.
func (c *Credentials) Leaf() *x509.Certificate { return c.current.Load().cert.Leaf }

// RenewAt returns when the certificate should be replaced: after two thirds of its life, counted from when it was signed.
func (c *Credentials) RenewAt() time.Time {
	leaf := c.Leaf()
	signed := leaf.NotBefore.Add(backdate)
	return signed.Add(leaf.NotAfter.Sub(signed) * 2 / 3)
}

// Valid reports whether the certificate is within its validity period.
func (c *Credentials) Valid() bool { return ValidAt(c.Leaf(), c.now()) }

// ValidAt reports whether a time is within a certificate's validity period.
func ValidAt(cert *x509.Certificate, at time.Time) bool {
	return !at.Before(cert.NotBefore) && !at.After(cert.NotAfter)
}
