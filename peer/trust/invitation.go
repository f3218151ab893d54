package trust

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
)

const (
	// invitationPrefix is the prefix of every invitation, which lets secret scanners recognise one.
	invitationPrefix = "aiv_"
	// MaxInvitation is the maximum length of an invitation's text, in bytes.
	MaxInvitation = 2000
	// MaxAddress is the maximum length of a HOST:PORT, in bytes.
	MaxAddress     = 255 + 1 + 5
	invitationForm = 1
	// urlForm is the form of an invitation with a URL, which a peer without tunnels refuses as another version.
	urlForm = 2
)

// Labels separate the HMACs in this file from each other, and from those of a later format.
const (
	invitationKeyLabel   = "agentos invitation key 1"
	invitationProofLabel = "agentos invitation proof 1"
)

// Invitation lets one other cluster pair with the one that created it. It is shown once, as text. The inviter stores only its
// Key, from which the text can't be derived, and the accepter never sends the invitation itself but only a proof (see Prove).
type Invitation struct {
	PeeringID string
	Party     // the inviter
	// URL, unless "", is that of the inviter's web listener, which is dialled instead of its addresses.
	URL string
	// ExpiresAt has a precision of one second.
	ExpiresAt time.Time
	secret    [32]byte
}

// invitationText is the JSON form of an invitation. The order of the fields affects the key.
type invitationText struct {
	Form         int      `json:"v"`
	PeeringID    string   `json:"p"`
	Organization string   `json:"o"`
	TrustDomain  string   `json:"d"`
	ClusterID    string   `json:"c"`
	Addresses    []string `json:"a"`
	CA           string   `json:"f"`
	ExpiresAt    int64    `json:"e"`
	URL          string   `json:"u,omitempty"`
	Secret       string   `json:"s,omitempty"`
}

// NewInvitation completes i with a new secret. It keeps as many of the addresses as fit into the text.
func NewInvitation(i Invitation) (Invitation, error) {
	_, _ = rand.Read(i.secret[:]) // crypto/rand never fails
	i.ExpiresAt = i.ExpiresAt.UTC().Truncate(time.Second)
	for len(i.Addresses) > 1 && len(i.Encode()) > MaxInvitation {
		i.Addresses = i.Addresses[:len(i.Addresses)-1]
	}
	if err := i.validate(); err != nil {
		return Invitation{}, err
	}
	if len(i.Encode()) > MaxInvitation {
		return Invitation{}, fault.Invalid("organization",
			"Cannot create the invitation: it would exceed the size limit. Shorten the cluster's address or organisation name.")
	}
	return i, nil
}

// Encode returns the text to be given to the other organisation. It is a secret.
func (i Invitation) Encode() string {
	t := i.text()
	t.Secret = base64.RawURLEncoding.EncodeToString(i.secret[:])
	raw, _ := json.Marshal(t) // strings and numbers always encode
	return invitationPrefix + base64.RawURLEncoding.EncodeToString(raw)
}

func (i Invitation) text() invitationText {
	form := invitationForm
	if i.URL != "" {
		form = urlForm
	}
	return invitationText{
		Form: form, PeeringID: i.PeeringID, Organization: i.Organization, TrustDomain: i.TrustDomain, ClusterID: i.ClusterID,
		Addresses: i.Addresses, CA: i.CA, ExpiresAt: i.ExpiresAt.Unix(), URL: i.URL,
	}
}

// ParseInvitation parses the output of Encode.
func ParseInvitation(s string) (Invitation, error) {
	bad := func(why string) (Invitation, error) {
		return Invitation{}, fault.Invalid("token",
			"The invitation is invalid (%s): ask the other organisation to resend it exactly as it was printed.",
			why)
	}
	s = strings.TrimSpace(s)
	body, ok := strings.CutPrefix(s, invitationPrefix)
	switch {
	case !ok:
		return bad("it does not begin with " + invitationPrefix)
	case len(s) > MaxInvitation:
		return bad("it is too long")
	}
	raw, err := base64.RawURLEncoding.Strict().DecodeString(body)
	if err != nil {
		return bad("it is malformed")
	}
	var t invitationText
	if err := strictjson.Decode(raw, &t); err != nil {
		return bad("it is malformed")
	}
	if t.Form != invitationForm && t.Form != urlForm {
		return bad("its version is unsupported")
	}
	secret, err := base64.RawURLEncoding.Strict().DecodeString(t.Secret)
	if err != nil || len(secret) != 32 {
		return bad("its member s must be 32 bytes in base64url")
	}
	if t.ExpiresAt < 0 || t.ExpiresAt > 1<<40 {
		return bad("its member e must be a time in seconds")
	}
	i := Invitation{
		PeeringID: t.PeeringID, ExpiresAt: time.Unix(t.ExpiresAt, 0).UTC(), URL: t.URL,
		Party: Party{Organization: t.Organization, TrustDomain: t.TrustDomain, ClusterID: t.ClusterID, CA: t.CA, Addresses: t.Addresses},
	}
	copy(i.secret[:], secret)
	if err := i.validate(); err != nil {
		return bad(strings.TrimSuffix(fault.Describe(err), "."))
	}
	if i.text().Form != t.Form {
		return bad("its member v must be 2 with a URL, and 1 without")
	}
	return i, nil
}

