package tenancy

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// PlatformName is what the platform's own audit log is called where those of tenants have the tenant's id. So no new tenant gets this id.
const PlatformName = "platform"

// TenantStatus says whether a tenant is enabled.
type TenantStatus string

const (
	Active   TenantStatus = "active"
	Disabled TenantStatus = "disabled"
)

// Tenant is the unit of isolation, with its entitlements, quotas and defaults. In its lists, nil means no restriction and an
// empty list allows nothing.
type Tenant struct {
	ID              string         `json:"tenant_id"`
	Name            string         `json:"name"`
	Status          TenantStatus   `json:"status"`
	PlanTier        string         `json:"plan_tier"` // demo, standard or enterprise
	CreatedAt       time.Time      `json:"created_at"`
	UpdatedAt       time.Time      `json:"updated_at"`
	DefaultPolicyID string         `json:"default_policy_id"`
	Entitlements    Entitlements   `json:"entitlements"`
	Quotas          Quotas         `json:"quotas"`
	Metadata        TenantMetadata `json:"metadata"`
	// RunRetentionMS is how long runs are kept after they have ended, in milliseconds. An agent's own period wins. nil means for ever.
	RunRetentionMS *int64 `json:"run_retention_ms,omitempty"`
}

// UnmarshalJSON implements json.Unmarshaler. A tenant that was stored before there were files has its plan's limit on them: without one,
// an upgrade would let it fill the disks.
func (t *Tenant) UnmarshalJSON(b []byte) error {
	type plain Tenant
	const absent = -1
	t.Quotas.Storage.MaxFileBytes = new(int64(absent))
	if err := strictjson.Unmarshal(b, (*plain)(t)); err != nil {
		return err
	}
	if most := t.Quotas.Storage.MaxFileBytes; most != nil && *most == absent {
		defaults, _ := planOf(t.PlanTier)
		t.Quotas.Storage.MaxFileBytes = defaults.quotas.Storage.MaxFileBytes
	}
	return nil
}

// Entitlements restrict which models, backends and tools a tenant may use.
type Entitlements struct {
	ModelTiersAllowed    []string `json:"model_tiers_allowed"`
	ModelBackendsAllowed []string `json:"model_backends_allowed"`
	ToolIDsAllowed       []string `json:"tool_ids_allowed"`
}

// Quotas are a tenant's limits. A nil number means unlimited; 0 allows nothing.
type Quotas struct {
	Runs    RunQuotas     `json:"runs"`
	Tools   ToolQuotas    `json:"tools"`
	Models  ModelQuotas   `json:"models"`
	Storage StorageQuotas `json:"storage"`
}

// RunQuotas limit how many runs a tenant may have at once and how fast it may create them.
type RunQuotas struct {
	MaxConcurrentRuns *int64   `json:"max_concurrent_runs"`
	RunCreateQPS      *float64 `json:"run_create_qps"`
	RunCreateBurst    *int64   `json:"run_create_burst"`
	// MaxWaitingRuns limits the runs that wait for calls without a slot. One more keeps its slot.
	MaxWaitingRuns *int64 `json:"max_waiting_runs,omitempty"`
}

// ToolQuotas limit tool calls.
type ToolQuotas struct {
	ToolCallsPerMinute *int64 `json:"tool_calls_per_minute"`
}

// ModelQuotas limit model use.
type ModelQuotas struct {
	TokenBudget          *TokenBudget `json:"token_budget"`
	MaxTokensPerRequest  *int64       `json:"max_tokens_per_request"`
	MaxRequestsPerMinute *int64       `json:"max_requests_per_minute"`
}

// TokenBudget is what a tenant may spend on models in one window. Windows follow the calendar, in UTC.
type TokenBudget struct {
	Window     string   `json:"window"` // minute, hour, day or month
	MaxTokens  *int64   `json:"max_tokens"`
	MaxCostUSD *float64 `json:"max_cost_usd"`
}

// kind returns the budget's kind of window, or "" if there is no budget.
func (b *TokenBudget) kind() string {
	if b == nil {
		return ""
	}
	return b.Window
}

// StorageQuotas limit how much data a tenant may store.
type StorageQuotas struct {
	MaxMemoryBytes *int64 `json:"max_memory_bytes"`
	MaxFileBytes   *int64 `json:"max_file_bytes"`
}

// TenantMetadata holds the operator's notes on a tenant.
type TenantMetadata struct {
	Tags           []string `json:"tags"`
	BillingAccount string   `json:"billing_account"`
}

// plan holds the default entitlements and quotas of a plan tier.
type plan struct {
	entitlements Entitlements
	quotas       Quotas
}

const (
	mib = int64(1) << 20
	gib = int64(1) << 30
	// DefaultPolicy is the ruleset that a new tenant gets unless it names one.
	DefaultPolicy = "pol_reversible"
)

