package registry

import (
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// maxSecrets limits the number of join secrets that are not revoked.
	maxSecrets = 100
	// settling is how long a node that has just joined may take until the other members hear from it.
	settling = 10 * time.Second
)

// JoinSecret is the stored part of a trust.JoinSecret.
type JoinSecret struct {
	ID string `json:"secret_id"`
	// Nodes are the stack ids of the nodes that may join with it.
	Nodes []string `json:"nodes"`
	// Key is the trust.JoinKey, encrypted with the sealing key; nil once the secret is revoked.
	Key       []byte     `json:"key_sealed,omitempty"`
	CreatedAt time.Time  `json:"created_at"`
	RevokedAt *time.Time `json:"revoked_at,omitempty"`
	By        tenancy.By `json:"by"`
}

// NewSecret is a join secret to be stored.
type NewSecret struct {
	JoinSecret
	Request Request `json:"asked"`
}

// SecretRevocation revokes a join secret. Members that joined with it stay.
type SecretRevocation struct {
	ID string     `json:"secret_id"`
	By tenancy.By `json:"by"`
}

// SecretJoin is the request to join of a node that has proved to the admitting member that it knows a join secret. The token's
// fields of Join are empty.
type SecretJoin struct {
	SecretID string `json:"secret_id"`
	Join     Join   `json:"join"`
}

// putSecret stores a join secret once. When repeated, it returns the existing one, which may have been revoked since.
func putSecret(tx storage.Tx, n NewSecret) (done JoinSecret, err error) {
	done.ID, err = n.Request.once(tx, n.ID, func() error { return n.JoinSecret.put(tx) })
	if err == nil {
		_, err = jsonkv.Get(tx, secretKeys+done.ID, &done)
	}
	return done, err
}

func (s JoinSecret) put(tx storage.Tx) error {
	if !id.Valid(s.ID) {
		return fault.Invalid("secret_id", "The id of a join secret must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	}
	if err := trust.ValidJoinNodes(s.Nodes); err != nil {
		return err
	}
	all, err := JoinSecrets(tx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(all, func(old JoinSecret) bool { return old.ID == s.ID }) {
		return nil
	}

	var c Cluster
	if _, err := jsonkv.Get(tx, clusterKey, &c); err != nil {
		return err
	}
	if err := c.refuseFormerKey(s.Key); err != nil {
		return err
	}

	all = slices.DeleteFunc(all, func(old JoinSecret) bool { return old.RevokedAt != nil })
	if len(all) >= maxSecrets {
		return fault.New(fault.Conflict,
			"The cluster has reached its limit of %d join secrets: delete unused secrets with 'agentos cluster secret delete'.",
			len(all))
	}
	s.CreatedAt, s.RevokedAt = tx.Now(), nil
	return putAudited(tx, secretKeys+s.ID, s, s.By, "cluster.secret.create", "join-secret/"+s.ID, map[string]any{"nodes": s.Nodes})
}

func revokeSecret(tx storage.Tx, r SecretRevocation) (JoinSecret, error) {
	s, err := GetJoinSecret(tx, r.ID)
	if err != nil || s.RevokedAt != nil {
		return s, err
	}
	now := tx.Now()
	s.RevokedAt, s.Key = &now, nil
	return s, putAudited(tx, secretKeys+s.ID, s, r.By, "cluster.secret.revoke", "join-secret/"+s.ID, nil)
}

// joinBySecret admits a node. It checks everything but the proof again, because the member that has checked the proof may have
// read an older copy of the store.
func joinBySecret(tx storage.Tx, j SecretJoin) (Cluster, error) {
	s, err := GetJoinSecret(tx, j.SecretID)
	if err != nil {
		return Cluster{}, err
	}
	if err := s.Admits(j.Join.Member.StackID); err != nil {
		return Cluster{}, err
	}
	old, err := GetMember(tx, j.Join.Member.StackID)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return Cluster{}, err
	}
	// Two machines may be started under one name at the same time. Nobody hears from the first one yet, but it isn't gone.
	left := settling - tx.Now().Sub(old.JoinedAt)
	if err == nil && old.State != Removed && old.PublicKey != j.Join.PublicKey && old.ClusterAddr != j.Join.Member.ClusterAddr && left > 0 {
		return Cluster{}, fault.New(fault.Conflict,
			"Cannot join as %s: a node with the same name has just joined from %s. Use a different --stack-id.",
			old.StackID, old.ClusterAddr).After(left)
	}
	return j.Join.enter(tx, old.PublicKey == j.Join.PublicKey, map[string]any{"secret_id": s.ID})
}

// Admits returns fault.Forbidden if the node may not join with the secret.
func (s JoinSecret) Admits(stackID string) error {
	switch {
	case s.RevokedAt != nil:
		return fault.New(fault.Forbidden, "The join secret %s was revoked: give the node a valid join secret.", s.ID)
	case !slices.Contains(s.Nodes, stackID):
		return fault.New(fault.Forbidden, "The join secret %s is not valid for the node %.128s.", s.ID, stackID)
	}
	return nil
}

// GetJoinSecret reads one join secret.
func GetJoinSecret(r storage.Reader, secretID string) (JoinSecret, error) {
	return find[JoinSecret](r, secretKeys+secretID, "The cluster has no join secret %.128q.", secretID)
}

// JoinSecrets lists all join secrets, revoked ones too, ordered by id.
func JoinSecrets(r storage.Reader) ([]JoinSecret, error) {
	return list[JoinSecret](r, secretKeys, skip)
}
