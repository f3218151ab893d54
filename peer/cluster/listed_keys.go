package cluster

import (
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"

	"github.com/nexixai/agentos/peer/trust"
)

func admitAll(trust.ID, *x509.Certificate) error { return nil }

// acceptListedKeys makes conf authenticate a node by the key that the member list has for it, and
// leaves the decision to admit. The handshake proves that the node has the private key. So no clock
// and no missed replacement of the CA can separate members. All other nodes are verified as before.
func (t *Transport) acceptListedKeys(conf *tls.Config, admit trust.Admit) *tls.Config {
	verify := conf.VerifyConnection
	conf.VerifyConnection = func(cs tls.ConnectionState) error {
		if len(cs.PeerCertificates) > 0 {
			if who, ok := t.listedKey(cs.PeerCertificates[0]); ok {
				return admit(who, cs.PeerCertificates[0])
			}
		}
		return verify(cs)
	}
	return conf
}

// listedKey returns the node that a certificate names, and whether the member list has its key.
func (t *Transport) listedKey(leaf *x509.Certificate) (trust.ID, bool) {
	who, err := trust.IDOf(leaf)
	pub, ok := leaf.PublicKey.(*ecdsa.PublicKey)
	if err != nil || !ok || t.o.Key == nil || who.Role != trust.Node || who.TrustDomain != t.o.Credentials.ID().TrustDomain {
		return who, false
	}
	key, err := KeyHash(pub)
	return who, err == nil && key == t.o.Key(who.Name)
}
