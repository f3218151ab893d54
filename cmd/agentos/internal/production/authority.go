package production

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/peer/trust"
)

// TrustFile is the name of the file with which clients verify all members.
const TrustFile = "api-ca.crt"

// CA signs certificates of the API.
type CA struct {
	pair tls.Certificate
	file string
}

// NewCA returns the certificate and the key of a new CA, in PEM.
func NewCA(organization string) ([]byte, error) {
	text, err := Answers{Organization: organization}.newCA(time.Now())
	return []byte(text), err
}

// ParseCA parses a CA's certificate and key. file names them in errors.
func ParseCA(file string, text []byte) (*CA, error) {
	text, err := textfile.Text(file, text)
	if err != nil {
		return nil, err
	}

	pair, err := tls.X509KeyPair(text, text)
	if err != nil {
		return nil, fmt.Errorf("%s must contain a CA's certificate and its key: %w", file, err)
	}
	return &CA{pair: pair, file: file}, nil
}

// Certificate returns the CA's certificate, which is no secret, in PEM.
func (ca *CA) Certificate() []byte { return []byte(encodeCertificate(ca.pair.Leaf.Raw)) }

// Signed reports whether the CA has signed a certificate.
func (ca *CA) Signed(leaf *x509.Certificate) bool {
	return leaf.CheckSignatureFrom(ca.pair.Leaf) == nil
}

// Issue returns a new key, and its certificate followed by the CA's, in PEM.
func (ca *CA) Issue(organization string, names []string) (chain, key []byte, err error) {
	if !ca.pair.Leaf.IsCA {
		return nil, nil, fmt.Errorf("%s must begin with a CA's certificate", ca.file)
	}

	private, key, err := trust.NewKey()
	if err != nil {
		return nil, nil, err
	}

	text, err := ca.sign(private.Public(), organization, names, time.Now())
	return []byte(text), key, err
}

// sign returns a certificate for these names and loopback, followed by that of the CA.
func (ca *CA) sign(public crypto.PublicKey, organization string, names []string, now time.Time) (string, error) {
	issuer := ca.pair.Leaf
	if now.After(issuer.NotAfter) {
		return "", fmt.Errorf("the CA in %s has expired; follow %s", ca.file, ReplaceCAGuide)
	}

	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: ownName, Organization: []string{organization}},
		NotBefore: now.Add(-time.Hour), NotAfter: issuer.NotAfter,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		BasicConstraintsValid: true,
	}

	names = slices.Concat(names, []string{"127.0.0.1", "localhost"})
	for i, name := range names {
		names[i] = strings.TrimSuffix(name, ".") // RFC 5280, section 4.2.1.6, allows no final dot
	}

	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}

	der, err := x509.CreateCertificate(rand.Reader, template, issuer, public, ca.pair.PrivateKey)
	if err != nil {
		return "", fmt.Errorf("failed to create the API's certificate: %w", err)
	}
	return encodeCertificate(der) + encodeCertificate(issuer.Raw), nil
}

// Chain is the API's certificate, followed by those of its issuers. It is never empty.
type Chain []*x509.Certificate

// ParseChain returns the certificates in a text, which may also have a key. file names it in errors.
func ParseChain(file string, text []byte) (Chain, error) {
	var chain Chain
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}

		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		chain = append(chain, certificate)
	}

	if len(chain) == 0 {
		return nil, fmt.Errorf("%s must contain a certificate in PEM format", file)
	}
	return chain, nil
}

// PEM returns the certificates, without any key.
func (c Chain) PEM() (text []byte) {
	for _, certificate := range c {
		text = append(text, encodeCertificate(certificate.Raw)...)
	}
	return text
}

// Trusted returns the certificates that a client needs. With a generated CA, that is the CA's alone,
// because Java's keytool imports only the first certificate of a file.
func (c Chain) Trusted() Chain {
	if c.Generated() && len(c) > 1 {
		return c[1:]
	}
	return c
}

// Generated reports whether the certificate is from a generated CA, or is the self-signed one of an
// earlier release. Any other is a company's own.
func (c Chain) Generated() bool {
	return c[0].Issuer.CommonName == caName || c[0].Subject.CommonName == ownName
}

// Names returns the host names and addresses for which the certificate is valid.
func (c Chain) Names() []string {
	names := slices.Clone(c[0].DNSNames)
	for _, ip := range c[0].IPAddresses {
		names = append(names, ip.String())
	}
	return names
}

// NewKey returns the text of a new seal key or gossip key.
func NewKey() ([]byte, error) {
	text, err := newKey()
	return []byte(text), err
}
