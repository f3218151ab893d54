package harness

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Authority is a CA whose key the test has.
type Authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	// CertFile and KeyFile are the files for a node's --ca-cert-file and --ca-key-file.
	CertFile, KeyFile string
}

// NewAuthority creates a CA for a trust domain.
func NewAuthority(tb testing.TB, domain string) *Authority {
	tb.Helper()
	return NewDatedAuthority(tb, domain, time.Now().Add(-time.Hour), time.Now().Add(24*time.Hour))
}

// NewDatedAuthority is like NewAuthority, with the CA's validity period.
// With permitted, it may sign only for host names in those DNS domains.
func NewDatedAuthority(tb testing.TB, domain string, from, until time.Time, permitted ...string) *Authority {
	tb.Helper()
	key := must(tb)(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	tmpl := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "a test's CA"}, NotBefore: from, NotAfter: until,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign, IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		URIs: []*url.URL{{Scheme: "spiffe", Host: domain}}, PermittedDNSDomains: permitted,
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, tmpl, key.Public(), key)
	if err != nil {
		tb.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		tb.Fatal(err)
	}
	pkcs8, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		tb.Fatal(err)
	}
	dir := tb.TempDir()
	a := &Authority{cert: cert, key: key, CertFile: filepath.Join(dir, "ca.crt"), KeyFile: filepath.Join(dir, "ca.key")}
	for name, block := range map[string]*pem.Block{a.CertFile: {Type: "CERTIFICATE", Bytes: der}, a.KeyFile: {Type: "PRIVATE KEY", Bytes: pkcs8}} {
		if err := os.WriteFile(name, pem.EncodeToMemory(block), 0o600); err != nil {
			tb.Fatal(err)
		}
	}
	return a
}

func must(tb testing.TB) func(*ecdsa.PrivateKey, error) *ecdsa.PrivateKey {
	return func(k *ecdsa.PrivateKey, err error) *ecdsa.PrivateKey {
		tb.Helper()
		if err != nil {
			tb.Fatal(err)
		}
		return k
	}
}

// Identity describes the contents of a certificate.
type Identity struct {
	URIs []string
	// Hosts are DNS names and IP addresses.
	Hosts  []string
	Usages []x509.ExtKeyUsage
	// Until is the expiry time; zero means in an hour.
	Until time.Time
	// Self makes the certificate self-signed.
	Self bool
}

// Issue creates a key and a certificate for it.
func (a *Authority) Issue(tb testing.TB, id Identity) *tls.Certificate {
	tb.Helper()
	key := must(tb)(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	if id.Until.IsZero() {
		id.Until = time.Now().Add(time.Hour)
	}
	tmpl := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: "a stranger"}, NotBefore: time.Now().Add(-2 * time.Hour), NotAfter: id.Until,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: id.Usages, BasicConstraintsValid: true,
	}
	for _, text := range id.URIs {
		u, err := url.Parse(text)
		if err != nil {
			tb.Fatal(err)
		}
		tmpl.URIs = append(tmpl.URIs, u)
	}
	for _, host := range id.Hosts {
		if ip := net.ParseIP(host); ip != nil {
			tmpl.IPAddresses = append(tmpl.IPAddresses, ip)
		} else {
			tmpl.DNSNames = append(tmpl.DNSNames, host)
		}
	}
	parent, signer := a.cert, a.key
	if id.Self {
		parent, signer = tmpl, key
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, parent, key.Public(), signer)
	if err != nil {
		tb.Fatal(err)
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

// Redate shifts the validity period of a stopped node's certificate, which a has signed. The node then
// has the certificate that a long time switched off, or a start with a wrong clock, would leave.
func (a *Authority) Redate(tb testing.TB, n *Node, shift time.Duration) {
	tb.Helper()
	leaf := n.Certificate(tb).Leaf
	leaf.NotBefore, leaf.NotAfter = leaf.NotBefore.Add(shift), leaf.NotAfter.Add(shift)
	der, err := x509.CreateCertificate(rand.Reader, leaf, a.cert, leaf.PublicKey, a.key)
	if err == nil {
		text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
		err = os.WriteFile(filepath.Join(n.DataDir, "trust", "node.crt"), text, 0o600)
	}
	if err != nil {
		tb.Fatal(err)
	}
}

// Certificate returns the certificate that the node presents to its peers, with its private key.
func (n *Node) Certificate(tb testing.TB) *tls.Certificate {
	tb.Helper()
	return shown(tb, n.DataDir)
}

// Certificate returns the certificate that the node presents to its peers, with its private key.
func (n *AccessNode) Certificate(tb testing.TB) *tls.Certificate {
	tb.Helper()
	return shown(tb, n.DataDir)
}

func shown(tb testing.TB, dataDir string) *tls.Certificate {
	tb.Helper()
	c, err := tls.LoadX509KeyPair(filepath.Join(dataDir, "trust", "node.crt"), filepath.Join(dataDir, "trust", "node.key"))
	if err != nil {
		tb.Fatal(err)
	}
	return &c
}
