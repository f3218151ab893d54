package registry

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/drill"
)

// Cluster is what all nodes of a cluster share, apart from its data.
type Cluster struct {
	ID           string `json:"cluster_id"`
	Organization string `json:"organization"`
	TrustDomain  string `json:"trust_domain"`
	// StoreEpoch changes when a cluster is restored from a backup, so that others can see that its history was rewound.
	StoreEpoch string    `json:"store_epoch"`
	CreatedAt  time.Time `json:"created_at"`
	// RestoredAt is when the cluster got its present id by a restore, if it did, and FormerID
	// the id in the backup.
	RestoredAt time.Time `json:"restored_at,omitzero"`
	FormerID   string    `json:"former_cluster_id,omitempty"`
	// CA is the certificate in PEM of the organisation's CA, which signs the nodes' certificates. CAKey is its private key, encrypted with the sealing key, which is kept
	// outside the store.
	CA    []byte `json:"ca"`
	CAKey []byte `json:"ca_key_sealed"`
	// FormerCAs are those that it has replaced, the latest first.
	FormerCAs []FormerCA `json:"former_cas,omitempty"`
	// GossipKeys are the keys of the gossip pool, encrypted in the same way. The first one is used for encryption.
	GossipKeys [][]byte `json:"gossip_keys_sealed"`
	// SealKeys is empty until the seal key is replaced for the first time.
	SealKeys trust.KeyList `json:"seal_keys,omitempty"`
}

// AuditedAction is an action on the cluster that leaves no trace other than its audit record.
type AuditedAction struct {
	Action string     `json:"action"`
	By     tenancy.By `json:"by"`
	// Resource is what was acted on; "" means the cluster.
	Resource string         `json:"resource,omitempty"`
	Details  map[string]any `json:"details,omitempty"`
}

func auditAction(tx storage.Tx, a AuditedAction) (bool, error) {
	return true, a.By.Audit(tx, a.Action, cmp.Or(a.Resource, "cluster"), a.Details)
}

// initCluster writes the cluster's record once. When repeated, it returns the existing record.
func initCluster(tx storage.Tx, c Cluster) (Cluster, error) {
	if old, err := GetCluster(tx); err == nil || !fault.Is(err, fault.NotFound) {
		return old, err
	}
	c.CreatedAt = tx.Now()
	return c, jsonkv.Set(tx, clusterKey, c)
}

// Reset is what a node knows about its cluster after rebuilding it around itself: from a backup, or from what was left after more
// than half of the voters were lost.
type Reset struct {
	ClusterID  string `json:"cluster_id"`
	StoreEpoch string `json:"store_epoch"`
	// Self is the only remaining member.
	Self Member     `json:"self"`
	By   tenancy.By `json:"by"`
	// Why goes into the audit record: "restore" or "recover".
	Why string `json:"why"`
	// Drill makes the cluster a drill; nil makes it a real one.
	Drill *drill.State `json:"drill,omitempty"`
}

// resetCluster writes the cluster's new identity and removes every member but one: the others have a different history and must not
// bring it back.
func (m migrations) resetCluster(tx storage.Tx, r Reset) (Cluster, error) {
	c, err := GetCluster(tx)
	if err != nil {
		return Cluster{}, err
	}
	if c.StoreEpoch == r.StoreEpoch { // a retry
		return c, nil
	}
	members, err := Members(tx)
	if err != nil {
		return Cluster{}, err
	}
	for _, m := range members {
		if m.StackID == r.Self.StackID || m.State == Removed {
			continue
		}
		m.State, m.UpdatedAt = Removed, tx.Now()
		if err := jsonkv.Set(tx, memberKeys+m.StackID, m); err != nil {
			return Cluster{}, err
		}
	}
	self := r.Self
	if err := self.check(tx); err != nil {
		return Cluster{}, err
	}
	self.State, self.JoinedAt, self.UpdatedAt, self.UpgradedAt = Active, tx.Now(), tx.Now(), tx.Now()
	if i := slices.IndexFunc(members, func(m Member) bool { return m.StackID == self.StackID }); i >= 0 {
		self.keepNextKey(members[i])
	}
	if err := jsonkv.Set(tx, memberKeys+self.StackID, self); err != nil {
		return Cluster{}, err
	}
	if _, err := m.raiseToFloor(tx, r.By); err != nil { // the steps of a restore that follow need the floor
		return Cluster{}, err
	}
	if r.Why == "restore" {
		if err := c.abandonAnnouncedKeys(tx); err != nil {
			return Cluster{}, err
		}
	}
	wasDrill, err := setDrill(tx, r, members)
	if err != nil {
		return Cluster{}, err
	}
	if c.ID != r.ClusterID && !wasDrill { // partners know the cluster that the drill was copied from
		c.RestoredAt, c.FormerID = tx.Now(), c.ID
	}
	c.ID, c.StoreEpoch = r.ClusterID, r.StoreEpoch
	return c, putAudited(tx, clusterKey, c, r.By, "cluster."+r.Why, "cluster/"+c.ID, map[string]any{"store_epoch": c.StoreEpoch, "stack_id": self.StackID})
}

