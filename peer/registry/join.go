package registry

import (
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// JoinToken is the stored part of a token that admits nodes. The token itself is never stored.
type JoinToken struct {
	ID        string    `json:"token_id"`
	Hash      string    `json:"hash"`
	CreatedAt time.Time `json:"created_at"`
	ExpiresAt time.Time `json:"expires_at"`
	// UsesLeft counts down; 0 means used up.
	UsesLeft int `json:"uses_left"`
	// UsedBy holds the public keys (SHA-256, hex) of the nodes that used the token. Such a node may repeat its request, because
	// the answer may have been lost.
	UsedBy []string   `json:"used_by,omitempty"`
	By     tenancy.By `json:"by"`
}

// NewToken is a token to be stored.
type NewToken struct {
	JoinToken
	Request Request `json:"asked"`
}

// Join is a new node's request to join, authenticated by a token.
type Join struct {
	TokenID string `json:"token_id"`
	// TokenHash is the hash of the secret that the node presented.
	TokenHash string `json:"token_hash"`
	// PublicKey is the SHA-256 of the node's own public key, in hex.
	PublicKey string `json:"public_key"`
	// Replaces is the server id that the new node replaces under the same stack id; the admitting node has checked that this
	// server is gone. Without it, a token can't displace a member.
	Replaces string     `json:"replaces,omitempty"`
	Member   Member     `json:"member"`
	By       tenancy.By `json:"by"`
}

func joinByToken(tx storage.Tx, j Join) (Cluster, error) {
	refused := fault.New(fault.Unauthorized,
		"The join token is unknown, expired or used up: create a new token with 'agentos cluster token create'.")
	var tok JoinToken
	if ok, err := jsonkv.Get(tx, tokenKeys+j.TokenID, &tok); err != nil {
		return Cluster{}, err
	} else if !ok || tok.Hash != j.TokenHash || !tx.Now().Before(tok.ExpiresAt) {
		return Cluster{}, refused
	}
	again := slices.Contains(tok.UsedBy, j.PublicKey)
	if !again {
		if tok.UsesLeft <= 0 {
			return Cluster{}, refused
		}
		tok.UsesLeft--
		tok.UsedBy = append(tok.UsedBy, j.PublicKey)
		if err := jsonkv.Set(tx, tokenKeys+tok.ID, tok); err != nil {
			return Cluster{}, err
		}
	}
	return j.enter(tx, again, map[string]any{"token_id": j.TokenID})
}

// enter makes the node a member once its credential has been accepted. again says that the same node may have been admitted
// before. The audit record contains details, which name the credential.
func (j *Join) enter(tx storage.Tx, again bool, details map[string]any) (Cluster, error) {
	m := j.Member
	if err := m.check(tx); err != nil {
		return Cluster{}, err
	}
	m.PublicKey, m.State, m.JoinedAt, m.UpdatedAt = j.PublicKey, Active, tx.Now(), tx.Now()
	old, err := GetMember(tx, m.StackID)
	switch {
	case fault.Is(err, fault.NotFound):
	case err != nil:
		return Cluster{}, err
	case again && old.ServerID == m.ServerID:
		m.JoinedAt = old.JoinedAt
	case old.State != Removed && old.ServerID != j.Replaces:
		return Cluster{}, fault.New(fault.Conflict,
			"Node %s is already a member: join with a different --stack-id, or remove the member first with 'agentos cluster "+
				"remove %s'.",
			m.StackID, m.StackID)
	}
	m.keepNextKey(old)
	if m.UpgradedAt = old.UpgradedAt; m == old {
		return GetCluster(tx)
	}
	if m.UpgradedAt, err = m.joined(tx, old); err != nil {
		return Cluster{}, err
	}
	details["server_id"], details["replaces"] = m.ServerID, j.Replaces
	if err := putAudited(tx, memberKeys+m.StackID, m, j.By, "cluster.join", "member/"+m.StackID, details); err != nil {
		return Cluster{}, err
	}
	return GetCluster(tx)
}

func putToken(tx storage.Tx, n NewToken) (done JoinToken, err error) {
	done.ID, err = n.Request.once(tx, n.ID, func() error { return n.JoinToken.put(tx) })
	if err == nil {
		_, err = jsonkv.Get(tx, tokenKeys+done.ID, &done)
	}
	return done, err
}

func (t JoinToken) put(tx storage.Tx) error {
	if t.UsesLeft < 1 || t.UsesLeft > 1000 {
		return fault.Invalid("uses", "A join token must allow between 1 and 1000 uses.")
	}
	if !t.ExpiresAt.After(tx.Now()) {
		return fault.Invalid("expires_at", "The join token's expires_at must be in the future.")
	}
	if err := deleteOldTokens(tx); err != nil {
		return err
	}
	t.CreatedAt = tx.Now()
	return putAudited(tx, tokenKeys+t.ID, t, t.By, "cluster.token.create", "join-token/"+t.ID, map[string]any{"uses": t.UsesLeft, "expires_at": t.ExpiresAt.UTC().Format(time.RFC3339)})
}

// deleteOldTokens deletes the records of tokens that have expired and can no longer be needed for a replay.
func deleteOldTokens(tx storage.Tx) error {
	all, err := Tokens(tx)
	for i := range all {
		if tx.Now().Sub(all[i].ExpiresAt) > tenancy.IdempotencyTTL {
			tx.Delete(tokenKeys + all[i].ID)
		}
	}
	return err
}

// deleteTokensUntil deletes the tokens that were created up to a time. The fingerprint in a token of a
// retired CA only stops an honest node: whoever has the token can replace the fingerprint.
func deleteTokensUntil(tx storage.Tx, until time.Time) error {
	all, err := Tokens(tx)
	for i := range all {
		if !all[i].CreatedAt.After(until) {
			tx.Delete(tokenKeys + all[i].ID)
		}
	}
	return err
}

// Tokens lists all join tokens, ordered by id.
func Tokens(r storage.Reader) ([]JoinToken, error) { return list[JoinToken](r, tokenKeys, skip) }
