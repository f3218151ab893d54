package trust

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
)

const (
	// maxAuthorities limits the CA certificates of one organisation: the one that signs, and former ones that are still trusted.
	maxAuthorities = 8
	// MaxEndorsements is the maximum number of endorsements that a certificate comes with. Each costs a verification, before anybody is
	// authenticated.
	MaxEndorsements = 4
)

// ParseBundle parses the CA certificates of an organisation, of which the first signs. All of them must be of one trust domain.
func ParseBundle(caPEM []byte) (authorities []*x509.Certificate, trustDomain string, err error) {
	for block, rest := pem.Decode(caPEM); block != nil; block, rest = pem.Decode(rest) {
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, "", fault.Invalid("ca", "Failed to parse a certificate in the CA bundle.").Because(err)
		}
		of, err := authorityDomain(cert)
		if err != nil {
			return nil, "", err
		}
		if trustDomain != "" && of != trustDomain {
			return nil, "", fault.Invalid("ca", "All certificates in a CA bundle must have the same trust domain; found %s and %s.",
				trustDomain, of)
		}
		trustDomain = of
		if authorities = append(authorities, cert); len(authorities) > maxAuthorities {
			return nil, "", fault.Invalid("ca", "A CA bundle must contain at most %d certificates.", maxAuthorities)
		}
	}
	if len(authorities) == 0 {
		return nil, "", fault.Invalid("ca", "A CA bundle must contain at least one certificate.")
	}
	return authorities, trustDomain, nil
}

// Announcement is what an organisation's own nodes say about its CAs.
type Announcement struct {
	// Bundle are the CA certificates in PEM, of which the first signs. Endorsements are those of Authority.Endorse.
	Bundle, Endorsements []byte
}

// Follow returns what the bundle of an organisation becomes by an announcement of its nodes; it is known if that changes nothing. A node alone
// can't make its organisation's CA another one, because a CA that is trusted already has to vouch for it. An announcement also only ever takes
// away former CAs, so that one from before the latest renewal, by a node that is behind the others, changes nothing.
func Follow(known []byte, a Announcement, now time.Time) ([]byte, error) {
	trusted, domain, err := ParseBundle(known)
	if err != nil {
		return known, err
	}
	announced, of, err := ParseBundle(a.Bundle)
	if err != nil {
		return known, err
	}
	signs := announced[0]
	is := func(one *x509.Certificate) func(*x509.Certificate) bool { return one.Equal }
	if slices.ContainsFunc(trusted[1:], is(signs)) {
		return known, nil
	}
	if !signs.Equal(trusted[0]) {
		if now.Before(signs.NotBefore) || now.After(signs.NotAfter) {
			return known, fault.Invalid("ca", "The new CA certificate of %s has expired or is not yet valid.", domain)
		}
		vouched := func(ca *x509.Certificate) bool {
			return bytes.Equal(ca.RawSubjectPublicKeyInfo, signs.RawSubjectPublicKeyInfo) && signs.CheckSignatureFrom(signs) == nil
		}
		endorsements, _, _ := ParseBundle(a.Endorsements)
		if of != domain || !slices.ContainsFunc(endorsed(trusted, endorsements, domain, now), vouched) {
			return known, fault.New(fault.Forbidden,
				"Cannot trust the new CA of %s: it must be cross-signed by the organisation's currently trusted CA.", domain)
		}
	}
	next := EncodeBundle(signs)
	for _, former := range announced[1:] {
		if slices.ContainsFunc(trusted, is(former)) {
			next = append(next, EncodeBundle(former)...)
		}
	}
	if bytes.Equal(next, EncodeBundle(trusted...)) {
		return known, nil
	}
	return next, nil
}

// BundleFingerprint returns the fingerprint of the CA that signs, which is the first of a bundle.
func BundleFingerprint(caPEM []byte) (string, error) {
	authorities, _, err := ParseBundle(caPEM)
	if err != nil {
		return "", err
	}
	return Fingerprint(authorities[0]), nil
}

// EncodeBundle returns CA certificates in PEM.
func EncodeBundle(authorities ...*x509.Certificate) (caPEM []byte) {
	for _, ca := range authorities {
		caPEM = append(caPEM, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Raw})...)
	}
	return caPEM
}

// Endorse returns a certificate in PEM with which this CA, which is about to be replaced, vouches for its successor. Nodes show it
// together with the certificates that the successor signs, so that those are accepted also where only this CA is known yet.
func (a *Authority) Endorse(next *Authority, now time.Time) ([]byte, error) {
	if next.trustDomain != a.trustDomain {
		return nil, fault.New(fault.Forbidden, "The new CA must have the trust domain %q, not %q.", a.trustDomain, next.trustDomain)
	}
	tmpl := *next.cert
	tmpl.SerialNumber, tmpl.NotBefore, tmpl.NotAfter = serial(), now.Add(-backdate), earlier(a.cert.NotAfter, next.cert.NotAfter)
	tmpl.AuthorityKeyId, tmpl.SignatureAlgorithm = a.cert.SubjectKeyId, x509.UnknownSignatureAlgorithm // that of this CA's key
	der, err := x509.CreateCertificate(rand.Reader, &tmpl, a.cert, next.cert.PublicKey, a.key)
	if err != nil {
		return nil, fmt.Errorf("trust: failed to cross-sign the new CA: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), nil
}

// endorsed returns the CA certificates among those that the other side has shown for which a trusted CA vouches. If a CA has been replaced more
// than once, each endorsement follows the one that it builds on.
//
// X.509 would call them intermediate CAs, which these CAs don't allow (MaxPathLenZero). That rule is about who may sign, and an
// endorsement only ever names the CA that takes the place of its signer, in the same trust domain.
func endorsed(trusted, shown []*x509.Certificate, trustDomain string, now time.Time) (more []*x509.Certificate) {
	for _, ca := range shown[:min(len(shown), maxAuthorities+MaxEndorsements)] {
		known := func(t *x509.Certificate) bool { return t.Equal(ca) }
		if slices.ContainsFunc(trusted, known) || now.Before(ca.NotBefore) || now.After(ca.NotAfter) {
			continue
		}
		if of, err := authorityDomain(ca); err != nil || of != trustDomain {
			continue
		}
		vouches := func(t *x509.Certificate) bool {
			return bytes.Equal(t.SubjectKeyId, ca.AuthorityKeyId) && !now.After(t.NotAfter) && ca.CheckSignatureFrom(t) == nil
		}
		if slices.ContainsFunc(trusted, vouches) || slices.ContainsFunc(more, vouches) {
			more = append(more, ca)
		}
	}
	return more
}
