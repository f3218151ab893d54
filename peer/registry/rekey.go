package registry

import (
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// maxSealKeys limits the entries of Cluster.SealKeys, which must fit into the note of a backup.
const maxSealKeys = 200

// SealKeyAnnouncement names the key that is to replace the cluster's seal key. It contains no readable key.
type SealKeyAnnouncement struct {
	Entry trust.KeyEntry `json:"entry"`
	// Active is the fingerprint of the active key, and Latest the list's highest generation, as the
	// proposer has read them.
	Active string     `json:"active"`
	Latest int        `json:"latest"`
	By     tenancy.By `json:"by"`
}

// announceSealKey appends a key to the cluster's list, unless the list has that key.
func announceSealKey(tx storage.Tx, a SealKeyAnnouncement) (Cluster, error) {
	c, err := GetCluster(tx)
	if err != nil {
		return Cluster{}, err
	}

	_, isListed := c.SealKeys.Find(a.Entry.Fingerprint)
	switch {
	case isListed:
		return c, nil
	case c.SealKeys.Latest() != a.Latest:
		return Cluster{}, fault.New(fault.Conflict, "Another seal key has just been announced; use the same key on all members.")
	case len(c.SealKeys) >= maxSealKeys:
		return Cluster{}, fault.New(fault.Conflict, "A cluster must have at most %d seal keys, including former ones.", maxSealKeys)
	case len(c.SealKeys) == 0:
		c.SealKeys = trust.KeyList{{Generation: trust.FirstGeneration, Fingerprint: a.Active, ActivatedAt: c.CreatedAt}}
	case c.SealKeys.Active().Fingerprint != a.Active:
		return Cluster{}, fault.New(fault.Conflict, "The cluster has just switched to another seal key; repeat the command.")
	}

	entry := a.Entry
	entry.Generation = a.Latest + 1
	entry.ActivatedAt = time.Time{}
	c.SealKeys = append(slices.Clone(c.SealKeys), entry)
	return c, putSealKeys(tx, &c, a.By, "cluster.seal_key.announce", entry)
}

func putSealKeys(tx storage.Tx, c *Cluster, by tenancy.By, action string, entry trust.KeyEntry) error {
	details := map[string]any{"fingerprint": entry.Fingerprint, "generation": entry.Generation}
	return putAudited(tx, clusterKey, c, by, action, "cluster/"+c.ID, details)
}

// SealKeySwitch activates the pending seal key.
type SealKeySwitch struct {
	Generation int        `json:"generation"`
	By         tenancy.By `json:"by"`
}

// switchSealKey activates the pending key, and revokes the join secrets of other keys. It changes
// nothing if the key is no longer pending, or if a member has not prepared.
func switchSealKey(tx storage.Tx, s SealKeySwitch) (Cluster, error) {
	c, err := GetCluster(tx)
	if err != nil {
		return Cluster{}, err
	}
	members, err := Members(tx)
	if err != nil {
		return Cluster{}, err
	}

	pending, _ := c.SealKeys.Pending()
	if pending.Generation != s.Generation || !AllPrepared(members, s.Generation) {
		return c, nil
	}

	c.SealKeys = c.SealKeys.Switched(tx.Now())
	if err := revokeOtherGenerations(tx, s.Generation, s.By); err != nil {
		return Cluster{}, err
	}
	return c, putSealKeys(tx, &c, s.By, "cluster.seal_key.switch", pending)
}

// AllPrepared reports whether every member has recorded its next node key for a generation of the seal key.
func AllPrepared(members []Member, generation int) bool {
	return !slices.ContainsFunc(members, func(m Member) bool {
		return m.State != Removed && m.NextGeneration != generation
	})
}

// revokeOtherGenerations revokes the join secrets that another seal key has encrypted.
func revokeOtherGenerations(tx storage.Tx, generation int, by tenancy.By) error {
	secrets, err := JoinSecrets(tx)
	if err != nil {
		return err
	}

	for _, s := range secrets {
		if s.RevokedAt != nil || trust.GenerationOf(s.Key) == generation {
			continue
		}
		if _, err := revokeSecret(tx, SecretRevocation{ID: s.ID, By: by}); err != nil {
			return err
		}
	}
	return nil
}

// abandonAnnouncedKeys ends a replacement that was under way in a backup. The restored node has only
// the active key. The join secrets of announced keys are deleted, not revoked, so that the restore can
// store the machine's secret again.
func (c *Cluster) abandonAnnouncedKeys(tx storage.Tx) error {
	if _, isPending := c.SealKeys.Pending(); !isPending {
		return nil
	}

	c.SealKeys = c.SealKeys.WithoutAnnounced()
	secrets, err := JoinSecrets(tx)
	for _, s := range secrets {
		if trust.GenerationOf(s.Key) > c.SealKeys.Active().Generation {
			tx.Delete(secretKeys + s.ID)
		}
	}
	return err
}

// refuseFormerKey keeps a lagging node from storing a new secret that a former seal key decrypts.
func (c *Cluster) refuseFormerKey(sealed []byte) error {
	if !c.SealKeys.IsFormer(sealed) {
		return nil
	}
	return fault.New(fault.Unavailable, "The cluster has just switched to another seal key; retry.").With("service", "seal")
}

// NodeKeyChange is a step in the replacement of a member's private key.
type NodeKeyChange struct {
	StackID  string `json:"stack_id"`
	ServerID string `json:"server_id"`
	// PublicKey is the hash of the next key, and Generation that of the seal key that it belongs to.
	PublicKey  string     `json:"public_key"`
	Generation int        `json:"generation"`
	By         tenancy.By `json:"by"`
}

func (k *NodeKeyChange) member(tx storage.Tx) (Member, error) {
	m, err := GetMember(tx, k.StackID)
	if err != nil {
		return Member{}, err
	}

	if m.ServerID != k.ServerID || m.State == Removed {
		return Member{}, fault.New(fault.Conflict, "Node %s was removed from the cluster or replaced.", k.StackID)
	}
	return m, nil
}

// prepareNodeKey records a member's next key. From then on, both keys identify the member.
func prepareNodeKey(tx storage.Tx, k NodeKeyChange) (Member, error) {
	m, err := k.member(tx)
	if err != nil {
		return Member{}, err
	}
	c, err := GetCluster(tx)
	if err != nil {
		return Member{}, err
	}

	pending, _ := c.SealKeys.Pending()
	isExpected := k.Generation == pending.Generation || k.Generation == m.NextGeneration
	if !isExpected || k.Generation == 0 { // a late repetition
		return m, nil
	}

	m.NextPublicKey = k.PublicKey
	m.NextGeneration = k.Generation
	m.UpdatedAt = tx.Now()
	return m, jsonkv.Set(tx, memberKeys+m.StackID, m)
}

// adoptNodeKey makes a member's next key its only one.
func adoptNodeKey(tx storage.Tx, k NodeKeyChange) (Member, error) {
	m, err := k.member(tx)
	if err != nil || m.NextPublicKey != k.PublicKey || k.PublicKey == "" {
		return m, err
	}

	m.PublicKey = m.NextPublicKey
	m.NextPublicKey = ""
	m.NextGeneration = 0
	m.UpdatedAt = tx.Now()

	details := map[string]any{"public_key": m.PublicKey}
	return m, putAudited(tx, memberKeys+m.StackID, m, k.By, "cluster.member.key", "member/"+m.StackID, details)
}

// HasKey reports whether the key with this hash identifies the member.
func (m *Member) HasKey(hash string) bool {
	return hash != "" && slices.Contains([]string{m.PublicKey, m.NextPublicKey}, hash)
}

// HasExposedKey reports whether the seal key was replaced, and the member's old key still admits the member.
func (m *Member) HasExposedKey(keys trust.KeyList) bool {
	return m.State != Removed && m.NextPublicKey != "" && m.NextGeneration <= keys.Active().Generation
}

// keepNextKey copies the next key from the stored row, because only prepareNodeKey may set that key.
// A node with another private key than the stored row has no next key.
func (m *Member) keepNextKey(stored Member) {
	if m.PublicKey != stored.PublicKey {
		stored = Member{}
	}

	m.NextPublicKey = stored.NextPublicKey
	m.NextGeneration = stored.NextGeneration
}
