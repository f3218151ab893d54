package trust

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
)

// Admit decides about a verified identity. If it returns an error, the connection is refused.
type Admit func(who ID, leaf *x509.Certificate) error

// Bundles returns the CA certificates, in PEM, against which the nodes of a trust domain are verified, or an error that says why
// none of its nodes may connect now. Bundles are never merged: a certificate signed by one organisation's CA proves nothing about
// another organisation.
type Bundles func(trustDomain string) ([]byte, error)

// config returns what the TLS configurations of all listeners and their callers have in common.
func config() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true}
}

// ClusterServer returns the TLS configuration of the cluster listener. It requires TLS 1.3 and a certificate from this
// organisation's CA whose role is node and which may be used as server and client. Then it calls admit, which may be nil.
func (c *Credentials) ClusterServer(admit Admit) *tls.Config {
	conf := config()
	conf.ClientAuth = tls.RequireAnyClientCert
	conf.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &c.current.Load().cert, nil }
	conf.VerifyConnection = c.verify(c.ownBundle, admit)
	return conf
}

// InquiryServer is like ClusterServer, but it also accepts certificates of the CAs in PEM that retired returns. They prove nothing but which key
// the caller has.
func (c *Credentials) InquiryServer(retired func() []byte) *tls.Config {
	conf := c.ClusterServer(nil)
	conf.VerifyConnection = c.verify(func(domain string) ([]byte, error) {
		bundle, err := c.ownBundle(domain)
		return append(slices.Clone(bundle), retired()...), err
	}, nil)
	return conf
}

// ClusterClient returns the TLS configuration for dialling another node's cluster listener. The server must meet the same
// requirements.
func (c *Credentials) ClusterClient(admit Admit) *tls.Config {
	conf := config()
	conf.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &c.current.Load().cert, nil }
	// DNS names prove nothing here: VerifyConnection checks the chain, the usages and the SPIFFE ID instead.
	conf.InsecureSkipVerify = true
	conf.VerifyConnection = c.verify(c.ownBundle, admit)
	return conf
}

// ownBundle is the Bundles of a cluster, whose nodes are all of one organisation.
func (c *Credentials) ownBundle(domain string) ([]byte, error) {
	if own := c.ID().TrustDomain; domain != own {
		return nil, fault.New(fault.Forbidden, "The remote node belongs to the trust domain %s, expected %s.", domain, own)
	}
	return c.BundlePEM(), nil
}

// JoinServer returns the TLS configuration for the only call that comes without a certificate: a new node, with a join token,
// requests one. The server sends its CA certificate along with its own, so that the caller can compare the fingerprint.
func (c *Credentials) JoinServer() *tls.Config {
	conf := config()
	conf.GetCertificate = c.withAuthority
	return conf
}

// PinnedClient returns the TLS configuration with which a joining node dials. It accepts only a server whose chain contains the
// CA with that fingerprint, and whose own certificate is a node's and is signed by that CA.
func PinnedClient(caFingerprint string, now func() time.Time) *tls.Config {
	if now == nil {
		now = time.Now
	}
	conf := config()
	conf.InsecureSkipVerify = true // VerifyConnection checks the pinned CA instead
	conf.VerifyConnection = func(cs tls.ConnectionState) error {
		for _, ca := range cs.PeerCertificates[1:] {
			if Fingerprint(ca) == caFingerprint {
				pinned := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Raw})
				_, err := VerifyPeer(cs.PeerCertificates, func(string) ([]byte, error) { return pinned, nil }, now())
				return err
			}
		}
		return fault.New(fault.Unauthorized,
			"The server's CA does not match the fingerprint in the token (%.16s…). Check that the address belongs to the "+
				"right cluster. If the CA has been rotated, request a new token.", caFingerprint)
	}
	return conf
}

// FederationServer returns the TLS configuration of the federation listener, which requires TLS 1.3. If a caller sends a
// certificate, it must be that of a node, signed by the CA of the trust domain that it names, and usable as server and client. A
// caller without a certificate is accepted as unauthenticated. The listener's owner must restrict it to the two calls that are open to
// such callers.
//
// The server sends its CA certificate along with its own, so that the holder of an invitation can compare the fingerprint.
func (c *Credentials) FederationServer(bundles Bundles) *tls.Config {
	verify := c.verify(bundles, nil)
	conf := c.JoinServer()
	conf.ClientAuth = tls.RequestClientCert
	conf.NextProtos = []string{"http/1.1"}
	conf.VerifyConnection = func(cs tls.ConnectionState) error {
		if len(cs.PeerCertificates) == 0 {
			return nil
		}
		return verify(cs)
	}
	return conf
}

