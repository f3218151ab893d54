package receipt

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/trust"
)

// The DSSE payload types of what is signed.
const (
	headType     = "application/vnd.agentos.ledger-head.v1+json"
	verdictType  = "application/vnd.agentos.ledger-countersignature.v1+json"
	manifestType = "application/vnd.agentos.ledger-export.v1+json"
)

// pae returns the pre-authentication encoding of DSSE.
func pae(payloadType, payload string) []byte {
	return fmt.Appendf(nil, "DSSEv1 %d %s %d %s", len(payloadType), payloadType, len(payload), payload)
}

// Key signs as a node. *trust.Credentials implements it.
type Key interface {
	Sign(message []byte) (trust.Signature, error)
}

// Signature is a node's signature. It refers to the node's certificates, which are stored once.
type Signature struct {
	Signer Hash   `json:"signer"` // Signer.ID
	Value  []byte `json:"value"`
}

// Signer is a node's certificate and that of its CA, in DER.
type Signer struct {
	Certificate []byte `json:"certificate"`
	CA          []byte `json:"ca"`
}

// MaxCertificateBytes limits a certificate in DER.
const MaxCertificateBytes = 16 << 10

// ID returns the hash by which signatures refer to s.
func (s Signer) ID() Hash { return hashOf(string(s.Certificate) + string(s.CA)) }

// In reports whether the signer's CA is in a bundle of CA certificates in PEM.
func (s Signer) In(bundle []byte) bool {
	authorities, _, _ := trust.ParseBundle(bundle)
	return slices.ContainsFunc(authorities, func(ca *x509.Certificate) bool { return string(ca.Raw) == string(s.CA) })
}

func sign(key Key, payloadType, payload string) (Signature, Signer, error) {
	s, err := key.Sign(pae(payloadType, payload))
	signer := Signer{Certificate: s.Certificate, CA: s.CA}
	return Signature{Signer: signer.ID(), Value: s.Value}, signer, err
}

// verify checks that sig is by s, a node of the party. The certificate must not have expired at the
// given time. It may be younger, because a page can be signed, or signed anew, long after it was made.
func (s Signer) verify(sig Signature, payloadType, payload string, by Party, at time.Time) error {
	if max(len(s.Certificate), len(s.CA)) > MaxCertificateBytes || s.ID() != sig.Signer {
		return fmt.Errorf("failed to verify the signature of organisation %s: the signing certificate is missing or was altered (signers)",
			by.Organization)
	}
	for _, der := range [][]byte{s.Certificate, s.CA} {
		if cert, err := x509.ParseCertificate(der); err == nil && cert.NotBefore.After(at) {
			at = cert.NotBefore
		}
	}
	signature := trust.Signature{Value: sig.Value, Certificate: s.Certificate, CA: s.CA}
	node, _, err := signature.Verify(pae(payloadType, payload), at)
	if err != nil {
		why := strings.TrimSuffix(fault.Of(err).Message, ".")
		return fmt.Errorf("the signature of organisation %s is not valid (%s)", by.Organization, why)
	}
	if node.TrustDomain != by.TrustDomain {
		return fmt.Errorf("the signing node %s does not belong to the expected trust domain %s", node, by.TrustDomain)
	}
	return nil
}

// Sign sets the executor's signature, and returns the certificates that it refers to.
func (p *Page) Sign(key Key) (Signer, error) {
	sig, signer, err := sign(key, headType, p.Head)
	if err == nil {
		p.Signature = &sig
	}
	return signer, err
}

// VerifyHead checks that sig is a signature of the encoded head by s, a node of the head's executor.
// Anybody can create a CA, so the caller must also know the signer's: see Signer.In.
func (s Signer) VerifyHead(head string, sig *Signature) error {
	h, err := DecodeHead(head)
	if err != nil {
		return err
	}
	if sig == nil {
		return fmt.Errorf("the ledger page is missing the signature of organisation %s", h.Executor.Organization)
	}
	return s.verify(*sig, headType, head, h.Executor, h.Time)
}

// Dispute says that the origin doesn't accept a line.
type Dispute struct {
	Position int `json:"position"` // on the page, from 0
	// Reason is the name of the member that differs (Line.Diff), or one of the Reason constants.
	// Readers accept any word of up to 32 lower-case letters, digits and underscores.
	Reason string `json:"reason"`
}

// The reasons for a dispute, besides the name of a member.
const (
	ReasonMalformed  = "malformed"  // the line doesn't decode
	ReasonUnknown    = "unknown"    // the origin sent no such run
	ReasonRepeated   = "repeated"   // the run already has a line
	ReasonSuperseded = "superseded" // the origin had given the run up
	ReasonRestored   = "restored"   // a restore has lost the origin's record; the line is Unsettled
	ReasonVoid       = "void"       // the origin had lost the run; the line is Void
	ReasonAdjustment = "adjustment" // the origin has not proposed this adjustment
	ReasonStatement  = "statement"  // the statement's sums are not the origin's
)