func (i *Invitation) validate() error {
	if !id.Valid(i.PeeringID) {
		return fault.Invalid("peering_id", "A peering id must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	}
	if i.URL != "" {
		if _, err := ParseURL("url", i.URL); err != nil {
			return err
		}
	}
	return i.Party.Validate()
}

// Key returns what the inviter stores: a hash of the secret and of everything else in the invitation, so that any alteration
// results in a different key.
func (i Invitation) Key() []byte {
	t := i.text()
	raw, _ := json.Marshal(t)
	h := hmac.New(sha256.New, i.secret[:])
	writeAll(h, invitationKeyLabel, string(raw))
	return h.Sum(nil)
}

// Party is one side of a pairing, as it describes itself to the other.
type Party struct {
	Organization, TrustDomain, ClusterID string
	// CA is the fingerprint of the party's CA certificate.
	CA string
	// Addresses are the HOST:PORT of the party's federation listeners.
	Addresses []string
}

// maxAddresses limits the number of addresses of one party.
const maxAddresses = 64

// Validate checks the format of p, which comes from an unauthenticated party.
func (p *Party) Validate() error {
	switch {
	case !id.Valid(p.Organization):
		return fault.Invalid("organization", "An organisation name must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	case !ValidTrustDomain(p.TrustDomain):
		return fault.Invalid("trust_domain",
			"trust_domain must contain only lower-case letters, digits, '.', '-' or '_', and be at most %d bytes.", maxTrustDomain)
	case !id.Valid(p.ClusterID):
		return fault.Invalid("cluster_id", "A cluster id must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	case !ValidFingerprint(p.CA):
		return fault.Invalid("fingerprint", "A fingerprint must be 64 lower-case hex digits.")
	}
	return ValidAddresses(p.Addresses)
}

// ValidAddresses checks a list of HOST:PORT.
func ValidAddresses(addresses []string) error {
	if len(addresses) == 0 || len(addresses) > maxAddresses {
		return fault.Invalid("addresses", "addresses must contain 1 to %d federation listener addresses.", maxAddresses)
	}
	for n, a := range addresses {
		host, port, err := net.SplitHostPort(a)
		number, numberErr := strconv.ParseUint(port, 10, 16)
		if err != nil || numberErr != nil || number == 0 || len(a) > MaxAddress || !plainHost(host) {
			return fault.Invalid(fmt.Sprintf("addresses[%d]", n), "An address must have the form HOST:PORT.")
		}
	}
	return nil
}

// plainHost reports whether host contains only characters of host names and IP addresses: it is shown on terminals and inserted
// into URLs.
func plainHost(host string) bool {
	for _, c := range []byte(host) {
		if !('a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || strings.IndexByte(".-_:%", c) >= 0) {
			return false
		}
	}
	return host != ""
}

// ValidFingerprint reports whether s has the format that Fingerprint returns.
func ValidFingerprint(s string) bool {
	b, err := hex.DecodeString(s)
	return err == nil && len(b) == sha256.Size && s == strings.ToLower(s)
}

// Terms are what both sides of a pairing must agree on. The proof covers all of them.
type Terms struct {
	PeeringID string
	// InviterCA and InviterCluster are the inviter's CA fingerprint and cluster id.
	InviterCA, InviterCluster string
	Accepter                  Party
	// Nonce is generated by the accepter for each attempt.
	Nonce string
}

// Prove returns the proof, in hex, that its creator has the invitation with this key and agrees to t.
func Prove(key []byte, t Terms) string {
	h := hmac.New(sha256.New, key)
	writeAll(h, append([]string{
		invitationProofLabel, t.PeeringID, t.InviterCA, t.InviterCluster, t.Accepter.Organization, t.Accepter.TrustDomain, t.Accepter.ClusterID,
		t.Accepter.CA, t.Nonce,
	}, t.Accepter.Addresses...)...)
	return hex.EncodeToString(h.Sum(nil))
}

// Proven reports whether proof equals Prove(key, t), in constant time.
func Proven(key []byte, t Terms, proof string) bool {
	return hmac.Equal([]byte(Prove(key, t)), []byte(proof))
}

// writeAll hashes texts, each preceded by its length, so that different lists of texts never produce the same input.
func writeAll(h interface{ Write([]byte) (int, error) }, texts ...string) {
	var n [8]byte
	for _, s := range texts {
		binary.BigEndian.PutUint64(n[:], uint64(len(s)))
		_, _ = h.Write(n[:]) // a hash never fails
		_, _ = h.Write([]byte(s))
	}
}

// ReadAuthority parses one CA certificate in PEM, and returns its trust domain and fingerprint. It must be valid at now.
func ReadAuthority(certPEM []byte, now time.Time) (trustDomain, fingerprint string, err error) {
	cert, err := ParseCertificate(certPEM)
	if err != nil {
		return "", "", err
	}
	if trustDomain, err = authorityDomain(cert); err != nil {
		return "", "", err
	}
	if now.Before(cert.NotBefore) || now.After(cert.NotAfter) {
		return "", "", fault.Invalid("ca", "The CA certificate of %s has expired or is not yet valid (valid from %s to %s).",
			trustDomain, cert.NotBefore.UTC().Format(time.RFC3339), cert.NotAfter.UTC().Format(time.RFC3339))
	}
	return trustDomain, Fingerprint(cert), nil
}

// PlainFingerprint converts a fingerprint as written by people, perhaps with colons and in upper case, to the format that
// Fingerprint returns.
func PlainFingerprint(s string) string {
	return strings.ToLower(strings.NewReplacer(":", "", " ", "").Replace(s))
}
