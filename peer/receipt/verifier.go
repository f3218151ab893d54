package receipt

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/peer/trust"
)

// Expect maps an organisation's name or trust domain to fingerprints of its CAs. That organisation
// must have signed, under one of these CAs or under a successor that they have endorsed.
type Expect map[string][]string

func (e Expect) of(p Party) []string { return slices.Concat(e[p.Organization], e[p.TrustDomain]) }

// Authority is a CA under which an organisation has signed what was verified.
type Authority struct {
	Organization string `json:"organization"`
	TrustDomain  string `json:"trust_domain"`
	Fingerprint  string `json:"fingerprint"`
	// Expected says that an expected fingerprint leads to this CA. Otherwise nothing shows whose it is.
	Expected bool `json:"expected"`
}

// verifier checks signatures against one set of certificates, and collects their CAs.
type verifier struct {
	certs       *Certificates
	expect      Expect
	signers     map[Hash]Signer
	authorities []Authority
}

func newVerifier(certs *Certificates, expect Expect) (*verifier, error) {
	if len(certs.Authorities) > MaxAuthorities {
		return nil, fmt.Errorf("the file contains more than %d CA certificates", MaxAuthorities)
	}
	v := &verifier{certs: certs, expect: expect, signers: map[Hash]Signer{}}
	for _, s := range certs.Signers {
		v.signers[s.ID()] = s
	}
	return v, nil
}

// concerns returns an error if an expected organisation is neither party.
func (v *verifier) concerns(p Parties) error {
	names := []string{p.Origin.Organization, p.Origin.TrustDomain, p.Executor.Organization, p.Executor.TrustDomain}
	for name := range v.expect {
		if !slices.Contains(names, name) {
			return fmt.Errorf("wrong ledger: it belongs to organisations %s and %s, not to the expected organisation %q",
				p.Origin.Organization, p.Executor.Organization, name)
		}
	}
	return nil
}

// signatures verifies a head's signature, and its countersignature if there is one.
func (v *verifier) signatures(h Head, text string, sig *Signature, c *Countersignature) error {
	var signer Signer
	if sig != nil {
		signer = v.signers[sig.Signer]
	}
	if err := signer.VerifyHead(text, sig); err != nil {
		return err
	}
	if err := v.accept(signer, h.Executor); err != nil || c == nil {
		return err
	}
	signer = v.signers[c.Signer]
	if err := signer.VerifyCountersignature(text, c); err != nil {
		return err
	}
	return v.accept(signer, h.Origin)
}

// accept records the CA of a signer whose signature is valid, or returns an error if it isn't the
// expected one.
func (v *verifier) accept(s Signer, by Party) error {
	expected := v.expect.of(by)
	a := Authority{by.Organization, by.TrustDomain, hashOf(string(s.CA)).String(), len(expected) > 0}
	if slices.Contains(v.authorities, a) {
		return nil
	}
	if a.Expected && !v.endorsed(s.CA, expected) {
		return fmt.Errorf("failed to verify the signature of organisation %s: the signer's CA %s does not chain to the expected CA",
			by.Organization, a.Fingerprint)
	}
	v.authorities = append(v.authorities, a)
	return nil
}

// endorsed reports whether the CA has one of the fingerprints, or a chain of endorsements leads from
// such a CA to its key. An endorsement is a CA certificate for the successor's key.
func (v *verifier) endorsed(caDER []byte, fingerprints []string) bool {
	ca, err := x509.ParseCertificate(caDER)
	if err != nil {
		return false
	}
	var trusted, others []*x509.Certificate
	seen := map[string]bool{}
	consider := func(der []byte) {
		if seen[string(der)] || len(der) > MaxCertificateBytes || len(seen) > 2*MaxAuthorities {
			return
		}
		seen[string(der)] = true
		switch cert, err := x509.ParseCertificate(der); {
		case err != nil || !cert.IsCA:
		case slices.Contains(fingerprints, trust.Fingerprint(cert)):
			trusted = append(trusted, cert)
		default:
			others = append(others, cert)
		}
	}
	consider(caDER)
	for _, der := range v.certs.Authorities {
		consider(der)
	}
	for _, s := range v.certs.Signers {
		consider(s.CA)
	}
	for i := 0; i < len(trusted); i++ {
		by := trusted[i]
		if by.Equal(ca) || bytes.Equal(by.RawSubjectPublicKeyInfo, ca.RawSubjectPublicKeyInfo) && ca.CheckSignatureFrom(ca) == nil {
			return true
		}
		others = slices.DeleteFunc(others, func(next *x509.Certificate) bool {
			vouched := bytes.Equal(by.SubjectKeyId, next.AuthorityKeyId) && next.CheckSignatureFrom(by) == nil
			if vouched {
				trusted = append(trusted, next)
			}
			return vouched
		})
	}
	return false
}

// decodeFile decodes a file as editors and shells save it. It refuses unknown and repeated members,
// which a reader might take for verified.
func decodeFile(raw []byte, v any) error {
	text, err := textfile.Decode(raw)
	if err != nil {
		return err
	}

	unknown, err := strictjson.Inspect(text, v, func(_, _ []byte) {})
	switch {
	case err != nil:
		f := fault.Of(err) // its message is about the body of a request
		why := strings.NewReplacer("The body", "the file", "; send a JSON object", "").Replace(strings.TrimSuffix(f.Message, "."))
		if field, _ := f.Details["field"].(string); field != "" && field != "body" {
			why = field + ": " + why
		}
		return errors.New(why)
	case len(unknown) > 0:
		return fmt.Errorf("unknown field %q", unknown[0])
	}
	return nil
}
