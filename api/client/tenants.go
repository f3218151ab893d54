package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"
)

// Tenant is the unit of isolation. A nil list adds no restriction; an empty one allows nothing.
type Tenant struct {
	ID              string       `json:"tenant_id"`
	Name            string       `json:"name"`
	Status          string       `json:"status"`    // active or disabled
	PlanTier        string       `json:"plan_tier"` // demo, standard or enterprise
	CreatedAt       time.Time    `json:"created_at"`
	UpdatedAt       time.Time    `json:"updated_at"`
	DefaultPolicyID string       `json:"default_policy_id"`
	Entitlements    Entitlements `json:"entitlements"`
	Quotas          Quotas       `json:"quotas"`
	Metadata        struct {
		Tags           []string `json:"tags"`
		BillingAccount string   `json:"billing_account"`
	} `json:"metadata"`
	// RunRetentionMS is how long runs are kept after they have ended, in milliseconds; nil means for ever.
	RunRetentionMS *int64 `json:"run_retention_ms"`
}

// Entitlements are what a tenant may use at all.
type Entitlements struct {
	ModelTiersAllowed    []string `json:"model_tiers_allowed"`
	ModelBackendsAllowed []string `json:"model_backends_allowed"`
	ToolIDsAllowed       []string `json:"tool_ids_allowed"`
}

// Quotas are limits; a nil number means unlimited, 0 means none. A put keeps the stored limit for nil,
// unless Explicit names the field.
type Quotas struct {
	Runs struct {
		MaxConcurrentRuns *int64   `json:"max_concurrent_runs"`
		RunCreateQPS      *float64 `json:"run_create_qps"`
		RunCreateBurst    *int64   `json:"run_create_burst"`
	} `json:"runs"`
	Tools struct {
		ToolCallsPerMinute *int64 `json:"tool_calls_per_minute"`
	} `json:"tools"`
	Models struct {
		TokenBudget          *TokenBudget `json:"token_budget"`
		MaxTokensPerRequest  *int64       `json:"max_tokens_per_request"`
		MaxRequestsPerMinute *int64       `json:"max_requests_per_minute"`
	} `json:"models"`
	Storage struct {
		MaxMemoryBytes *int64 `json:"max_memory_bytes"`
	} `json:"storage"`
	// MaxWaitingRuns is runs.max_waiting_runs. The type of Runs can't gain fields, since it has no name: programs may have written it out.
	MaxWaitingRuns *int64 `json:"-" member:"runs.max_waiting_runs"`
	// MaxFileBytes is storage.max_file_bytes, for the same reason here.
	MaxFileBytes *int64 `json:"-" member:"storage.max_file_bytes"`
	// Explicit names the fields whose zero value is sent. Reading the quotas sets it.
	Explicit QuotaFields `json:"-"`
}

// TokenBudget is what a tenant may spend on models in one window.
type TokenBudget struct {
	Window     string   `json:"window"` // minute, hour, day or month
	MaxTokens  *int64   `json:"max_tokens,omitempty"`
	MaxCostUSD *float64 `json:"max_cost_usd,omitempty"`
	// Explicit names the fields whose zero value is sent, and lifts the limit. Reading a budget sets it.
	Explicit TokenBudgetFields `json:"-"`
}

// TenantCreate is the request for a new tenant; the plan's defaults apply to whatever is left out. Without an ID, the node
// generates one.
type TenantCreate struct {
	ID string `json:"tenant_id,omitempty"`
	TenantUpdate
}

// TenantUpdate is any subset of a tenant's changeable fields.
type TenantUpdate struct {
	Name            Opt[string]        `json:"name,omitzero"`
	PlanTier        Opt[string]        `json:"plan_tier,omitzero"`
	DefaultPolicyID Opt[string]        `json:"default_policy_id,omitzero"`
	Entitlements    EntitlementsUpdate `json:"entitlements,omitzero"`
	Quotas          QuotasUpdate       `json:"quotas,omitzero"`
	Metadata        struct {
		Tags           Opt[[]string] `json:"tags,omitzero"`
		BillingAccount Opt[string]   `json:"billing_account,omitzero"`
	} `json:"metadata,omitzero"`
	RunRetentionMS Opt[*int64] `json:"run_retention_ms,omitzero"`
}

