package trust

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/nexixai/agentos/internal/fault"
)

// Signature is a node's signature of a statement, with everything that is needed to check it years later: the node's certificate, which has
// expired by then, and that of the CA, both in DER.
type Signature struct {
	Value       []byte `json:"value"`
	Certificate []byte `json:"certificate"`
	CA          []byte `json:"ca"`
}

// Sign signs a statement as this node. The statement has to begin with what it is, so that nobody can take it for another.
func (c *Credentials) Sign(statement []byte) (Signature, error) {
	now := c.current.Load()
	ca := now.authority
	key, ok := now.cert.PrivateKey.(*ecdsa.PrivateKey)
	if !ok || ca == nil {
		return Signature{}, errors.New("trust: this node has no certificate to sign with")
	}
	if !ValidAt(now.cert.Leaf, c.now()) { // the signature would be stored, and never verify
		return Signature{}, fault.New(fault.Unavailable,
			"This node can't create signatures until it has renewed its certificate.").With("service", "ca")
	}
	sum := sha256.Sum256(statement)
	value, err := key.Sign(rand.Reader, sum[:], crypto.SHA256)
	if err != nil {
		return Signature{}, fmt.Errorf("trust: failed to sign with the node key: %w", err)
	}
	return Signature{Value: value, Certificate: now.cert.Leaf.Raw, CA: ca.Raw}, nil
}

// Authority returns the fingerprint of the CA that has signed this node's certificate, or "" if it has none yet.
func (c *Credentials) Authority() string {
	if ca := c.current.Load().authority; ca != nil {
		return Fingerprint(ca)
	}
	return ""
}

// signerOf returns the CA of a bundle that has signed a certificate, or nil.
func signerOf(leaf *x509.Certificate, bundle []byte) *x509.Certificate {
	for block, rest := pem.Decode(bundle); block != nil; block, rest = pem.Decode(rest) {
		if ca, err := x509.ParseCertificate(block.Bytes); err == nil && leaf.CheckSignatureFrom(ca) == nil {
			return ca
		}
	}
	return nil
}

// Verify checks that a node signed the statement, with a certificate that was valid at the given time. It returns the node, and the fingerprint of the
// CA that vouches for it: the caller has to know that CA, because everybody can create one.
func (s Signature) Verify(statement []byte, at time.Time) (node ID, ca string, err error) {
	leaf, err := x509.ParseCertificate(s.Certificate)
	if err != nil {
		return ID{}, "", fault.New(fault.Unauthorized, "Failed to parse the signer's certificate.").Because(err)
	}
	root, err := x509.ParseCertificate(s.CA)
	if err != nil {
		return ID{}, "", fault.New(fault.Unauthorized, "Failed to parse the signer's CA certificate.").Because(err)
	}
	bundle := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.CA})
	node, err = VerifyPeer([]*x509.Certificate{leaf}, func(string) ([]byte, error) { return bundle, nil }, at)
	if err != nil {
		return ID{}, "", err
	}
	_, algorithm, err := algorithms(leaf)
	if err != nil {
		return ID{}, "", fault.New(fault.Unauthorized, "Node %s can't sign: %v.", node, err)
	}
	if leaf.CheckSignature(algorithm, statement, s.Value) != nil {
		return ID{}, "", fault.New(fault.Unauthorized, "The signature of node %s does not match the signed content.", node)
	}
	return node, Fingerprint(root), nil
}

// CheckSignature returns a function that checks a Signature in JSON and returns the fingerprint of the signer's CA, which has to be among cas. If there
// are none, every CA will do, and somebody has to compare the fingerprint.
func CheckSignature(cas ...string) func(statement []byte, signature json.RawMessage, at time.Time) (string, error) {
	return func(statement []byte, signature json.RawMessage, at time.Time) (string, error) {
		var s Signature
		if err := json.Unmarshal(signature, &s); err != nil {
			return "", fault.New(fault.Unauthorized, "Failed to parse the signature.").Because(err)
		}
		_, by, err := s.Verify(statement, at)
		if err == nil && len(cas) > 0 && !slices.Contains(cas, by) {
			err = fault.New(fault.Unauthorized, "The signer's CA is not trusted: got fingerprint %s, expected %s.",
				by, strings.Join(cas, " or "))
		}
		return by, err
	}
}

// algorithms returns the only algorithm that a certificate's key may use, for tokens and for
// statements. A token's own alg is compared with it, but never determines it.
func algorithms(leaf *x509.Certificate) (jose.SignatureAlgorithm, x509.SignatureAlgorithm, error) {
	switch key := leaf.PublicKey.(type) {
	case *ecdsa.PublicKey: // releases have verified statements with SHA-256 on every curve
		byCurve := map[int]jose.SignatureAlgorithm{256: jose.ES256, 384: jose.ES384, 521: jose.ES512}
		if token, ok := byCurve[key.Params().BitSize]; ok {
			return token, x509.ECDSAWithSHA256, nil
		}
	case ed25519.PublicKey:
		return jose.EdDSA, x509.PureEd25519, nil
	case *rsa.PublicKey:
		if bits := key.N.BitLen(); bits >= 2048 && bits <= 8192 {
			return jose.RS256, x509.SHA256WithRSA, nil
		}
	}
	return "", 0, errors.New("the certificate's key must be P-256, P-384, P-521, Ed25519, or RSA of 2048 to 8192 bits")
}

// Algorithm names how the holder of a certificate in DER signs statements. ES256 stands for ECDSA
// with SHA-256 on any curve.
func Algorithm(certificate []byte) string {
	if leaf, err := x509.ParseCertificate(certificate); err == nil && leaf.PublicKeyAlgorithm != x509.ECDSA {
		name, _, _ := algorithms(leaf)
		return string(name)
	}
	return string(jose.ES256)
}