// withAuthority returns the current certificate, followed by those of the organisation's CAs.
func (c *Credentials) withAuthority(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	m := c.current.Load()
	chain := m.cert
	chain.Certificate = slices.Clone(m.cert.Certificate)
	for block, rest := pem.Decode(m.ca); block != nil; block, rest = pem.Decode(rest) {
		chain.Certificate = append(chain.Certificate, block.Bytes)
	}
	return &chain, nil
}

// FederationClient returns the TLS configuration for calling another organisation's federation listener. The server must meet the
// same requirements, belong to wantDomain and, unless wantStack is "", be that node. The configuration keeps using the
// certificate that is current now, because forward tokens are bound to it; see ForwardSigner.
func (c *Credentials) FederationClient(bundles Bundles, wantDomain, wantStack string) *tls.Config {
	conf := config()
	conf.NextProtos = []string{"http/1.1"}
	conf.Certificates = []tls.Certificate{c.current.Load().cert}
	conf.InsecureSkipVerify = true // as for ClusterClient
	conf.VerifyConnection = c.verify(bundles, func(who ID, _ *x509.Certificate) error {
		if who.TrustDomain != wantDomain {
			return fault.New(fault.Unauthorized, "The server %s does not belong to the trust domain %s.", who, wantDomain)
		}
		if wantStack != "" && who.Name != wantStack {
			return fault.New(fault.Unauthorized, "Connected to the wrong node: got %s, expected %s.", who.Name, wantStack)
		}
		return nil
	})
	return conf
}

func (c *Credentials) verify(bundles Bundles, admit Admit) func(tls.ConnectionState) error {
	return func(cs tls.ConnectionState) error {
		if len(cs.PeerCertificates) == 0 {
			return fault.New(fault.Unauthorized, "The remote side presented no certificate.")
		}
		who, err := VerifyPeer(cs.PeerCertificates, bundles, c.now())
		if err == nil && admit != nil {
			err = admit(who, cs.PeerCertificates[0])
		}
		return err
	}
}

// VerifyPeer verifies the certificates that the other side has sent, and returns the identity in the first. A CA signs nodes directly. The
// others may say which CA has taken the place of one that is trusted; see Authority.Endorse.
func VerifyPeer(shown []*x509.Certificate, bundles Bundles, now time.Time) (ID, error) {
	return verifyChain(shown, bundles, now, slices.Clone)
}

// VerifyIssuer is like VerifyPeer, but ignores all validity periods. It is for a node's own
// certificate and for open connections, and must not authenticate a new caller.
func VerifyIssuer(shown []*x509.Certificate, bundles Bundles) (ID, error) {
	now := time.Now()
	return verifyChain(shown, bundles, now, func(certs []*x509.Certificate) (valid []*x509.Certificate) {
		for _, cert := range certs {
			c := *cert // signatures are checked on the raw bytes, which stay the same
			c.NotBefore, c.NotAfter = now, now
			valid = append(valid, &c)
		}
		return valid
	})
}

// verifyChain verifies the shown certificates at a time, after passing them and the CAs through adjust.
func verifyChain(
	shown []*x509.Certificate, bundles Bundles, now time.Time, adjust func([]*x509.Certificate) []*x509.Certificate,
) (ID, error) {
	shown = adjust(shown)
	leaf := shown[0]
	claimed, err := IDOf(leaf) // only selects the bundle; nothing has been verified yet
	if err != nil {
		return ID{}, err
	}
	if claimed.Role != Node || leaf.IsCA {
		return ID{}, fault.New(fault.Unauthorized,
			"A node certificate is required, but the presented certificate belongs to %s.", claimed)
	}
	bundle, err := bundles(claimed.TrustDomain)
	if err != nil {
		return ID{}, err
	}
	authorities, domain, err := ParseBundle(bundle)
	if err != nil {
		return ID{}, err
	}
	if domain != claimed.TrustDomain {
		return ID{}, fault.New(fault.Unauthorized, "The CA bundle configured for %s belongs to a different trust domain, %s.",
			claimed.TrustDomain, domain)
	}
	authorities, roots := adjust(authorities), x509.NewCertPool()
	for _, ca := range append(authorities, endorsed(authorities, shown[1:], domain, now)...) {
		roots.AddCert(ca)
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage}}); err != nil {
			return ID{}, fault.New(fault.Unauthorized, "Failed to verify the certificate: %v.", err).Because(err)
		}
	}
	return claimed, nil
}
