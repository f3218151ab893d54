package receipt

import (
	"encoding/pem"
	"slices"
)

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
