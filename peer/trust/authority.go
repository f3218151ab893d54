package trust

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"math/big"
	"net/url"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
)

const (
	// CertificateLife is how long a node's certificate is valid. It is renewed after two thirds of that time.
	CertificateLife = 90 * 24 * time.Hour
	authorityLife   = 10 * 365 * 24 * time.Hour
	// backdate makes a new certificate valid for peers whose clocks are slow.
	backdate = 5 * time.Minute
)

// APICAName is the common name of the CAs that the command line generates for the API's certificates.
const APICAName = "AgentOS API CA"

// Authority is an organisation's certificate authority: its certificate and its private key, in memory.
type Authority struct {
	trustDomain string
	cert        *x509.Certificate
	key         *ecdsa.PrivateKey
}

// NewAuthority creates an authority for an organisation, with a P-256 key.
func NewAuthority(organization, trustDomain string, now time.Time) (*Authority, error) {
	if !ValidTrustDomain(trustDomain) {
		return nil, fault.Invalid("trust_domain", "The trust domain %q must be lower-case letters, digits, '.', '-' or '_', at most 255 bytes.", trustDomain)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("trust: failed to generate or encode the CA key: %w", err)
	}
	tmpl := &x509.Certificate{
		SerialNumber:          serial(),
		Subject:               pkix.Name{Organization: []string{organization}, CommonName: organization + " AgentOS CA"},
		NotBefore:             now.Add(-backdate),
		NotAfter:              now.Add(authorityLife),
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true,
		URIs:                  []*url.URL{{Scheme: "spiffe", Host: trustDomain}},
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, tmpl, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("trust: failed to create the CA certificate: %w", err)
	}
	return newAuthority(der, key)
}

// OpenAuthority loads an authority from its PEM certificate and PKCS #8 PEM key, whether created by NewAuthority or supplied by
// an operator.
func OpenAuthority(certPEM, keyPEM []byte) (*Authority, error) {
	cert, err := ParseCertificate(certPEM)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(keyPEM)
	if block == nil {
		return nil, fault.Invalid("ca_key", "The CA key must be PEM-encoded.")
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, fault.Invalid("ca_key", "The CA key must be in PKCS #8 format: convert it with 'openssl pkcs8 -topk8 -nocrypt'.")
	}
	key, ok := parsed.(*ecdsa.PrivateKey)
	if !ok || !key.PublicKey.Equal(cert.PublicKey) {
		return nil, fault.Invalid("ca_key", "The CA key must be an ECDSA private key that matches the CA certificate.")
	}
	return newAuthority(cert.Raw, key)
}

func newAuthority(der []byte, key *ecdsa.PrivateKey) (*Authority, error) {
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("trust: failed to create the CA certificate: %w", err)
	}
	domain, err := authorityDomain(cert)
	if err != nil {
		return nil, err
	}
	return &Authority{trustDomain: domain, cert: cert, key: key}, nil
}

// authorityDomain returns the trust domain of a CA certificate, that is, its only URI name, which has no path (X509-SVID
// specification, section 3.2).
func authorityDomain(cert *x509.Certificate) (string, error) {
	if !cert.IsCA || len(cert.URIs) != 1 || cert.URIs[0].Scheme != "spiffe" || strings.Trim(cert.URIs[0].Path, "/") != "" || !ValidTrustDomain(cert.URIs[0].Host) {
		return "", fault.Invalid("ca", "The CA certificate must have CA:TRUE and exactly one URI SAN, spiffe://<trust domain>.")
	}
	return cert.URIs[0].Host, nil
}

// TrustDomainOf returns the trust domain of a CA's PEM certificate.
func TrustDomainOf(certPEM []byte) (string, error) {
	cert, err := ParseCertificate(certPEM)
	if err != nil {
		return "", err
	}
	return authorityDomain(cert)
}

// TrustDomain returns the domain this authority signs for.
func (a *Authority) TrustDomain() string { return a.trustDomain }

// CertificatePEM returns the authority's certificate.
func (a *Authority) CertificatePEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.cert.Raw})
}

// KeyPEM returns the authority's private key. It is a secret: encrypt it with SealKey.Seal before storing it.
func (a *Authority) KeyPEM() ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(a.key)
	if err != nil {
		return nil, fmt.Errorf("trust: failed to generate or encode the CA key: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}

// Request describes the certificate to be issued.
type Request struct {
	ID ID
	// Public is the subject's public key; the private key never leaves the subject.
	Public crypto.PublicKey
	// Hosts are the names and addresses that others dial; only used for nodes. Those that the
	// CA's name constraints forbid are omitted, because they would make the certificate invalid.
	Hosts []string
	// Life is how long the certificate is valid; zero means CertificateLife.
	Life time.Duration
}

// Sign issues a certificate. Nodes may use it as server and client, persons only as client, so that a tool's certificate can
// never be used to run a cluster listener.
func (a *Authority) Sign(r Request, now time.Time) ([]byte, error) {
	if r.ID.TrustDomain != a.trustDomain {
		return nil, fault.New(fault.Forbidden, "Cannot issue the certificate: the trust domain must be %q, got %q.",
			a.trustDomain, r.ID.TrustDomain)
	}
	if _, err := ParseID(r.ID.uri()); err != nil {
		return nil, err
	}
	if key, ok := r.Public.(*ecdsa.PublicKey); !ok || key.Curve != elliptic.P256() {
		return nil, fault.Invalid("csr", "The node key must be ECDSA P-256.")
	}
	if r.Life <= 0 || r.Life > CertificateLife {
		r.Life = CertificateLife
	}
	tmpl := &x509.Certificate{
		SerialNumber:          serial(),
		Subject:               pkix.Name{CommonName: r.ID.Name},
		NotBefore:             now.Add(-backdate),
		NotAfter:              earlier(now.Add(r.Life), a.cert.NotAfter),
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		BasicConstraintsValid: true,
		URIs:                  []*url.URL{r.ID.uri()},
	}
	if r.ID.Role == Node {
		tmpl.ExtKeyUsage = append(tmpl.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
		for _, host := range r.Hosts {
			if a.permits(host) {
				addHost(tmpl, host)
			}
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, a.cert, r.Public, a.key)
	if err != nil {
		return nil, fmt.Errorf("trust: failed to sign the certificate for %s: %w", r.ID, err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), nil
}

// Fingerprint returns the SHA-256 of a certificate, in lower-case hex. Join tokens and invitations pin it.
func Fingerprint(cert *x509.Certificate) string {
	sum := sha256.Sum256(cert.Raw)
	return hex.EncodeToString(sum[:])
}

// ParseCertificate reads one PEM certificate.
func ParseCertificate(certPEM []byte) (*x509.Certificate, error) {
	block, rest := pem.Decode(certPEM)
	if block == nil || block.Type != "CERTIFICATE" || len(strings.TrimSpace(string(rest))) > 0 {
		return nil, fault.Invalid("certificate", "certificate must contain one PEM-encoded certificate.")
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil, fault.Invalid("certificate", "Failed to parse the certificate.").Because(err)
	}
	return cert, nil
}

func serial() *big.Int {
	var b [16]byte
	_, _ = rand.Read(b[:]) // crypto/rand never fails
	b[0] &= 0x7f           // positive, at most 20 octets (RFC 5280, section 4.1.2.2)
	return new(big.Int).SetBytes(b[:])
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
