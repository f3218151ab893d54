package tenancy

import (
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// Commands are the commands with which this package changes the store.
type Commands struct {
	createTenant storage.Call[createTenant, done[*Tenant]]
	updateTenant storage.Call[updateTenant, *Tenant]
	putQuotas    storage.Call[putQuotas, *Tenant]
	setStatus    storage.Call[setStatus, done[*Tenant]]
	issueKey     storage.Call[issueKey, done[Key]]
	rotateKey    storage.Call[rotateKey, done[Key]]
	revokeKey    storage.Call[revokeKey, struct{}]
	bootstrap    storage.Call[Seed, bool]
	recoverAdmin storage.Call[recoverAdmin, Key]
	ensureTenant storage.Call[ensureTenant, bool]

	deleteTenant  storage.Call[deleteTenant, *Deletion]
	eraseTenant   storage.Call[deleteTenant, *Deletion]
	removeTenant  storage.Call[string, *Deletion]
	removeEntries storage.Call[removeEntries, struct{}]
	deleteAgain   storage.Call[[]Deletion, int]
	exported      storage.Call[exported, struct{}]

	registry  *storage.Registry
	tenants   Table[Tenant]
	keys      Table[keyRecord]
	deletions Table[Deletion]
}

// Define registers this package's commands with reg.
func Define(reg *storage.Registry) *Commands {
	declareKinds(reg)
	return &Commands{
		registry:  reg,
		tenants:   Table[Tenant]{Prefix: tenantKeys, Noun: "tenant", Plural: "tenants", ID: func(t *Tenant) string { return t.ID }},
		keys:      Table[keyRecord]{Part: "keys", Noun: "key", Plural: "keys", ID: func(k *keyRecord) string { return k.ID }},
		deletions: Table[Deletion]{Prefix: DeletionKeys, Noun: "deletion", Plural: "deletions", ID: func(d *Deletion) string { return d.TenantID }},

		createTenant: storage.Define(reg, "tenancy.tenant.create", evalCreateTenant),
		updateTenant: storage.Define(reg, "tenancy.tenant.update", evalUpdateTenant),
		putQuotas:    storage.Define(reg, "tenancy.tenant.quotas", evalPutQuotas),
		setStatus:    storage.Define(reg, "tenancy.tenant.status", evalSetStatus),
		issueKey:     storage.Define(reg, "tenancy.key.issue", evalIssueKey),
		rotateKey:    storage.Define(reg, "tenancy.key.rotate", evalRotateKey),
		revokeKey:    storage.Define(reg, "tenancy.key.revoke", evalRevokeKey),
		bootstrap:    storage.Define(reg, "tenancy.bootstrap", evalBootstrap),
		recoverAdmin: storage.Define(reg, "tenancy.admin.recover", evalRecoverAdmin),
		ensureTenant: storage.Define(reg, "tenancy.tenant.ensure", evalEnsureTenant),

		deleteTenant:  storage.Define(reg, "tenancy.tenant.delete", evalDeleteTenant),
		eraseTenant:   storage.Define(reg, "tenancy.tenant.erase", evalEraseTenant),
		removeTenant:  storage.Define(reg, "tenancy.tenant.remove", evalRemoveTenant),
		removeEntries: storage.Define(reg, "tenancy.tenant.entries", evalRemoveEntries),
		deleteAgain:   storage.Define(reg, "tenancy.tenant.again", evalDeleteAgain),
		exported:      storage.Define(reg, "tenancy.tenant.export", evalExported),
	}
}

// Tenant is GetTenant for hot paths: it decodes the record only if it has changed since the last call, so it is correct for any
// state that r shows. The result is shared and must not be modified.
func (c *Commands) Tenant(r storage.Reader, tenantID string) (*Tenant, error) {
	return c.tenants.Get(r, "", tenantID)
}

// actor identifies who caused a command, for the audit record.
type actor struct {
	By                // its tenant is the scope of Idem
	Idem *Idempotency `json:"idem,omitempty"`
}

// done is the result of a command that may be a replay.
type done[T any] struct {
	Value    T    `json:"value"`
	Replayed bool `json:"replayed"`
}

// once runs a request under its idempotency key.
func once[T any](tx storage.Tx, a *actor, do func() (T, error)) (done[T], error) {
	v, replayed, err := Once(tx, a.TenantID, a.Idem, do)
	return done[T]{Value: v, Replayed: replayed}, err
}

type createTenant struct {
	By     actor   `json:"by"`
	Tenant *Tenant `json:"tenant"`
}

func evalCreateTenant(tx storage.Tx, c createTenant) (done[*Tenant], error) {
	return once(tx, &c.By, func() (*Tenant, error) { return addTenant(tx, c.By.By, *c.Tenant) })
}

func addTenant(tx storage.Tx, by By, t Tenant) (*Tenant, error) {
	if raw, err := tx.Get(tenantKeys + t.ID); err != nil {
		return nil, err
	} else if raw != nil {
		return nil, fault.New(fault.Conflict,
			"A tenant with this id already exists; choose another id, or update the existing tenant.").With("field", "tenant_create.tenant_id")
	}
	if err := notDeleted(tx, t.ID); err != nil {
		return nil, err
	}
	t.Status, t.CreatedAt, t.UpdatedAt = Active, tx.Now(), tx.Now()
	if t.Metadata.Tags == nil {
		t.Metadata.Tags = []string{}
	}
	if err := putTenant(tx, &t); err != nil {
		return nil, err
	}
	details := ChangeRetention(tx, t.ID, nil, t.RunRetentionMS, map[string]any{"plan_tier": t.PlanTier})
	return &t, by.In(t.ID).Audit(tx, "tenant.create", "tenant/"+t.ID, details)
}

type updateTenant struct {
	By       actor        `json:"by"`
	TenantID string       `json:"tenant_id"`
	Update   TenantUpdate `json:"update"`
}

func evalUpdateTenant(tx storage.Tx, c updateTenant) (*Tenant, error) {
	return changeTenant(tx, c.By.By, c.TenantID, "tenant.update", func(t *Tenant) error {
		if err := c.By.Unchanged("tenant", true, t.UpdatedAt); err != nil {
			return err
		}
		c.Update.apply(t)
		return t.validate("tenant_update.")
	})
}

type putQuotas struct {
	By       actor  `json:"by"`
	TenantID string `json:"tenant_id"`
	Quotas   Quotas `json:"quotas"`
}

func evalPutQuotas(tx storage.Tx, c putQuotas) (*Tenant, error) {
	return changeTenant(tx, c.By.By, c.TenantID, "tenant.quotas", func(t *Tenant) error {
		t.Quotas = c.Quotas
		return c.By.Unchanged("tenant", true, t.UpdatedAt)
	})
}

type setStatus struct {
	By       actor        `json:"by"`
	TenantID string       `json:"tenant_id"`
	Status   TenantStatus `json:"status"`
}

func evalSetStatus(tx storage.Tx, c setStatus) (done[*Tenant], error) {
	action := "tenant.enable"
	if c.Status == Disabled {
		action = "tenant.disable"
	}
	return once(tx, &c.By, func() (*Tenant, error) {
		return changeTenant(tx, c.By.By, c.TenantID, action, func(t *Tenant) error {
			t.Status = c.Status
			return nil
		})
	})
}

// BudgetResumedKey exists if the tenant's budget has got this kind of window again, and its calls in progress have not been counted since.
func BudgetResumedKey(tenantID, window string) string {
	return TenantKey(tenantID, "budget_resumed", window)
}

func changeTenant(tx storage.Tx, by By, tenantID, action string, change func(*Tenant) error) (*Tenant, error) {
	t, err := GetTenant(tx, tenantID)
	if err != nil {
		return nil, err
	}
	if err := notDeleted(tx, tenantID); err != nil {
		return nil, err
	}
	before, retention := t.Quotas.Models.TokenBudget.kind(), t.RunRetentionMS
	if err := change(t); err != nil {
		return nil, err
	}
	switch now := t.Quotas.Models.TokenBudget.kind(); {
	case now == before, now == "":
	case now == "day" || now == "month":
		// A counter under the new kind of window dates from the last time the tenant had such a budget. The usage records are
		// accurate, so the counter is deleted and rebuilt from them.
		tx.DeleteRange(storage.Prefix(TenantKey(tenantID, "budget", now, "")))
	default:
		// For shorter windows there are no records, and what the counter says was spent is the best that is known. Only the calls in
		// progress have to be counted again.
		tx.Set(BudgetResumedKey(tenantID, now), []byte{1})
	}
	t.UpdatedAt = tx.Now()
	if err := putTenant(tx, t); err != nil {
		return nil, err
	}
	return t, by.In(tenantID).Audit(tx, action, "tenant/"+tenantID, ChangeRetention(tx, tenantID, retention, t.RunRetentionMS, nil))
}

type issueKey struct {
	By   actor  `json:"by"`
	Key  Key    `json:"key"`
	Hash string `json:"hash"`
}

func evalIssueKey(tx storage.Tx, c issueKey) (done[Key], error) {
	return once(tx, &c.By, func() (Key, error) {
		if _, err := GetTenant(tx, c.Key.TenantID); err != nil {
			return Key{}, err
		}
		return addKey(tx, c.By.By, c.Key, c.Hash)
	})
}

func addKey(tx storage.Tx, by By, key Key, hash string) (Key, error) {
	key.CreatedAt = tx.Now()
	key.IssuedBy = by.Principal
	if key.ExpiresAt != nil && !key.ExpiresAt.After(key.CreatedAt) {
		return Key{}, fault.Invalid("expires_at", "expires_at must be in the future.")
	}
	k := keyRecord{Key: key, Secrets: []secretRecord{{Hash: hash}}}
	if err := k.write(tx); err != nil {
		return Key{}, err
	}
	details := map[string]any{"principal_id": key.PrincipalID, "roles": key.Roles, "scopes": key.Scopes}
	if len(key.AgentIDs) > 0 {
		details["agent_ids"] = key.AgentIDs
	}
	return key, by.In(key.TenantID).Audit(tx, "key.issue", "key/"+key.ID, details)
}

type rotateKey struct {
	By       actor  `json:"by"`
	TenantID string `json:"tenant_id"`
	KeyID    string `json:"key_id"`
	Hash     string `json:"hash"`
	Overlap  int64  `json:"overlap"` // nanoseconds
	// Scopes and PolicyContext are the caller's.
	Scopes        []Scope       `json:"scopes"`
	PolicyContext PolicyContext `json:"policy_context"`
}
