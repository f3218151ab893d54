package trust

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"net"
	"net/url"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
)

// addHost adds a host name or an IP address to a certificate's template.
func addHost(template *x509.Certificate, host string) {
	if ip := net.ParseIP(host); ip != nil {
		template.IPAddresses = append(template.IPAddresses, ip)
	} else if host != "" {
		template.DNSNames = append(template.DNSNames, host)
	}
}

// permits reports whether the CA's name constraints allow a host.
func (a *Authority) permits(host string) bool {
	nameConstraints := asn1.ObjectIdentifier{2, 5, 29, 30}
	isConstraint := func(e pkix.Extension) bool { return e.Id.Equal(nameConstraints) }
	if !slices.ContainsFunc(a.cert.Extensions, isConstraint) {
		return true
	}

	template := new(x509.Certificate)
	addHost(template, host)
	return a.verifySample(template) == nil
}

// CheckUsable returns an error if nodes would reject every certificate that the CA signs for them.
// It ignores the CA's validity period, because this machine's clock may be wrong.
func (a *Authority) CheckUsable() error {
	sample := ID{TrustDomain: a.trustDomain, Role: Node, Name: "sample"}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth} {
		template := &x509.Certificate{URIs: []*url.URL{sample.uri()}, ExtKeyUsage: []x509.ExtKeyUsage{usage}}
		if err := a.verifySample(template); err != nil {
			return fault.Invalid("ca", "The CA must be allowed to sign client and server certificates for spiffe://%s: %v.",
				a.trustDomain, err)
		}
	}
	return nil
}

// verifySample signs a certificate that never leaves this function, and verifies it. The rules for
// constraints are thus exactly those that nodes apply.
func (a *Authority) verifySample(template *x509.Certificate) error {
	template.SerialNumber = serial()
	template.Subject = pkix.Name{CommonName: "sample"}
	template.NotBefore = a.cert.NotBefore
	template.NotAfter = a.cert.NotAfter

	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, a.key.Public(), a.key)
	if err != nil {
		return err
	}
	sample, err := x509.ParseCertificate(der)
	if err != nil {
		return err
	}

	roots := x509.NewCertPool()
	roots.AddCert(a.cert)
	_, err = sample.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: a.cert.NotBefore, KeyUsages: template.ExtKeyUsage})
	return err
}
