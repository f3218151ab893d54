package production

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/peer/trust"
)

// The common names of the generated certificates.
const (
	ownName = "AgentOS API"
	caName  = trust.APICAName
)

// certificateLife is the validity of the API's CA, whose certificates expire with it. It is long
// because only the operator can renew them.
const certificateLife = 10 * 365 * 24 * time.Hour

// ReplaceCAGuide has the steps that give the API a new CA without locking clients out.
const ReplaceCAGuide = `"Replace the API's CA" in docs/how-to/certificates.md`

func newPrivateKey() (string, error) {
	_, keyPEM, err := trust.NewKey()
	return string(keyPEM), err
}

// apiNames returns the names and addresses by which clients on other machines call the API.
func (a Answers) apiNames() []string {
	names := slices.Clone(a.Names)
	for _, id := range a.ids() {
		host, _, _ := net.SplitHostPort(a.address(id, apiPort))
		names = append(names, host)
	}

	slices.Sort(names)
	return slices.Compact(names)
}

// newCA returns the certificate and the key of a new CA, which can only sign for TLS servers.
func (a Answers) newCA(now time.Time) (string, error) {
	key, keyPEM, err := trust.NewKey()
	if err != nil {
		return "", err
	}

	// OpenSSL looks issuers up by name, so two CAs in one client's file need different names.
	subject := pkix.Name{CommonName: caName, Organization: []string{a.Organization}, SerialNumber: rand.Text()}
	template := &x509.Certificate{
		Subject:   subject,
		NotBefore: now.Add(-time.Hour), NotAfter: now.Add(certificateLife),
		KeyUsage: x509.KeyUsageCertSign, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		BasicConstraintsValid: true, IsCA: true, MaxPathLenZero: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return "", fmt.Errorf("failed to create the API's CA: %w", err)
	}
	return encodeCertificate(der) + string(keyPEM), nil
}

// certificate returns a certificate of the API for all nodes, followed by that of the CA in dir. A
// client that trusts this text therefore also trusts later certificates with more names.
func (a Answers) certificate(dir string, now time.Time) (string, error) {
	key, err := readPrivateKey(filepath.Join(dir, APIKey))
	if err != nil {
		return "", err
	}
	ca, err := readCA(filepath.Join(dir, APICA))
	if err != nil {
		return "", err
	}
	return ca.sign(key.Public(), a.Organization, a.apiNames(), now)
}

// CertificateWarning names the hosts that the API's certificate in dir lacks, and says how to add
// them. It returns "" if the certificate has them all.
func CertificateWarning(dir string, a Answers) (string, error) {
	file := filepath.Join(dir, APICertificate)
	der, err := readPEM(file, "certificate")
	if err != nil {
		return "", err
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}

	missing := slices.DeleteFunc(a.apiNames(), func(name string) bool { return leaf.VerifyHostname(name) == nil })
	if len(missing) == 0 {
		return "", nil
	}
	return fmt.Sprintf("%s is not valid for %s; %s", file, strings.Join(missing, ", "), reissueAdvice(dir, leaf)), nil
}

// reissueAdvice says how to replace a certificate so that clients keep trusting every node.
func reissueAdvice(dir string, leaf *x509.Certificate) string {
	if leaf.Subject.CommonName != ownName {
		return "for clients that connect there, get a new certificate from your CA"
	}
	if leaf.Issuer.CommonName == ownName {
		return "it is self-signed, so clients would reject a regenerated one: follow " + ReplaceCAGuide
	}

	caFile := filepath.Join(dir, APICA)
	ca, err := readCA(caFile)
	if err != nil || !ca.Signed(leaf) {
		return "restore " + caFile + ", which signed it, and run this command again"
	}
	return "delete it to regenerate it; clients need no change"
}

func readCA(file string) (*CA, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, err
	}
	return ParseCA(file, text)
}

func readPrivateKey(file string) (crypto.Signer, error) {
	der, err := readPEM(file, "key")
	if err != nil {
		return nil, err
	}
	parsed, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}

	key, ok := parsed.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("the private key in %s must be an RSA, ECDSA or Ed25519 key", file)
	}
	return key, nil
}

// readPEM returns the content of a file's first PEM block. what names that content in the error.
func readPEM(file, what string) ([]byte, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, err
	}

	block, _ := pem.Decode(text)
	if block == nil {
		return nil, fmt.Errorf("%s must contain a %s in PEM format", file, what)
	}
	return block.Bytes, nil
}

func encodeCertificate(der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}