// EntitlementsUpdate is any subset of Entitlements.
type EntitlementsUpdate struct {
	ModelTiersAllowed    Opt[[]string] `json:"model_tiers_allowed,omitzero"`
	ModelBackendsAllowed Opt[[]string] `json:"model_backends_allowed,omitzero"`
	ToolIDsAllowed       Opt[[]string] `json:"tool_ids_allowed,omitzero"`
}

// QuotasUpdate is any subset of Quotas.
type QuotasUpdate struct {
	Runs struct {
		MaxConcurrentRuns Opt[*int64]   `json:"max_concurrent_runs,omitzero"`
		RunCreateQPS      Opt[*float64] `json:"run_create_qps,omitzero"`
		RunCreateBurst    Opt[*int64]   `json:"run_create_burst,omitzero"`
	} `json:"runs,omitzero"`
	Tools struct {
		ToolCallsPerMinute Opt[*int64] `json:"tool_calls_per_minute,omitzero"`
	} `json:"tools,omitzero"`
	Models struct {
		TokenBudget          Opt[*TokenBudget] `json:"token_budget,omitzero"`
		MaxTokensPerRequest  Opt[*int64]       `json:"max_tokens_per_request,omitzero"`
		MaxRequestsPerMinute Opt[*int64]       `json:"max_requests_per_minute,omitzero"`
	} `json:"models,omitzero"`
	Storage struct {
		MaxMemoryBytes Opt[*int64] `json:"max_memory_bytes,omitzero"`
	} `json:"storage,omitzero"`
	// MaxWaitingRuns is runs.max_waiting_runs, as in Quotas.
	MaxWaitingRuns Opt[*int64] `json:"-" member:"runs.max_waiting_runs"`
	// MaxFileBytes is storage.max_file_bytes, as in Quotas.
	MaxFileBytes Opt[*int64] `json:"-" member:"storage.max_file_bytes"`
}

// CreateTenant creates a tenant. It requires a platform admin.
func (c *Client) CreateTenant(ctx context.Context, t TenantCreate) (*Tenant, error) {
	return change[Tenant](ctx, c, http.MethodPost, "tenant", "/v1/admin/tenants", map[string]any{"tenant_create": t})
}

// GetTenant returns one tenant.
func (c *Client) GetTenant(ctx context.Context, tenantID string) (*Tenant, error) {
	return get[Tenant](ctx, c, "tenant", "/v1/admin/tenants/{id}", tenantID)
}

// Tenants lists tenants by id.
func (c *Client) Tenants() *List[Tenant] {
	return &List[Tenant]{c: c, path: "/v1/admin/tenants", plural: "tenants"}
}

// UpdateTenant changes those fields of a tenant that are set in u.
func (c *Client) UpdateTenant(ctx context.Context, tenantID string, u TenantUpdate) (*Tenant, error) {
	return change[Tenant](ctx, c, http.MethodPatch, "tenant", "/v1/admin/tenants/{id}", map[string]any{"tenant_update": u}, tenantID)
}

// EnableTenant reactivates a disabled tenant.
func (c *Client) EnableTenant(ctx context.Context, tenantID string) (*Tenant, error) {
	return change[Tenant](ctx, c, http.MethodPost, "tenant", "/v1/admin/tenants/{id}:enable", nil, tenantID)
}

// DisableTenant blocks all requests of a tenant; its data is kept.
func (c *Client) DisableTenant(ctx context.Context, tenantID string) (*Tenant, error) {
	return change[Tenant](ctx, c, http.MethodPost, "tenant", "/v1/admin/tenants/{id}:disable", nil, tenantID)
}

// TenantDeletion is a tenant that was deleted, or is being deleted.
type TenantDeletion struct {
	TenantID string `json:"tenant_id"`
	// Status is ending_runs, removing or deleted.
	Status      string     `json:"status"`
	RequestedAt time.Time  `json:"requested_at"`
	RemovedAt   *time.Time `json:"removed_at"`
	DeletedAt   *time.Time `json:"deleted_at"`
	// AuditHead is the last record of its audit log, or nil until its data is deleted.
	AuditHead *AuditHead `json:"audit_head"`
	// Erase says that the deletion includes what the tenant's runs have left at its sellers.
	Erase bool `json:"erase,omitempty"`
	// WaitsFor are the runs that have not ended, by where they are.
	WaitsFor []UnendedRuns `json:"waits_for"`
	// WaitsForAuditUntil is set while it waits for the copy of its audit log in PostgreSQL.
	WaitsForAuditUntil *time.Time `json:"waits_for_audit_until,omitempty"`
}

