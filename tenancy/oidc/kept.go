package oidc

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

const (
	// keptKeys is the prefix of the keys that the cluster keeps of its issuers, by the issuers' ids. So a node that starts while an issuer is
	// down knows them.
	keptKeys = records + "-keys/"
	// keptFor is how long an issuer's keys count after a node has read them last. The issuer may have withdrawn them since.
	keptFor = 7 * 24 * time.Hour
	// keepTimeout limits how long a node waits for the cluster to keep keys.
	keepTimeout = 10 * time.Second
)

// kept is what the cluster keeps of an issuer's keys.
type kept struct {
	// Source is that of the issuer from which they were read: one that has moved since has other keys.
	Source string          `json:"source"`
	Keys   json.RawMessage `json:"keys"` // a key set (RFC 7517)
	ReadAt time.Time       `json:"read_at"`
}

type keepArgs struct {
	ID     string          `json:"issuer_id"`
	Source string          `json:"source"`
	Keys   json.RawMessage `json:"keys"`
}

func (c *Commands) evalKeep(tx storage.Tx, a keepArgs) (none struct{}, err error) {
	if _, err := c.table.Get(tx, "", a.ID); err != nil { // it was deleted meanwhile
		return none, err
	}
	return none, jsonkv.SetVerbatim(tx, keptKeys+a.ID, kept{Source: a.Source, Keys: a.Keys, ReadAt: tx.Now()})
}

// source identifies the place from which the issuer's keys are read.
func (i *Issuer) source() string {
	sum := sha256.New()
	for _, part := range []string{i.URL, i.CACertificate, i.KeysURL, i.TokenFile} {
		fmt.Fprintf(sum, "%q", part)
	}
	return hex.EncodeToString(sum.Sum(nil))
}

// keep makes the cluster keep keys that this node has just read from the issuer, unless it has done so a short time ago.
func (s *Issuers) keep(ctx context.Context, i *Issuer, keys map[string]jose.JSONWebKey) error {
	raw, err := encodeKeys(keys)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, keepTimeout)
	defer cancel()
	var old kept
	err = s.o.Store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
		_, err := jsonkv.Get(r, keptKeys+i.ID, &old)
		return err
	})
	if err == nil && old.Source == i.source() && bytes.Equal(old.Keys, raw) && time.Since(old.ReadAt) < refreshEvery/2 {
		return nil
	}
	_, _, err = s.o.Commands.keep.Do(ctx, s.o.Store, "", keepArgs{ID: i.ID, Source: i.source(), Keys: raw})
	return err
}

// encodeKeys returns a key set with the keys ordered by their ids.
func encodeKeys(keys map[string]jose.JSONWebKey) ([]byte, error) {
	var set jose.JSONWebKeySet
	for _, keyID := range slices.Sorted(maps.Keys(keys)) {
		set.Keys = append(set.Keys, keys[keyID])
	}
	return storage.Encode(set)
}

// learn takes over the keys that the cluster keeps of the issuer, if they are newer than those that this node knows.
func (o *opened) learn(stored []byte) error {
	var k kept
	if err := json.Unmarshal(stored, &k); err != nil {
		return fmt.Errorf("oidc: failed to decode the issuer's stored key record: %w", err)
	}
	if k.Source != o.source() {
		return nil
	}
	keys, err := parseKeys(k.Keys)
	if err != nil {
		return fmt.Errorf("oidc: failed to parse the issuer's stored keys: %w", err)
	}
	o.keys.learn(keys, k.ReadAt)
	return nil
}
