package trust

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
)

const (
	// joinSecretPrefix is the prefix of every join secret, which lets secret scanners recognise one.
	joinSecretPrefix = "ajs_"
	joinSecretForm   = 1
	// MaxJoinNodes is the maximum number of nodes that one join secret names.
	MaxJoinNodes = 100
	// maxJoinSecret limits the length of a join secret's text, in bytes.
	maxJoinSecret = 20 << 10
	joinKeyLabel  = "agentos join secret key 1"
)

// JoinSecret lets the nodes that it names join a cluster, as often as they need to, until it is revoked. It can be made before the
// cluster exists, so it can't pin the cluster's CA as a JoinToken does. Instead, both sides prove on their connection that they
// know the secret, without sending it.
type JoinSecret struct {
	ID string
	// Nodes are the stack ids of the nodes that may join, in order.
	Nodes  []string
	secret [32]byte
}

// joinSecretText is the JSON form of a join secret.
type joinSecretText struct {
	Form   int      `json:"v"`
	ID     string   `json:"i"`
	Nodes  []string `json:"n"`
	Secret string   `json:"s"`
}

// NewJoinSecret generates a secret for the named nodes.
func NewJoinSecret(nodes []string) (JoinSecret, error) {
	s := JoinSecret{ID: id.New("jsc_"), Nodes: slices.Clone(nodes)}
	slices.Sort(s.Nodes)
	s.Nodes = slices.Compact(s.Nodes)
	_, _ = rand.Read(s.secret[:]) // crypto/rand never fails
	return s, ValidJoinNodes(s.Nodes)
}

// nodeSecretPrefix begins the id of a join secret that belongs to one node.
const nodeSecretPrefix = "jsc_node_"

// NewNodeSecret generates a secret that belongs to one node, and is revoked when that node is removed.
// tokenID names the set-up token that delivers it, or is "".
func NewNodeSecret(stackID, tokenID string) (JoinSecret, error) {
	s, err := NewJoinSecret([]string{stackID})
	s.ID = id.New(nodeSecretPrefix)
	if tokenID != "" {
		s.ID += "_" + tokenID
	}
	return s, err
}

// IsNodeSecret reports whether the id is that of a secret from NewNodeSecret.
func IsNodeSecret(secretID string) bool { return strings.HasPrefix(secretID, nodeSecretPrefix) }

// DeliveredBy reports whether the set-up token with this id has delivered the secret.
func (s JoinSecret) DeliveredBy(tokenID string) bool {
	return IsNodeSecret(s.ID) && strings.HasSuffix(s.ID, "_"+tokenID)
}