// setDrill stores or deletes the state of a drill, and reports whether the cluster was one before.
func setDrill(tx storage.Tx, r Reset, former []Member) (wasDrill bool, err error) {
	old, err := drill.Get(tx)
	if err != nil || r.Drill == nil {
		tx.Delete(drill.Key)
		return old != nil, err
	}
	state := cmp.Or(old, &drill.State{})
	if state.Allow = r.Drill.Allow; old == nil {
		for i := range former {
			state.OriginalAddrs = append(state.OriginalAddrs, former[i].ClusterAddr)
		}
	}
	return old != nil, jsonkv.Set(tx, drill.Key, state)
}

// GetCluster reads the cluster's record.
func GetCluster(r storage.Reader) (Cluster, error) {
	return find[Cluster](r, clusterKey, "The cluster has not been initialised yet.")
}

// GossipKeys are the next keys of the gossip pool, encrypted. The first one is used for encryption.
type GossipKeys struct {
	Keys [][]byte `json:"keys"`
	// Instead are the keys to be replaced, so that two concurrent rotations don't mix.
	Instead [][]byte   `json:"instead"`
	By      tenancy.By `json:"by"`
}

func setGossipKeys(tx storage.Tx, g GossipKeys) (Cluster, error) {
	c, err := GetCluster(tx)
	if err != nil {
		return Cluster{}, err
	}
	same := func(a, b [][]byte) bool { return slices.EqualFunc(a, b, bytes.Equal) }
	switch {
	case same(c.GossipKeys, g.Keys): // a retry
		return c, nil
	case !same(c.GossipKeys, g.Instead):
		return Cluster{}, fault.New(fault.Conflict, "Another gossip key rotation is in progress; retry when it has finished.")
	}

	for _, key := range g.Keys {
		if slices.ContainsFunc(c.GossipKeys, func(stored []byte) bool { return bytes.Equal(stored, key) }) {
			continue
		}
		if err := c.refuseFormerKey(key); err != nil {
			return Cluster{}, err
		}
	}

	c.GossipKeys = g.Keys
	return c, putAudited(tx, clusterKey, c, g.By, "cluster.gossip_keys", "cluster/"+c.ID, map[string]any{"keys": len(g.Keys)})
}

// GossipRotation describes a request for a new gossip key by the key that was in use when the request first arrived.
type GossipRotation struct {
	Instead  []byte  `json:"instead"` // encrypted, as in the cluster's record
	Replayed bool    `json:"replayed"`
	Cluster  Cluster `json:"cluster"`
}

// beginGossipRotation records a request for a new gossip key. A rotation takes several commands and may be interrupted between them. When
// the request is repeated, the recorded key shows whether the rotation has already replaced it.
func beginGossipRotation(tx storage.Tx, r Request) (done GossipRotation, err error) {
	if done.Cluster, err = GetCluster(tx); err != nil {
		return done, err
	}
	done.Instead, done.Replayed, err = tenancy.Once(tx, r.TenantID, r.Idem, func() ([]byte, error) {
		if len(done.Cluster.GossipKeys) == 0 {
			return nil, nil
		}
		return done.Cluster.GossipKeys[0], nil
	})
	return done, err
}
