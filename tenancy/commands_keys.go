package tenancy

import (
	"reflect"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

func evalRotateKey(tx storage.Tx, c rotateKey) (done[Key], error) {
	return once(tx, &c.By, func() (Key, error) {
		now := tx.Now()
		k, err := readKey(tx, c.TenantID, c.KeyID)
		if err != nil {
			return Key{}, err
		}
		if err := k.guard(c.Scopes); err != nil {
			return Key{}, err
		}
		if bounded, err := c.PolicyContext.Tighten(k.PolicyContext, "policy_context"); err != nil || !reflect.DeepEqual(bounded, k.PolicyContext) {
			return Key{}, fault.New(fault.Forbidden,
				"The new key's policy_context must be at least as restrictive as that of the credential that creates it.").With("field", "policy_context")
		}
		if k.ExpiresAt != nil && !k.ExpiresAt.After(now) {
			return Key{}, fault.New(fault.Conflict, "The key has expired; create a new key.")
		}
		until := now.Add(time.Duration(c.Overlap))
		for i := range k.Secrets {
			s := &k.Secrets[i]
			if s.Until != nil && s.Until.Before(until) {
				continue
			}
			if s.Until != nil {
				tx.Delete(DueKey(dueSecret, *s.Until, k.TenantID, k.ID))
			}
			s.Until = &until
		}
		k.drop(tx, func(s secretRecord) bool { return s.ended(now) })
		for _, s := range k.Secrets {
			tx.Set(DueKey(dueSecret, *s.Until, k.TenantID, k.ID), nil)
		}
		k.Secrets = append(k.Secrets, secretRecord{Hash: c.Hash, RotatedBy: c.By.Principal})
		if len(k.Secrets) > maxSecrets {
			return Key{}, fault.New(fault.Conflict,
				"Cannot rotate the API key: it already has the maximum of %d active secrets. Wait for an old secret to expire, "+
					"or set overlap_seconds to 0 to expire the old secrets now.",
				len(k.Secrets)-1)
		}
		if err := k.write(tx); err != nil {
			return Key{}, err
		}
		return k.Key, c.By.In(c.TenantID).Audit(tx, "key.rotate", "key/"+c.KeyID, k.holder())
	})
}

// maxSecrets limits how many secrets of one key are valid at once.
const maxSecrets = 10

// guard refuses to change a key that grants more than the caller has: whoever rotates a key gains its rights.
func (k *keyRecord) guard(scopes []Scope) error {
	asker := Auth{Scopes: scopes}
	for _, s := range k.Scopes {
		if !asker.Has(s) {
			return fault.New(fault.Forbidden, "You can't change this key: it has the scope %s, which your credential lacks.",
				s).With("scope", string(s))
		}
	}
	return nil
}

type revokeKey struct {
	By       actor   `json:"by"`
	TenantID string  `json:"tenant_id"`
	KeyID    string  `json:"key_id"`
	Scopes   []Scope `json:"scopes"`
}

func evalRevokeKey(tx storage.Tx, c revokeKey) (struct{}, error) {
	k, err := readKey(tx, c.TenantID, c.KeyID)
	if err != nil {
		return struct{}{}, err
	}
	if err := k.guard(c.Scopes); err != nil {
		return struct{}{}, err
	}
	k.drop(tx, func(secretRecord) bool { return true })
	tx.Delete(keyPlace(c.TenantID, c.KeyID))
	return struct{}{}, c.By.In(c.TenantID).Audit(tx, "key.revoke", "key/"+c.KeyID, k.holder())
}

// holder returns the details by which an audit record says whose the key is, also when the key is gone.
func (k *keyRecord) holder() map[string]any {
	return map[string]any{"principal_id": k.PrincipalID, "roles": k.Roles}
}

// NodePrincipal is the principal of what a node does by itself, such as seeding.
const NodePrincipal = "svc_agentos"

// bootstrapKey exists once the platform has had its first admin.
const bootstrapKey = platformChain + "bootstrap"

// Seed is the platform's first admin: its home tenant, which is created unless it exists, and its key.
type Seed struct {
	Tenant *Tenant `json:"tenant"`
	Key    Key     `json:"key"`
	Hash   string  `json:"hash"`
}

// add stores the key, and its tenant unless that exists.
func (s Seed) add(tx storage.Tx, by By) (Key, error) {
	_, err := GetTenant(tx, s.Tenant.ID)
	if fault.Is(err, fault.NotFound) {
		_, err = addTenant(tx, by, *s.Tenant)
	}
	if err != nil {
		return Key{}, err
	}
	return addKey(tx, by, s.Key, s.Hash)
}

func evalBootstrap(tx storage.Tx, s Seed) (bool, error) {
	if raw, err := tx.Get(bootstrapKey); err != nil || raw != nil {
		return false, err
	}
	by := By{Principal: NodePrincipal}
	if _, err := s.add(tx, by); err != nil {
		return false, err
	}
	tx.Set(bootstrapKey, []byte(s.Key.ID))
	return true, by.Audit(tx, "platform.bootstrap", "key/"+s.Key.ID, map[string]any{"principal_id": s.Key.PrincipalID})
}

type ensureTenant struct {
	Tenant *Tenant `json:"tenant"`
}

func evalEnsureTenant(tx storage.Tx, c ensureTenant) (bool, error) {
	if raw, err := tx.Get(tenantKeys + c.Tenant.ID); err != nil || raw != nil {
		return false, err
	}
	_, err := addTenant(tx, By{Principal: NodePrincipal}, *c.Tenant)
	return err == nil, err
}
