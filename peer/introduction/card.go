package introduction

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
)

const (
	// MaxCard limits a signed card, in bytes of JSON.
	MaxCard = 4 << 10
	// MaxCards limits the cards that a partner passes on.
	MaxCards = 1000
	// Validity is the lifetime of a card, and the longest of a request.
	Validity = 7 * 24 * time.Hour

	// maxPayload leaves room in MaxCard for base64 and two certificates. It is fixed, so that all
	// members shorten a card alike.
	maxPayload   = 1400
	maxTitle     = 80 // characters
	maxAddresses = 8
	maxSkew      = 5 * time.Minute

	// A signature covers a label and the payload, so that neither kind can pass for the other.
	cardLabel    = "agentos card 1\n"
	messageLabel = "agentos introduction 1\n"
)

// Signer signs as this node. *trust.Credentials implements it.
type Signer interface {
	Sign(statement []byte) (trust.Signature, error)
}

// envelope is a card or a message as it is sent.
type envelope struct {
	Payload   []byte          `json:"payload"`
	Signature trust.Signature `json:"signature"`
}

// seal signs v for an organisation whose CA has the fingerprint.
func seal(signer Signer, fingerprint, label string, v any) (json.RawMessage, error) {
	payload, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	signature, err := signer.Sign(append([]byte(label), payload...))
	if err != nil {
		return nil, err
	}
	if sum := sha256.Sum256(signature.CA); hex.EncodeToString(sum[:]) != fingerprint {
		return nil, fault.New(fault.Unavailable,
			"Cannot sign the introduction: this node is waiting for a new certificate after a CA rotation; retry shortly.").
			With("service", "node").After(time.Second)
	}
	return json.Marshal(envelope{payload, signature})
}

// unseal decodes an envelope of at most limit bytes, and its payload into v. It verifies nothing.
func unseal(raw []byte, limit int, v any) (e envelope, err error) {
	if len(raw) > limit {
		return e, fault.Invalid("payload", "payload must be at most %d bytes.", limit)
	}
	if err := strictjson.Decode(raw, &e); err != nil {
		return e, err
	}
	return e, strictjson.Decode(e.Payload, v)
}

// verify checks that a node of the author signed the envelope at issued, and that it is valid now.
func (e *envelope) verify(label string, author trust.Party, issued, expires, now time.Time) error {
	if err := author.Validate(); err != nil {
		return err
	}
	switch {
	case strings.HasPrefix(author.Organization, "-"): // it would be a flag in a suggested command
		return fault.Invalid("organization", "An organisation's name must not begin with '-'.")
	case len(author.Addresses) > maxAddresses:
		return fault.Invalid("addresses", "addresses must contain at most %d entries.", maxAddresses)
	case !now.Before(expires):
		return fault.Invalid("expires_at", "The introduction has expired.")
	case issued.After(now.Add(maxSkew)):
		return fault.Invalid("issued_at", "The introduction is dated in the future; check the clocks of both clusters.")
	case expires.Sub(issued) > Validity:
		return fault.Invalid("expires_at",
			"The introduction must expire at most 7 days after it was issued.")
	}
	node, ca, err := e.Signature.Verify(append([]byte(label), e.Payload...), issued)
	if err != nil || ca != author.CA || node.TrustDomain != author.TrustDomain {
		return fault.Invalid("signature", "The introduction has an invalid signature.").Because(err)
	}
	return nil
}

// newCard returns the card of self, without times, and with as many of the titles as fit.
func newCard(self trust.Party, titles []string) registry.Card {
	addresses := slices.Sorted(slices.Values(self.Addresses)) // the same order at every member
	c := registry.Card{
		Organization: self.Organization, TrustDomain: self.TrustDomain, ClusterID: self.ClusterID, Fingerprint: self.CA,
		Addresses: addresses[:min(len(addresses), maxAddresses)], Offers: []string{},
	}
	tooLong := func() bool { raw, _ := json.Marshal(c); return len(raw) > maxPayload }
	for len(c.Addresses) > 1 && tooLong() {
		c.Addresses = c.Addresses[:len(c.Addresses)-1]
	}
	for _, title := range titles {
		if runes := []rune(title); len(runes) > maxTitle {
			title = string(runes[:maxTitle-1]) + "…"
		}
		if c.Offers = append(c.Offers, title); tooLong() {
			c.Offers = c.Offers[:len(c.Offers)-1]
			break
		}
	}
	return c
}

// signCard issues a card.
func signCard(signer Signer, c registry.Card, now time.Time) (json.RawMessage, error) {
	c.IssuedAt = now.UTC().Truncate(time.Second)
	c.ExpiresAt = c.IssuedAt.Add(Validity)
	for {
		raw, err := seal(signer, c.Fingerprint, cardLabel, c)
		if err != nil || len(raw) <= MaxCard {
			return raw, err
		}
		if len(c.Offers) == 0 {
			return nil, fault.New(fault.Conflict,
				"Cannot create an introduction for this organisation: its certificates are too large.")
		}
		c.Offers = c.Offers[:len(c.Offers)-1] // an operator's own CA may have a large certificate
	}
}

// DecodeCard returns the contents of a signed card that is valid now. It proves who has the key of the
// card's CA, and not that the name is theirs.
func DecodeCard(raw []byte, now time.Time) (c registry.Card, err error) {
	e, err := unseal(raw, MaxCard, &c)
	if err != nil {
		return registry.Card{}, err
	}
	if slices.ContainsFunc(c.Offers, func(title string) bool { return utf8.RuneCountInString(title) > maxTitle }) {
		return registry.Card{}, fault.Invalid("offers", "An offer's title must be at most %d characters.", maxTitle)
	}
	if err := e.verify(cardLabel, partyOf(&c), c.IssuedAt, c.ExpiresAt, now); err != nil {
		return registry.Card{}, err
	}
	c.IssuedAt, c.ExpiresAt, c.Offers = c.IssuedAt.UTC(), c.ExpiresAt.UTC(), append([]string{}, c.Offers...)
	return c, nil
}

func partyOf(c *registry.Card) trust.Party {
	return trust.Party{
		Organization: c.Organization, TrustDomain: c.TrustDomain, ClusterID: c.ClusterID, CA: c.Fingerprint,
		Addresses: c.Addresses,
	}
}

// contentDigest identifies a card without its times, so that renewing it changes nothing.
func contentDigest(c registry.Card) string {
	c.IssuedAt, c.ExpiresAt = time.Time{}, time.Time{}
	raw, _ := json.Marshal(c) // strings always encode
	return digest(string(raw))
}

func digest(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\n")))
	return hex.EncodeToString(sum[:16])
}

// isPartner reports whether who is the other side of p.
func isPartner(p *registry.Peering, who trust.Party) bool {
	return who.Organization == p.Organization && who.TrustDomain == p.TrustDomain && who.ClusterID == p.ClusterID &&
		who.CA == p.Fingerprints.Theirs
}
