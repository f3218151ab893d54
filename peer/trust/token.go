package trust

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
)

// joinPrefix is the prefix of every join token, which lets secret scanners recognise one.
const joinPrefix = "ajt_"

// JoinToken admits new nodes to a cluster. It authenticates a node to the cluster by a secret, and the cluster to the node by the
// fingerprint of the cluster's CA. The cluster stores only the secret's hash.
type JoinToken struct {
	// ID identifies the token in listings and in the store.
	ID string
	// CA is the fingerprint of the cluster's CA certificate.
	CA     string
	secret [32]byte
}

// NewJoinToken generates a token for the cluster whose CA has that fingerprint.
func NewJoinToken(caFingerprint string) JoinToken {
	t := JoinToken{ID: id.New("jtk_"), CA: caFingerprint}
	_, _ = rand.Read(t.secret[:]) // crypto/rand never fails
	return t
}

// Encode returns the token as the text that an operator passes on. It is a secret.
func (t JoinToken) Encode() string {
	ca, _ := hex.DecodeString(t.CA)
	return joinPrefix + t.ID + "." + base64.RawURLEncoding.EncodeToString(append(ca, t.secret[:]...))
}

// ParseJoinToken parses the output of Encode.
func ParseJoinToken(s string) (JoinToken, error) {
	bad := fault.Invalid("join_token",
		"The join token is malformed: create a token with 'agentos cluster token create' on a node of the cluster.")
	rest, ok := strings.CutPrefix(strings.TrimSpace(s), joinPrefix)
	if !ok || len(rest) > 256 {
		return JoinToken{}, bad
	}
	name, body, ok := strings.Cut(rest, ".")
	if !ok || !id.Valid(name) {
		return JoinToken{}, bad
	}
	b, err := base64.RawURLEncoding.DecodeString(body)
	if err != nil || len(b) != sha256.Size+32 {
		return JoinToken{}, bad
	}
	t := JoinToken{ID: name, CA: hex.EncodeToString(b[:sha256.Size])}
	copy(t.secret[:], b[sha256.Size:])
	return t, nil
}

// Hash returns what the cluster stores of the token.
func (t JoinToken) Hash() string {
	sum := sha256.Sum256(t.secret[:])
	return hex.EncodeToString(sum[:])
}

// Expiry returns the end of a lifetime that begins now, rounded down to a second. A positive
// lifetime keeps at least one second, so that it hasn't ended by the time it is committed.
func Expiry(now time.Time, lifetime time.Duration) time.Time {
	if lifetime > 0 {
		lifetime = max(lifetime, 2*time.Second)
	}
	return now.Add(lifetime).UTC().Truncate(time.Second)
}