// planOf returns the defaults of a plan tier.
func planOf(tier string) (plan, bool) {
	switch tier {
	case "demo":
		return plan{
			entitlements: Entitlements{
				ModelTiersAllowed:    []string{"fast", "balanced"},
				ModelBackendsAllowed: []string{"builtin", "openai", "ollama"},
				ToolIDsAllowed:       []string{"tool.http.fetch", "tool.kv.put", "tool.kv.get", "tool.echo", "tool.ask", "tool.wait"},
			},
			quotas: Quotas{
				Runs:  RunQuotas{MaxConcurrentRuns: new(int64(10)), RunCreateQPS: new(5.0), RunCreateBurst: new(int64(10)), MaxWaitingRuns: new(int64(100))},
				Tools: ToolQuotas{ToolCallsPerMinute: new(int64(120))},
				Models: ModelQuotas{
					TokenBudget:         &TokenBudget{Window: "day", MaxTokens: new(int64(5_000_000)), MaxCostUSD: new(25.0)},
					MaxTokensPerRequest: new(int64(128_000)),
				},
				Storage: StorageQuotas{MaxMemoryBytes: new(gib), MaxFileBytes: new(100 * mib)},
			},
		}, true
	case "standard":
		return plan{
			entitlements: Entitlements{ModelTiersAllowed: []string{"fast", "balanced", "premium"}},
			quotas: Quotas{
				Runs:  RunQuotas{MaxConcurrentRuns: new(int64(200)), RunCreateQPS: new(100.0), RunCreateBurst: new(int64(200)), MaxWaitingRuns: new(int64(10_000))},
				Tools: ToolQuotas{ToolCallsPerMinute: new(int64(6_000))},
				Models: ModelQuotas{
					TokenBudget:          &TokenBudget{Window: "day", MaxTokens: new(int64(20_000_000)), MaxCostUSD: new(500.0)},
					MaxTokensPerRequest:  new(int64(128_000)),
					MaxRequestsPerMinute: new(int64(6_000)),
				},
				Storage: StorageQuotas{MaxMemoryBytes: new(10 * gib), MaxFileBytes: new(2 * gib)},
			},
		}, true
	case "enterprise": // limits are agreed with the operator, who sets them
		return plan{}, true
	}
	return plan{}, false
}

// GetTenant reads a tenant within a command or a view, or returns fault.NotFound. Commands on a hot path use Commands.Tenant,
// which decodes a record only if it has changed.
func GetTenant(r storage.Reader, tenantID string) (*Tenant, error) {
	raw, err := r.Get(tenantKeys + tenantID)
	if err != nil {
		return nil, fmt.Errorf("tenancy: failed to read the tenant: %w", err)
	}
	if raw == nil {
		return nil, noTenant()
	}

	t, err := jsonkv.DecodeRecent[Tenant](tenantKeys+tenantID, raw) // every reservation reads it
	if err != nil {
		return nil, fmt.Errorf("tenancy: failed to decode the tenant: %w", err)
	}
	return t, nil
}

// TenantIDs returns the ids of all tenants.
func TenantIDs(r storage.Reader) (ids []string, err error) {
	err = r.Scan(storage.Prefix(tenantKeys), func(key string, _ []byte) bool {
		ids = append(ids, strings.Clone(key[len(tenantKeys):]))
		return true
	})
	return ids, err
}

func decodeTenant(raw []byte) (*Tenant, error) {
	t := new(Tenant)
	if err := json.Unmarshal(raw, t); err != nil {
		return nil, fmt.Errorf("tenancy: failed to decode the tenant: %w", err)
	}
	return t, nil
}

func noTenant() error {
	return fault.New(fault.NotFound, "There is no such tenant.")
}

func putTenant(tx storage.Tx, t *Tenant) error {
	return jsonkv.Set(tx, tenantKeys+t.ID, t)
}

// MayUseBackend reports whether the tenant is entitled to a model backend.
func (t *Tenant) MayUseBackend(name string) bool {
	allowed := t.Entitlements.ModelBackendsAllowed
	return allowed == nil || slices.Contains(allowed, name)
}

// AllowBackend lets a tenant use a model backend, as part of another command. Nothing changes if it may already.
func AllowBackend(tx storage.Tx, by By, tenantID, backend string) error {
	t, err := GetTenant(tx, tenantID)
	if err != nil {
		return err
	}
	if t.MayUseBackend(backend) {
		return nil
	}
	_, err = changeTenant(tx, by, tenantID, "tenant.update", func(t *Tenant) error {
		t.Entitlements.ModelBackendsAllowed = append(t.Entitlements.ModelBackendsAllowed, backend)
		return t.validate("tenant_update.")
	})
	return err
}

// WithdrawBackend takes a model backend that is gone from the entitlements of up to most tenants, as part of another command, so that a
// later one of the same name isn't open to them. It reports whether there may be more. Names that a tenant's plan includes stay.
func WithdrawBackend(tx storage.Tx, by By, backend string, most int) (more bool, err error) {
	var tenants []string
	scanned := tx.Scan(storage.Prefix(tenantKeys), func(_ string, raw []byte) bool {
		if !bytes.Contains(raw, []byte(`"`+backend+`"`)) { // few tenants are worth decoding
			return true
		}
		t, broken := decodeTenant(raw)
		if broken != nil {
			err = broken
			return false
		}
		included, _ := planOf(t.PlanTier)
		if slices.Contains(t.Entitlements.ModelBackendsAllowed, backend) && !slices.Contains(included.entitlements.ModelBackendsAllowed, backend) {
			tenants = append(tenants, t.ID)
		}
		return len(tenants) < most
	})
	if err = cmp.Or(scanned, err); err != nil {
		return false, err
	}
	for _, tenantID := range tenants {
		if _, err := changeTenant(tx, by, tenantID, "tenant.update", func(t *Tenant) error {
			t.Entitlements.ModelBackendsAllowed = slices.DeleteFunc(t.Entitlements.ModelBackendsAllowed, func(name string) bool { return name == backend })
			return nil
		}); err != nil {
			return false, err
		}
	}
	return len(tenants) == most, nil
}