// UnendedRuns are runs that a tenant's deletion waits for.
type UnendedRuns struct {
	Runs int `json:"runs"`
	// Peer is the organisation that works on them, or has to be told how they ended; "" for this one. Until is when it isn't waited for any more.
	Peer  string     `json:"peer"`
	Until *time.Time `json:"until"`
}

// String says in words what is waited for, such as "2 runs at globex, until 2026-11-25T09:00:00Z".
func (u UnendedRuns) String() string {
	s := fmt.Sprint(u.Runs, " runs")
	if u.Runs == 1 {
		s = "1 run"
	}
	if u.Peer != "" {
		s += " at " + u.Peer
	}
	if u.Until != nil {
		s += ", until " + u.Until.Format(time.RFC3339)
	}
	return s
}

// DeleteTenant begins to delete a disabled tenant with everything that it has. It requires a platform admin, and can't be undone.
func (c *Client) DeleteTenant(ctx context.Context, tenantID string) (*TenantDeletion, error) {
	return change[TenantDeletion](ctx, c, http.MethodDelete, "tenant_deletion", "/v1/admin/tenants/{id}", nil, tenantID)
}

// EraseTenant is DeleteTenant, and also erases what the tenant's runs have left at the tenants of the
// cluster that it bought from. Statements stay. The tenant may have been deleted before.
func (c *Client) EraseTenant(ctx context.Context, tenantID string) (*TenantDeletion, error) {
	r, err := at(http.MethodDelete, "/v1/admin/tenants/{id}", nil, tenantID)
	if err != nil {
		return nil, err
	}
	r.Query = url.Values{"erase": {"true"}}

	return request[TenantDeletion](ctx, c, r, "tenant_deletion")
}

// ExportTenant writes what a tenant has to w, one JSON object a line. The only member of each says what it is, such as tenant, run, memory or
// file; it is audit_head in the last line, without which the copy broke off. An error in the last line says why. It requires a platform admin.
func (c *Client) ExportTenant(ctx context.Context, tenantID string, w io.Writer) error {
	r := Request{Method: http.MethodGet, Path: "/v1/admin/tenants/" + url.PathEscape(tenantID) + "/export"}
	resp, err := c.send(ctx, r, nil, "application/jsonl")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode >= 300 {
		_, err := c.read(ctx, r, resp)
		return err
	}
	if _, err := io.Copy(w, resp.Body); err != nil {
		return fmt.Errorf("export interrupted: %w", withCause(ctx, err))
	}
	return nil
}

// TenantDeletions lists the tenants that were deleted, or are being deleted. It requires a platform admin.
func (c *Client) TenantDeletions() *List[TenantDeletion] {
	return &List[TenantDeletion]{c: c, path: "/v1/admin/tenant-deletions", plural: "tenant_deletions"}
}

// GetQuotas returns the quotas of a tenant.
func (c *Client) GetQuotas(ctx context.Context, tenantID string) (*Quotas, error) {
	return get[Quotas](ctx, c, "quota_config", "/v1/admin/tenants/{id}/quotas", tenantID)
}

// PutQuotas sets the quotas of a tenant that q has or names as explicit.
func (c *Client) PutQuotas(ctx context.Context, tenantID string, q Quotas) (*Quotas, error) {
	return change[Quotas](ctx, c, http.MethodPut, "quota_config", "/v1/admin/tenants/{id}/quotas", map[string]any{"quota_config": q}, tenantID)
}

// Key is an API key of one principal.
type Key struct {
	ID            string        `json:"key_id"`
	TenantID      string        `json:"tenant_id"`
	PrincipalID   string        `json:"principal_id"`
	PrincipalType string        `json:"principal_type"` // user or service
	DisplayName   string        `json:"display_name"`
	Roles         []string      `json:"roles"`
	Scopes        []string      `json:"scopes"`
	Narrowed      bool          `json:"narrowed,omitempty"` // it was issued with scopes of its own
	PolicyContext PolicyContext `json:"policy_context"`
	CreatedAt     time.Time     `json:"created_at"`
	ExpiresAt     *time.Time    `json:"expires_at"`
	// AgentIDs are the agents that the role tenant_member may run.
	AgentIDs []string `json:"agent_ids,omitempty"`
	// IssuedBy is the principal that issued the key; "" if that wasn't recorded.
	IssuedBy string `json:"issued_by,omitempty"`
	// RotatedBy are the principals that got one of the key's current secrets by rotating it.
	RotatedBy []string `json:"rotated_by,omitempty"`
	// Secret is only returned when the key is issued or rotated, and not in a replayed response.
	Secret string `json:"secret,omitempty"`
}