// ValidJoinNodes checks the list of nodes of a join secret.
func ValidJoinNodes(nodes []string) error {
	if len(nodes) == 0 || len(nodes) > MaxJoinNodes {
		return fault.Invalid("nodes", "A join secret must list 1 to %d nodes, got %d.", MaxJoinNodes, len(nodes))
	}
	for i, n := range nodes {
		if !id.Valid(n) {
			return fault.Invalid(fmt.Sprintf("nodes[%d]", i), "A node name must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
		}
	}
	return nil
}

// Encode returns the text that an operator gives to the nodes. It is a secret.
func (s JoinSecret) Encode() string {
	raw, _ := json.Marshal(joinSecretText{Form: joinSecretForm, ID: s.ID, Nodes: s.Nodes, Secret: base64.RawURLEncoding.EncodeToString(s.secret[:])})
	return joinSecretPrefix + base64.RawURLEncoding.EncodeToString(raw)
}

// ParseJoinSecret parses the output of Encode.
func ParseJoinSecret(text string) (JoinSecret, error) {
	bad := fault.Invalid("join_secret", "The join secret is malformed: create a secret with 'agentos cluster secret create'.")
	text = strings.TrimSpace(text)
	body, ok := strings.CutPrefix(text, joinSecretPrefix)
	if !ok || len(text) > maxJoinSecret {
		return JoinSecret{}, bad
	}
	raw, err := base64.RawURLEncoding.Strict().DecodeString(body)
	if err != nil {
		return JoinSecret{}, bad
	}
	var t joinSecretText
	if err := strictjson.Decode(raw, &t); err != nil {
		return JoinSecret{}, bad
	}
	secret, err := base64.RawURLEncoding.Strict().DecodeString(t.Secret)
	if err != nil || len(secret) != 32 || t.Form != joinSecretForm || !id.Valid(t.ID) || ValidJoinNodes(t.Nodes) != nil {
		return JoinSecret{}, bad
	}
	s := JoinSecret{ID: t.ID, Nodes: t.Nodes}
	copy(s.secret[:], secret)
	return s, nil
}

// Admits reports whether the secret names the node.
func (s JoinSecret) Admits(stackID string) bool { return slices.Contains(s.Nodes, stackID) }

// String hides the secret from logs and messages.
func (s JoinSecret) String() string { return "join secret " + s.ID }

// GoString hides the secret from %#v.
func (s JoinSecret) GoString() string { return s.String() }

// Key returns what both sides prove to know. It depends on the list of nodes, so an altered text is another secret.
func (s JoinSecret) Key() JoinKey {
	h := hmac.New(sha256.New, s.secret[:])
	writeAll(h, append([]string{joinKeyLabel, s.ID}, s.Nodes...)...)
	return h.Sum(nil)
}

// JoinKey is the key of a JoinSecret. The cluster stores it sealed.
type JoinKey []byte

// String hides the key from logs and messages.
func (JoinKey) String() string { return "join key (hidden)" }

// GoString hides the key from %#v.
func (k JoinKey) GoString() string { return k.String() }

// JoinProof is what a proof is for. Each has a label of its own, so that none can be returned to its sender as another.
type JoinProof string

const (
	// Joiner proves the node that wants to join, its public key (KeyHash) and its stack and server id.
	Joiner JoinProof = "agentos join proof 1: joiner"
	// Admitter proves the member that admits it, the fingerprint of the CA and the cluster id that it hands over.
	Admitter JoinProof = "agentos join proof 1: admitter"
	// Uninitialized proves a node that has no cluster yet, and its stack id, server id and state.
	Uninitialized JoinProof = "agentos join proof 1: waiter"
	// Initiator proves who asks a waiting node to create the cluster.
	Initiator JoinProof = "agentos join proof 1: initiator"
	// Founder proves the node that has created it, and the fingerprint of the CA and the cluster id.
	Founder JoinProof = "agentos join proof 1: founder"
	// Receiver proves the machine that asks for a new node's files, and whether it has saved them.
	Receiver JoinProof = "agentos join proof 1: receiver"
	// Host proves that this machine listens at the new node's address.
	Host JoinProof = "agentos join proof 1: host"
	// Sender proves the member that sends the files, and the join secret that comes with them.
	Sender JoinProof = "agentos join proof 1: sender"
)

// Prove returns a proof, in hex, that its creator knows the key. It is valid only on the TLS connection with this binding (see
// JoinBinding) and for these facts.
func (k JoinKey) Prove(what JoinProof, binding []byte, facts ...string) string {
	h := hmac.New(sha256.New, k)
	writeAll(h, append([]string{string(what), string(binding)}, facts...)...)
	return hex.EncodeToString(h.Sum(nil))
}

// Proven reports whether proof equals Prove with the same arguments, in constant time. Nothing is proven without a binding.
func (k JoinKey) Proven(proof string, what JoinProof, binding []byte, facts ...string) bool {
	return len(k) > 0 && len(binding) > 0 && hmac.Equal([]byte(k.Prove(what, binding, facts...)), []byte(proof))
}

// JoinBinding returns a value that only the two ends of a TLS 1.3 connection know (RFC 8446, section 7.5), so that somebody between
// two connections can't pass a proof on.
func JoinBinding(cs tls.ConnectionState) ([]byte, error) {
	b, err := cs.ExportKeyingMaterial("EXPORTER-agentos-join", nil, 32)
	if err != nil {
		return nil, fmt.Errorf("trust: failed to export TLS keying material for the join request: %w", err)
	}
	return b, nil
}

// UnprovenClient returns the TLS configuration for a connection on which the server proves itself later, by a JoinProof.
func UnprovenClient() *tls.Config {
	conf := config()
	conf.InsecureSkipVerify = true
	return conf
}

// waitingDomain is the trust domain of nodes that have no cluster yet.
const waitingDomain = "waiting.invalid"

// NewWaitingCredentials returns credentials for a node that has no cluster yet. They are worth nothing, because nobody trusts their CA,
// until Replace gives them the certificate that the node gets from its cluster.
func NewWaitingCredentials(stackID string) (*Credentials, error) {
	now := time.Now()
	a, err := NewAuthority("waiting", waitingDomain, now)
	if err != nil {
		return nil, err
	}
	key, keyPEM, err := NewKey()
	if err != nil {
		return nil, err
	}
	cert, err := a.Sign(Request{ID: ID{TrustDomain: waitingDomain, Role: Node, Name: stackID}, Public: key.Public()}, now)
	if err != nil {
		return nil, err
	}
	return NewCredentials(cert, keyPEM, a.CertificatePEM(), nil)
}
