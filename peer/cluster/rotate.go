package cluster

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/tenancy"
)

// NameKeys returns a name for a list of secret keys that doesn't reveal them. Equal lists have equal names.
func NameKeys(keys [][]byte) string {
	h := sha256.New()
	for _, k := range keys {
		sum := sha256.Sum256(k)
		h.Write(sum[:])
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}

// OpenGossipKeys decrypts the gossip pool's keys in the cluster's record.
func OpenGossipKeys(seal *trust.Keyring, c registry.Cluster) ([][]byte, error) {
	var keys [][]byte
	for _, sealed := range c.GossipKeys {
		key, err := seal.Open(SealedGossip, sealed)
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// RotateGossip replaces the gossip pool's key without losing messages: all members first learn the new key in addition to the old
// one, then all encrypt with it, and then the old key is dropped. Before each further step, it waits until every member that
// answers has completed the previous one. Members that are away get the keys from the log when they return. The remains of an
// interrupted rotation are cleaned up first. RotateGossip returns when no member that answers has the old key. replayed reports
// that the same request had already achieved that earlier.
func (m *Membership) RotateGossip(ctx context.Context, by tenancy.Actor) (replayed bool, err error) {
	if m.o.Seal == nil {
		return false, fault.New(fault.Unavailable,
			"Cannot rotate the gossip key: this node has no seal key. Retry on another node.").With("service", "ca")
	}
	record, err := m.record()
	if err != nil {
		return false, err
	}
	if by.Idem != nil {
		asked, _, err := m.o.Commands.BeginGossipRotation.Do(ctx, m.o.Store, id.New(id.Command), registry.NewRequest(by))
		if err != nil {
			return false, err
		}
		record = asked.Cluster
		if left := slices.ContainsFunc(record.GossipKeys, func(k []byte) bool { return bytes.Equal(k, asked.Instead) }); asked.Replayed && !left {
			return true, nil
		}
	}
	keys, err := OpenGossipKeys(m.o.Seal, record)
	if err != nil {
		return false, err
	}
	steps := [][][]byte{}
	if len(keys) > 1 { // it is unknown which of them is the old one
		steps = append(steps, keys, keys[:1])
	}
	fresh := make([]byte, 32)
	_, _ = rand.Read(fresh) // crypto/rand never fails
	steps = append(steps, [][]byte{keys[0], fresh}, [][]byte{fresh, keys[0]}, [][]byte{fresh})
	for _, step := range steps {
		if record, err = m.setGossip(ctx, by, record, step); err != nil {
			return false, err
		}
		if err := m.awaitKeys(ctx, NameKeys(step)); err != nil {
			return false, err
		}
	}
	return false, nil
}

// setGossip stores the next keys, encrypted. Keys that were already stored keep their encrypted form.
func (m *Membership) setGossip(ctx context.Context, by tenancy.Actor, record registry.Cluster, keys [][]byte) (registry.Cluster, error) {
	before, err := OpenGossipKeys(m.o.Seal, record)
	if err != nil {
		return record, err
	}
	var sealed [][]byte
	for _, k := range keys {
		if i := slices.IndexFunc(before, func(b []byte) bool { return bytes.Equal(b, k) }); i >= 0 {
			sealed = append(sealed, record.GossipKeys[i])
			continue
		}
		s, err := m.o.Seal.Seal(SealedGossip, k)
		if err != nil {
			return record, err
		}
		sealed = append(sealed, s)
	}
	args := registry.GossipKeys{Keys: sealed, Instead: record.GossipKeys, By: by.ForPlatform()}
	next, _, err := m.o.Commands.SetGossipKeys.Do(ctx, m.o.Store, id.New(id.Command), args)
	return next, err
}

// awaitKeys waits until every member that answers has the keys with that name.
func (m *Membership) awaitKeys(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	err := retry.Poll(ctx, 50*time.Millisecond, func() bool {
		for _, st := range m.probeAll(ctx, requestTimeout) {
			if st.GossipKeys != name {
				return false
			}
		}
		return true
	})
	if err != nil {
		return fault.New(fault.Unavailable,
			"Gossip key rotation is incomplete: some members have not installed the new keys yet; retry to resume.").With("service", "gossip").Because(err)
	}
	return nil
}
