// Package setup has the token with which a new machine fetches its files from a member, and the
// encrypted form of those files. The member never gets the token, so it can't read what it sends.
// Package cluster has the protocol; its DESIGN.md gives the reasons.
package setup

import (
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"strings"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/trust"
)

const (
	tokenPrefix = "ajn_"
	tokenForm   = 1
	keySize     = 32
	// MaxToken limits the length of a token's text, in bytes.
	MaxToken = 2 << 10
)

// ErrToken is returned for a text that is no set-up token.
var ErrToken = errors.New("the set-up token is malformed or incomplete")

// Target says whom a token is for. None of it is secret.
type Target struct {
	ClusterID string `json:"c"`
	// Member is the cluster address of the member that has the files.
	Member string `json:"m"`
	// Host is the cluster address of the new node, and StackID its name.
	Host    string `json:"h"`
	StackID string `json:"n"`
	// OwnCertificate says that the files include no certificate for the API.
	OwnCertificate bool `json:"o,omitempty"`
}

// Token lets one machine fetch the files of one node.
type Token struct {
	Target
	secret [keySize]byte
}

// tokenText is the JSON form of a token.
type tokenText struct {
	Form   int    `json:"v"`
	Target Target `json:"t"`
	Secret []byte `json:"s"`
}

// NewToken generates a token.
func NewToken(target Target) Token {
	t := Token{Target: target}
	_, _ = rand.Read(t.secret[:]) // crypto/rand never fails
	return t
}

// Encode returns the text that an operator carries to the new machine. It is a secret.
func (t Token) Encode() string {
	raw, _ := json.Marshal(tokenText{Form: tokenForm, Target: t.Target, Secret: t.secret[:]})
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(raw)
}

// ParseToken parses the output of Encode. It ignores white space, which copying from a terminal adds.
func ParseToken(text string) (Token, error) {
	if len(text) > MaxToken {
		return Token{}, ErrToken
	}

	body, found := strings.CutPrefix(strings.Join(strings.Fields(text), ""), tokenPrefix)
	raw, err := base64.RawURLEncoding.Strict().DecodeString(body)
	if !found || err != nil {
		return Token{}, ErrToken
	}

	var decoded tokenText
	if err := strictjson.Decode(raw, &decoded); err != nil {
		return Token{}, ErrToken
	}
	if decoded.Form != tokenForm || len(decoded.Secret) != keySize || !decoded.Target.valid() {
		return Token{}, ErrToken
	}

	return Token{Target: decoded.Target, secret: [keySize]byte(decoded.Secret)}, nil
}

func (t Target) valid() bool {
	addressesValid := trust.ValidAddresses([]string{t.Member, t.Host}) == nil
	return addressesValid && id.Valid(t.ClusterID) && id.Valid(t.StackID)
}

// ID returns the token's public name.
func (t Token) ID() string { return hex.EncodeToString(t.derive("id")[:8]) }

// Key returns what the new machine and the member prove to know.
func (t Token) Key() trust.JoinKey { return t.derive("proof") }

// derive returns an independent key for each purpose. All depend on the target, so an altered token is
// another token.
func (t Token) derive(purpose string) []byte {
	target, _ := json.Marshal(t.Target)
	key, _ := hkdf.Key(sha256.New, t.secret[:], target, "agentos setup key 1: "+purpose, keySize) // fails only for other sizes
	return key
}

// String hides the token from logs and messages.
func (t Token) String() string { return "set-up token " + t.ID() }

// GoString hides the token from %#v.
func (t Token) GoString() string { return t.String() }
