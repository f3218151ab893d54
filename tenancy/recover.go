package tenancy

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// Recovered is the result of recovering a platform administrator's access.
type Recovered struct {
	Key IssuedKey `json:"key"`
	// Others are the other keys with the rights of a platform administrator that are still valid, and Revoked the ids of those that were
	// revoked.
	Others  []Key    `json:"others"`
	Revoked []string `json:"revoked"`
}

// recoverAdmin is Seed for a platform that has had its first admin.
type recoverAdmin struct {
	By   By   `json:"by"`
	Seed Seed `json:"seed"`
}

func evalRecoverAdmin(tx storage.Tx, c recoverAdmin) (Key, error) {
	if err := notDeleted(tx, c.Seed.Tenant.ID); err != nil {
		return Key{}, err
	}
	key, err := c.Seed.add(tx, c.By)
	if err != nil {
		return Key{}, err
	}
	return key, c.By.Audit(tx, "platform.recover", "key/"+key.ID, map[string]any{
		"emergency": true, "principal_id": key.PrincipalID, "tenant_id": key.TenantID,
	})
}

// Recover issues a platform administrator's key in the tenant home, which is created unless it exists, to whoever has lost the last one. If
// revoke is set, it then revokes all others. It checks no rights: only the owner of a node's data directory may reach it. The platform's
// audit chain records it as an emergency.
func (d *Directory) Recover(ctx context.Context, by By, home TenantCreate, principalID string, revoke bool) (*Recovered, uint64, error) {
	t, err := newTenant(home)
	if err != nil {
		return nil, 0, err
	}
	create := KeyCreate{PrincipalID: principalID, PrincipalType: User, DisplayName: "Recovered", Roles: []Role{RolePlatformAdmin}}
	key, err := create.key(t.ID, id.New(id.Key))
	if err != nil {
		return nil, 0, err
	}
	secret, hash := NewSecret()
	key, index, err := d.cmds.recoverAdmin.Do(ctx, d.store, id.New(id.Command), recoverAdmin{By: by, Seed: Seed{Tenant: t, Key: key, Hash: hash}})
	if fault.Is(err, fault.Conflict) && home.ID != "" { // the tenant was deleted, so that another one has to be the home
		home.ID = ""
		return d.Recover(ctx, by, home, principalID, revoke)
	}
	if err != nil {
		return nil, 0, err
	}
	r := &Recovered{Key: IssuedKey{Key: key, Secret: secret}, Others: []Key{}, Revoked: []string{}}
	others, err := d.platformKeys(ctx, index)
	if err != nil { // the new key must arrive whatever happens to the others
		d.keys.Log.Error("failed to list existing platform administrator keys during admin key recovery", zap.Error(err))
	}
	for _, k := range others {
		if k.ID == key.ID {
			continue
		}
		if revoke {
			_, at, err := d.cmds.revokeKey.Do(ctx, d.store, id.New(id.Command), revokeKey{By: actor{By: by}, TenantID: k.TenantID, KeyID: k.ID, Scopes: key.Scopes})
			if err == nil || fault.Is(err, fault.NotFound) {
				r.Revoked, index = append(r.Revoked, k.ID), max(index, at)
				continue
			}
			d.keys.Log.Error("failed to revoke platform administrator key", zap.String("key_id", k.ID), zap.Error(err))
		}
		r.Others = append(r.Others, k)
	}
	return r, index, nil
}

// platformKeys returns all valid keys with the rights of a platform administrator, sorted by id, as they are at index or later.
func (d *Directory) platformKeys(ctx context.Context, index uint64) ([]Key, error) {
	found := make(map[string]Key)
	var broken error
	err := d.store.View(ctx, storage.Read{MinIndex: index}, func(s storage.Snapshot) error {
		return s.Scan(storage.Prefix(hashKeys), func(_ string, raw []byte) bool {
			var c credential
			if err := json.Unmarshal(raw, &c); err != nil {
				broken = fmt.Errorf("tenancy: failed to decode the credential: %w", err)
			} else if slices.Contains(c.Scopes, PlatformAdmin) && (c.ExpiresAt == nil || d.now().Before(*c.ExpiresAt)) {
				found[c.ID] = c.Key
			}
			return true
		})
	})
	if err == nil && len(found) == 0 {
		err = broken
	}
	return slices.SortedFunc(maps.Values(found), func(a, b Key) int { return strings.Compare(a.ID, b.ID) }), err
}
