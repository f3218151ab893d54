package trigger

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"hash"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/webhook"
)

// toleranceSeconds is how far a signed time may be from the node's clock.
const toleranceSeconds = 5 * 60

// proof is what the headers of a delivery claim.
type proof struct {
	// mac must receive the body. It is nil if the headers alone have proved the sender.
	mac        hash.Hash
	signatures [][]byte
	// messageID is the sender's id for the event, if a header that can be trusted has it.
	messageID string
}

// readProof returns the proof in h. It reports false if no body could make the proof valid.
func readProof(c *Config, secret string, h http.Header, now time.Time) (proof, bool) {
	var p proof

	switch c.Verify {
	case Bearer:
		p.messageID = h.Get("Idempotency-Key")
		return p, hasToken(h, secret)

	case GitHub:
		p.mac = hmac.New(sha256.New, []byte(secret))
		p.signatures = decodeSignatures(h.Get("X-Hub-Signature-256"), "sha256=", hex.DecodeString)
		return p, len(p.signatures) > 0

	case HMAC:
		p.mac = hmac.New(sha256.New, []byte(secret))
		p.signatures = decodeAnySignatures(h.Get(c.Header))
		return p, len(p.signatures) > 0

	case Stripe: // unlike that of Standard Webhooks, its key is the whole text of the secret
		header := strings.ReplaceAll(h.Get("Stripe-Signature"), ",", " ")
		timestamp := valueOf(header, "t=")
		p.mac = hmac.New(sha256.New, []byte(secret))
		p.mac.Write([]byte(timestamp + "."))
		p.signatures = decodeSignatures(header, "v1=", hex.DecodeString)
		return p, len(p.signatures) > 0 && isRecent(timestamp, now)

	case Slack:
		timestamp := h.Get("X-Slack-Request-Timestamp")
		p.mac = hmac.New(sha256.New, []byte(secret))
		p.mac.Write([]byte("v0:" + timestamp + ":"))
		p.signatures = decodeSignatures(h.Get("X-Slack-Signature"), "v0=", hex.DecodeString)
		return p, len(p.signatures) > 0 && isRecent(timestamp, now)

	case Standard: // Svix signs in the same way, under its own header names
		timestamp := cmp.Or(h.Get(webhook.HeaderTimestamp), h.Get("Svix-Timestamp"))
		signatures := cmp.Or(h.Get(webhook.HeaderSignature), h.Get("Svix-Signature"))
		p.messageID = cmp.Or(h.Get(webhook.HeaderID), h.Get("Svix-Id"))
		p.mac = webhook.NewMAC(webhook.Key(secret), p.messageID, timestamp)
		p.signatures = decodeSignatures(signatures, "v1,", base64.StdEncoding.DecodeString)
		return p, len(p.signatures) > 0 && p.messageID != "" && isRecent(timestamp, now)
	}
	return p, false
}

// holds reports whether the proof is valid for the body that its MAC has received.
func (p *proof) holds() bool {
	if p.mac == nil {
		return true
	}

	want := p.mac.Sum(nil)
	return slices.ContainsFunc(p.signatures, func(got []byte) bool { return hmac.Equal(got, want) })
}

// hasToken compares hashes, so that its duration doesn't reveal the secret's length.
func hasToken(h http.Header, secret string) bool {
	scheme, token, _ := strings.Cut(h.Get("Authorization"), " ")
	got := sha256.Sum256([]byte(strings.TrimSpace(token)))
	want := sha256.Sum256([]byte(secret))
	return hmac.Equal(got[:], want[:]) && strings.EqualFold(scheme, "Bearer")
}

// decodeSignatures returns the well-formed signatures in a header. A sender that is rotating its
// secret sends several.
func decodeSignatures(header, prefix string, decode func(string) ([]byte, error)) (signatures [][]byte) {
	for word := range strings.FieldsSeq(header) {
		encoded, hasPrefix := strings.CutPrefix(word, prefix)
		signature, err := decode(encoded)
		if hasPrefix && err == nil && len(signature) == sha256.Size {
			signatures = append(signatures, signature)
		}
	}
	return signatures
}

// decodeAnySignatures is decodeSignatures for an unknown sender. A signature is in hex or Base64, and
// has a fixed length, so whatever precedes it in its word is a prefix.
func decodeAnySignatures(header string) (signatures [][]byte) {
	encodings := []struct {
		length int
		decode func(string) ([]byte, error)
	}{
		{hex.EncodedLen(sha256.Size), hex.DecodeString},
		{base64.RawStdEncoding.EncodedLen(sha256.Size), base64.RawStdEncoding.DecodeString},
		{base64.RawURLEncoding.EncodedLen(sha256.Size), base64.RawURLEncoding.DecodeString},
	}

	for word := range strings.FieldsSeq(strings.ReplaceAll(header, ",", " ")) {
		word = strings.TrimSuffix(word, "=")
		for _, e := range encodings {
			if len(word) >= e.length {
				signatures = append(signatures, decodeSignatures(word[len(word)-e.length:], "", e.decode)...)
			}
		}
	}
	return signatures
}

// valueOf returns the rest of the first word in a header that has the prefix, or "".
func valueOf(header, prefix string) string {
	for word := range strings.FieldsSeq(header) {
		if value, found := strings.CutPrefix(word, prefix); found {
			return value
		}
	}
	return ""
}

func isRecent(timestamp string, now time.Time) bool {
	seconds, err := strconv.ParseInt(timestamp, 10, 64)
	return err == nil && seconds >= now.Unix()-toleranceSeconds && seconds <= now.Unix()+toleranceSeconds
}