// Countersignature is the origin's answer to a page: it accepts every line but the disputed ones.
type Countersignature struct {
	Disputes []Dispute `json:"disputes,omitempty"` // by ascending position
	Signature
}

// verdict returns what a countersignature signs.
func verdict(head string, disputes []Dispute) string {
	return encode(struct {
		Head     Hash      `json:"head"`
		Disputes []Dispute `json:"disputes,omitempty"`
	}{hashOf(head), disputes})
}

// Countersign signs the hash of an encoded head and the disputes, as the origin.
func Countersign(key Key, head string, disputes []Dispute) (*Countersignature, Signer, error) {
	sig, signer, err := sign(key, verdictType, verdict(head, disputes))
	if err != nil {
		return nil, Signer{}, err
	}
	return &Countersignature{Disputes: disputes, Signature: sig}, signer, nil
}

// VerifyCountersignature checks that c answers the encoded head and is by s, a node of the head's
// origin. The caller must also know the signer's CA: see Signer.In.
func (s Signer) VerifyCountersignature(head string, c *Countersignature) error {
	h, err := DecodeHead(head)
	if err != nil {
		return err
	}
	if c == nil {
		return fmt.Errorf("the ledger page is missing the countersignature of organisation %s", h.Origin.Organization)
	}
	last := -1
	for _, d := range c.Disputes {
		word := d.Reason != "" && len(d.Reason) <= 32 && strings.Trim(d.Reason, "abcdefghijklmnopqrstuvwxyz0123456789_") == ""
		if d.Position <= last || d.Position >= h.Count || !word {
			return errors.New("the ledger page has an invalid list of disputed lines")
		}
		last = d.Position
	}
	return s.verify(c.Signature, verdictType, verdict(head, c.Disputes), h.Origin, h.Time)
}

// State returns the state of the line at a position, and the reason if it is disputed. c may be nil.
func (c *Countersignature) State(position int) (state State, reason string) {
	if c == nil {
		return Unsettled, ""
	}
	i, found := slices.BinarySearchFunc(c.Disputes, position, func(d Dispute, at int) int { return d.Position - at })
	if found {
		return StateOf(c.Disputes[i].Reason), c.Disputes[i].Reason
	}
	return Agreed, ""
}

// StateOf returns the state of a line that the origin doesn't accept for a reason.
func StateOf(reason string) State {
	switch reason {
	case ReasonRestored:
		return Unsettled
	case ReasonVoid:
		return Void
	}
	return Disputed
}

// node returns the identity in the signer's certificate, unverified, or the zero ID.
func (s Signer) node() (node trust.ID) {
	if cert, err := x509.ParseCertificate(s.Certificate); err == nil {
		node, _ = trust.IDOf(cert)
	}
	return node
}

// MaxAuthorities limits Certificates.Authorities.
const MaxAuthorities = 128

// Certificates are what a verifier needs besides the two fingerprints.
type Certificates struct {
	// Signers are those that the signatures refer to.
	Signers []Signer `json:"signers"`
	// Authorities are former CA certificates of both organisations, and the endorsements with which
	// each CA vouched for its successor, in DER. They lead from an old fingerprint to a signer's CA.
	Authorities [][]byte `json:"authorities,omitempty"`
}

// AddSigner adds s unless it is there already.
func (c *Certificates) AddSigner(s Signer) {
	if c.Signer(s.ID()).Certificate == nil {
		c.Signers = append(c.Signers, s)
	}
}

// Signer returns the signer with the id, or else the zero Signer, which verifies nothing.
func (c *Certificates) Signer(id Hash) Signer {
	for _, s := range c.Signers {
		if s.ID() == id {
			return s
		}
	}
	return Signer{}
}

// AddAuthorities adds the certificates of CA bundles and endorsements in PEM, such as those of a
// trust.Announcement, up to MaxAuthorities. It reports whether any was new.
func (c *Certificates) AddAuthorities(bundles ...[]byte) (added bool) {
	for _, bundle := range bundles {
		for block, rest := pem.Decode(bundle); block != nil; block, rest = pem.Decode(rest) {
			added = c.AddAuthority(block.Bytes) || added
		}
	}
	return added
}

// AddAuthority is AddAuthorities for one certificate in DER.
func (c *Certificates) AddAuthority(der []byte) (added bool) {
	known := slices.ContainsFunc(c.Authorities, func(other []byte) bool { return string(other) == string(der) })
	if added = !known && len(der) <= MaxCertificateBytes && len(c.Authorities) < MaxAuthorities; added {
		c.Authorities = append(c.Authorities, der)
	}
	return added
}