// KeyCreate is the request for a new key. By default, the principal is a service with the role tenant_service.
type KeyCreate struct {
	PrincipalID   string         `json:"principal_id"`
	PrincipalType string         `json:"principal_type,omitempty"`
	DisplayName   string         `json:"display_name,omitempty"`
	Roles         []string       `json:"roles,omitempty"`
	Scopes        []string       `json:"scopes,omitzero"` // nil: all scopes of the roles
	PolicyContext *PolicyContext `json:"policy_context,omitempty"`
	ExpiresAt     *time.Time     `json:"expires_at,omitempty"`
	// AgentIDs are the agents that the role tenant_member may run.
	AgentIDs []string `json:"agent_ids,omitempty"`
}

// IssueKey creates a key in a tenant.
func (c *Client) IssueKey(ctx context.Context, tenantID string, k KeyCreate) (*Key, error) {
	return change[Key](ctx, c, http.MethodPost, "key", "/v1/admin/tenants/{id}/keys", k, tenantID)
}

// Keys lists the keys of a tenant by id, without their secrets.
func (c *Client) Keys(tenantID string) *List[Key] {
	path, err := route("/v1/admin/tenants/{id}/keys", tenantID)
	return &List[Key]{c: c, path: path, plural: "keys", err: err}
}

// KeysOf lists the keys of a tenant that a principal owns, has issued or has rotated. For "", it lists all.
func (c *Client) KeysOf(tenantID, principalID string) *List[Key] {
	list := c.Keys(tenantID)
	list.query = url.Values{}
	set(list.query, "principal_id", principalID)
	return list
}

// RotateKey gives a key a new secret. The old secret stays valid for overlap, in whole seconds.
func (c *Client) RotateKey(ctx context.Context, tenantID, keyID string, overlap time.Duration) (*Key, error) {
	body := map[string]any{"overlap_seconds": int64(overlap / time.Second)}
	return change[Key](ctx, c, http.MethodPost, "key", "/v1/admin/tenants/{id}/keys/{key_id}:rotate", body, tenantID, keyID)
}

// RevokeKey makes a key invalid at once.
func (c *Client) RevokeKey(ctx context.Context, tenantID, keyID string) error {
	return c.remove(ctx, "/v1/admin/tenants/{id}/keys/{key_id}", tenantID, keyID)
}

// RevokeKeyWithWarnings is RevokeKey, and returns the node's warnings about what will stop.
func (c *Client) RevokeKeyWithWarnings(ctx context.Context, tenantID, keyID string) ([]string, error) {
	r, err := at(http.MethodDelete, "/v1/admin/tenants/{id}/keys/{key_id}", nil, tenantID, keyID)
	if err != nil {
		return nil, err
	}

	r.Query = url.Values{"warnings": {"true"}}
	answer, err := c.Do(ctx, r)
	if err != nil {
		return nil, err
	}
	return answer.Warnings(), nil
}

// RecoveredAdmin is the result of RecoverAdmin.
type RecoveredAdmin struct {
	Key Key `json:"key"`
	// Others are the other keys with the rights of a platform administrator that are still valid.
	Others []Key `json:"others"`
	// Revoked are the ids of the keys that were revoked.
	Revoked []string `json:"revoked"`
}

// RecoverAdmin issues a platform administrator's key after the last one was lost, and can revoke all others. Only the socket in a node's data
// directory serves it (Options.HTTP).
func (c *Client) RecoverAdmin(ctx context.Context, revokeOthers bool) (*RecoveredAdmin, error) {
	return whole[RecoveredAdmin](ctx, c, Request{Method: http.MethodPost, Path: "/v1/admin:recover", Body: map[string]any{"revoke_others": revokeOthers}})
}
