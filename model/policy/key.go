package policy

import (
	"bytes"
	"context"
	"crypto/rand"

	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// A tenant's placeholders are hashed with a random key, which is stored at their first use and never
// changes. It isn't sealed: members without the seal key execute runs too, and whoever can read the
// store finds the values themselves in its journals.

func placeholderKey(tenantID string) string {
	return tenancy.TenantKey(tenantID, "policy-keys", "placeholders")
}

type createKeyArgs struct {
	TenantID string `json:"tenant_id"`
	Key      []byte `json:"key"`
}

// evalCreateKey stores the key unless the tenant has one, and returns the one that counts.
func evalCreateKey(tx storage.Tx, a createKeyArgs) ([]byte, error) {
	if err := feature.ReversibleRedaction.Require(tx); err != nil {
		return nil, err
	}
	if _, err := tenancy.GetTenant(tx, a.TenantID); err != nil {
		return nil, err
	}
	if key, err := tx.Get(placeholderKey(a.TenantID)); key != nil || err != nil {
		return bytes.Clone(key), err
	}
	tx.Set(placeholderKey(a.TenantID), a.Key)
	return a.Key, nil
}

// Key has the signature of Options.Key.
func (r *Rulesets) Key(ctx context.Context, tenantID string) (key []byte, err error) {
	err = storage.Find(ctx, r.records.Store, storage.Read{}, func(s storage.Snapshot) error {
		stored, err := s.Get(placeholderKey(tenantID))
		if key = bytes.Clone(stored); err == nil && key == nil {
			return fault.New(fault.NotFound, "The tenant has no key for placeholders.")
		}
		return err
	})
	if fault.Is(err, fault.NotFound) {
		args := createKeyArgs{TenantID: tenantID, Key: []byte(rand.Text())}
		key, _, err = r.commands.createKey.Do(ctx, r.records.Store, id.New(id.Command), args)
	}
	return key, err
}
