package tenancy

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// Actor identifies who requests a change, and under which idempotency key.
type Actor struct {
	Auth          *Auth
	CorrelationID string
	// Idem is the request's idempotency key, or nil. If Principal or RequestHash is empty, it is filled in.
	Idem *Idempotency
	// Editions are those of By.
	Editions string
}

// act converts by into the form that is passed to commands. request is what gets hashed: the request after decoding and
// defaulting, without generated values such as ids.
func (by Actor) act(request ...any) (actor, error) {
	a := actor{By: by.ForTenant()}
	if by.Idem == nil {
		return a, nil
	}
	i := *by.Idem
	if i.Key == "" || len(i.Key) > MaxIdempotencyKey {
		return a, fault.Invalid("idempotency_key", "The idempotency key must be 1 to %d bytes.", MaxIdempotencyKey)
	}
	i.Principal = cmp.Or(i.Principal, a.Principal)
	if i.RequestHash == "" {
		raw, err := json.Marshal(request)
		if err != nil {
			return a, fmt.Errorf("tenancy: failed to hash the request: %w", err)
		}
		sum := sha256.Sum256(raw)
		i.RequestHash = hex.EncodeToString(sum[:])
	}
	a.Idem = &i
	return a, nil
}

// CreateTenant creates a tenant. Only a platform admin may do so. It returns fault.Conflict if the id is taken.
func (d *Directory) CreateTenant(ctx context.Context, by Actor, c TenantCreate) (t *Tenant, replayed bool, index uint64, err error) {
	if err := by.Auth.platform(); err != nil {
		return nil, false, 0, err
	}
	if c.ID == PlatformName {
		return nil, false, 0, fault.Invalid("tenant_create.tenant_id",
			"The tenant id \"platform\" is reserved for the platform's audit log; choose another id.")
	}
	a, err := by.act("tenant.create", c)
	if err != nil {
		return nil, false, 0, err
	}
	if t, err = newTenant(c); err != nil {
		return nil, false, 0, err
	}
	r, index, err := d.cmds.createTenant.Do(ctx, d.store, id.New(id.Command), createTenant{By: a, Tenant: t})
	return r.Value, r.Replayed, index, err
}

func newTenant(c TenantCreate) (*Tenant, error) {
	if c.ID == "" {
		c.ID = id.New(id.Tenant)
	}
	t := c.tenant()
	return t, t.validate("tenant_create.")
}

// UpdateTenant changes the fields of a tenant that are set in u. A tenant admin may change the name, the default policy, the
// metadata and the retention of its own tenant; plan tier, entitlements and quotas are reserved for platform admins.
func (d *Directory) UpdateTenant(ctx context.Context, by Actor, tenantID string, u TenantUpdate) (*Tenant, uint64, error) {
	if err := by.Auth.Administers(tenantID); err != nil {
		return nil, 0, err
	}
	if !u.own() {
		if err := by.Auth.platform(); err != nil {
			return nil, 0, err
		}
	}
	a, err := by.act("tenant.update", tenantID, u)
	if err != nil {
		return nil, 0, err
	}
	return d.cmds.updateTenant.Do(ctx, d.store, id.New(id.Command), updateTenant{By: a, TenantID: tenantID, Update: u})
}

// PutQuotas replaces the quotas of a tenant. Only a platform admin may do so.
func (d *Directory) PutQuotas(ctx context.Context, by Actor, tenantID string, q Quotas) (*Tenant, uint64, error) {
	if err := by.Auth.platformFor(tenantID); err != nil {
		return nil, 0, err
	}
	if err := q.validate("quota_config."); err != nil {
		return nil, 0, err
	}
	a, err := by.act("tenant.quotas", tenantID, q)
	if err != nil {
		return nil, 0, err
	}
	return d.cmds.putQuotas.Do(ctx, d.store, id.New(id.Command), putQuotas{By: a, TenantID: tenantID, Quotas: q})
}

// SetTenantStatus enables or disables a tenant. Only a platform admin may do so. The keys of a disabled tenant are refused at
// every node.
func (d *Directory) SetTenantStatus(ctx context.Context, by Actor, tenantID string, s TenantStatus) (t *Tenant, replayed bool, index uint64, err error) {
	if err := by.Auth.platformFor(tenantID); err != nil {
		return nil, false, 0, err
	}
	if s != Active && s != Disabled {
		return nil, false, 0, fault.Invalid("status", "A tenant's status must be active or disabled.")
	}
	a, err := by.act("tenant.status", tenantID, s)
	if err != nil {
		return nil, false, 0, err
	}
	r, index, err := d.cmds.setStatus.Do(ctx, d.store, id.New(id.Command), setStatus{By: a, TenantID: tenantID, Status: s})
	return r.Value, r.Replayed, index, err
}

// IssueKey creates a key in a tenant. The key can't grant more than its issuer has. In a replay the secret is "".
func (d *Directory) IssueKey(ctx context.Context, by Actor, tenantID string, c KeyCreate) (k *IssuedKey, replayed bool, index uint64, err error) {
	if err := by.Auth.Administers(tenantID); err != nil {
		return nil, false, 0, err
	}
	key, err := c.key(tenantID, id.New(id.Key))
	if err == nil {
		err = key.withinRightsOf(by.Auth)
	}
	if err != nil {
		return nil, false, 0, err
	}
	asked := key
	asked.ID = ""
	a, err := by.act("key.issue", asked)
	if err != nil {
		return nil, false, 0, err
	}
	secret, hash := NewSecret()
	r, index, err := d.cmds.issueKey.Do(ctx, d.store, id.New(id.Command), issueKey{By: a, Key: key, Hash: hash})
	return issued(r, secret), r.Replayed, index, err
}

func issued(r done[Key], secret string) *IssuedKey {
	if r.Replayed {
		secret = ""
	}
	return &IssuedKey{Key: r.Value, Secret: secret}
}

// RotateKey gives a key a new secret. The previous secret stays valid for overlap, which is at most 30 days.
func (d *Directory) RotateKey(ctx context.Context, by Actor, tenantID, keyID string, overlap time.Duration) (k *IssuedKey, replayed bool, index uint64, err error) {
	if err := by.Auth.Administers(tenantID); err != nil {
		return nil, false, 0, err
	}
	if overlap < 0 || overlap > maxOverlap {
		return nil, false, 0, fault.Invalid("overlap_seconds", "overlap_seconds must be between 0 and 2592000 (30 days).")
	}
	a, err := by.act("key.rotate", tenantID, keyID, overlap)
	if err != nil {
		return nil, false, 0, err
	}
	secret, hash := NewSecret()
	r, index, err := d.cmds.rotateKey.Do(ctx, d.store, id.New(id.Command), rotateKey{
		By: a, TenantID: tenantID, KeyID: keyID, Hash: hash, Overlap: int64(overlap),
		Scopes: by.Auth.Scopes, PolicyContext: by.Auth.PolicyContext,
	})
	return issued(r, secret), r.Replayed, index, err
}

// RevokeKey deletes a key and all its secrets.
func (d *Directory) RevokeKey(ctx context.Context, by Actor, tenantID, keyID string) (uint64, error) {
	if err := by.Auth.Administers(tenantID); err != nil {
		return 0, err
	}
	a, err := by.act("key.revoke", tenantID, keyID)
	if err != nil {
		return 0, err
	}
	_, index, err := d.cmds.revokeKey.Do(ctx, d.store, id.New(id.Command), revokeKey{
		By: a, TenantID: tenantID, KeyID: keyID, Scopes: by.Auth.Scopes,
	})
	return index, err
}

// ReadTenant reads a tenant from the store, with the consistency that r asks for.
func (d *Directory) ReadTenant(ctx context.Context, r storage.Read, tenantID string) (t *Tenant, index uint64, err error) {
	return d.tenants.Get(ctx, r, "", tenantID)
}

// ListTenants returns one page of all tenants: see Records.List. The caller must check that the request comes from a platform admin.
func (d *Directory) ListTenants(ctx context.Context, r storage.Read, cursor string, limit int) (list []Tenant, next string, index uint64, err error) {
	return d.tenants.List(ctx, r, "", cursor, limit)
}

// ListKeys returns one page of a tenant's keys: see Records.List. The result contains nothing about the secrets.
func (d *Directory) ListKeys(ctx context.Context, r storage.Read, tenantID, cursor string, limit int) (list []Key, next string, index uint64, err error) {
	shown := func(k *keyRecord) *Key {
		k.complete()
		return &k.Key
	}
	return NewView(&d.keys, shown).List(ctx, r, tenantID, cursor, limit)
}

// Bootstrap creates the platform's first admin in one step: its home tenant, unless that exists, and a platform admin's key, of
// which only the secret's hash is passed. This happens once in the life of a platform; afterwards created is always false.
func (d *Directory) Bootstrap(ctx context.Context, home TenantCreate, c KeyCreate, hash string) (created bool, index uint64, err error) {
	c.Roles = []Role{RolePlatformAdmin}
	t, err := newTenant(home)
	if err != nil {
		return false, 0, err
	}
	key, err := c.key(t.ID, id.New(id.Key))
	if err != nil {
		return false, 0, err
	}
	return d.cmds.bootstrap.Do(ctx, d.store, "", Seed{Tenant: t, Key: key, Hash: hash})
}

// EnsureTenant creates a tenant unless one with its id exists, which is left unchanged. Nodes use it for seeding, so it checks no
// rights. It writes no audit record if there was nothing to do.
func (d *Directory) EnsureTenant(ctx context.Context, c TenantCreate) (created bool, index uint64, err error) {
	t, err := newTenant(c)
	if err != nil {
		return false, 0, err
	}
	return d.cmds.ensureTenant.Do(ctx, d.store, "", ensureTenant{Tenant: t})
}
