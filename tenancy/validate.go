package tenancy

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"unicode"
	"unicode/utf8"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// Limits on what a tenant record may contain.
const (
	maxText = 256  // bytes of a text
	maxList = 1000 // entries in a list
	maxTags = 100
)

// validate checks every user-supplied field of t. prefix is prepended to the field names in errors.
func (t *Tenant) validate(prefix string) error {
	if !id.Valid(t.ID) {
		return fault.Invalid(prefix+"tenant_id", "tenant_id must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	}
	if _, ok := planOf(t.PlanTier); !ok {
		return fault.Invalid(prefix+"plan_tier", "plan_tier must be demo, standard or enterprise.")
	}
	if !id.Valid(t.DefaultPolicyID) {
		return fault.Invalid(prefix+"default_policy_id", "default_policy_id must be a valid ruleset id.")
	}
	if err := text(prefix+"name", t.Name, 1); err != nil {
		return err
	}
	if err := t.Metadata.validate(prefix + "metadata."); err != nil {
		return err
	}
	if err := t.Entitlements.validate(prefix + "entitlements."); err != nil {
		return err
	}
	if t.RunRetentionMS != nil {
		if err := CheckRunRetention(prefix+"run_retention_ms", *t.RunRetentionMS); err != nil {
			return err
		}
	}
	return t.Quotas.validate(prefix + "quotas.")
}

func (m *TenantMetadata) validate(prefix string) error {
	if len(m.Tags) > maxTags {
		return fault.Invalid(prefix+"tags", "A tenant must have at most %d tags.", maxTags)
	}
	for i, tag := range m.Tags {
		if err := text(fmt.Sprintf("%stags[%d]", prefix, i), tag, 1); err != nil {
			return err
		}
	}
	return text(prefix+"billing_account", m.BillingAccount, 0)
}

func (e *Entitlements) validate(prefix string) error {
	tier := func(s string) bool { return s == "fast" || s == "balanced" || s == "premium" }
	for _, l := range [...]struct {
		name  string
		items []string
		valid func(string) bool
		want  string
	}{
		{"model_tiers_allowed", e.ModelTiersAllowed, tier, "fast, balanced or premium"},
		{"model_backends_allowed", e.ModelBackendsAllowed, id.Valid, "a valid backend name"},
		{"tool_ids_allowed", e.ToolIDsAllowed, id.ValidTool, "a valid tool id"},
	} {
		if len(l.items) > maxList {
			return fault.Invalid(prefix+l.name, "%s must contain at most %d entries.", l.name, maxList)
		}
		if i := slices.IndexFunc(l.items, func(s string) bool { return !l.valid(s) }); i >= 0 {
			return fault.Invalid(fmt.Sprintf("%s%s[%d]", prefix, l.name, i), "Each entry in %s must be %s.", l.name, l.want)
		}
	}
	return nil
}

// validate checks that every limit is a finite number that isn't negative.
func (q *Quotas) validate(prefix string) error {
	counts := [...]struct {
		name  string
		value *int64
	}{
		{"runs.max_concurrent_runs", q.Runs.MaxConcurrentRuns},
		{"runs.run_create_burst", q.Runs.RunCreateBurst},
		{"runs.max_waiting_runs", q.Runs.MaxWaitingRuns},
		{"tools.tool_calls_per_minute", q.Tools.ToolCallsPerMinute},
		{"models.max_tokens_per_request", q.Models.MaxTokensPerRequest},
		{"models.max_requests_per_minute", q.Models.MaxRequestsPerMinute},
		{"storage.max_memory_bytes", q.Storage.MaxMemoryBytes},
		{"storage.max_file_bytes", q.Storage.MaxFileBytes},
	}
	for _, c := range counts {
		if c.value != nil && *c.value < 0 {
			return negative(prefix + c.name)
		}
	}
	if err := amount(prefix+"runs.run_create_qps", q.Runs.RunCreateQPS); err != nil {
		return err
	}
	b := q.Models.TokenBudget
	if b == nil {
		return nil
	}
	prefix += "models.token_budget."
	switch b.Window {
	case "minute", "hour", "day", "month":
	default:
		return fault.Invalid(prefix+"window", "window must be minute, hour, day or month.")
	}
	if b.MaxTokens != nil && *b.MaxTokens < 0 {
		return negative(prefix + "max_tokens")
	}
	return amount(prefix+"max_cost_usd", b.MaxCostUSD)
}

func amount(field string, v *float64) error {
	if v != nil && (math.IsNaN(*v) || math.IsInf(*v, 0) || *v < 0) {
		return negative(field)
	}
	return nil
}

func negative(field string) error {
	return fault.Invalid(field, "%s must be a non-negative number; for no limit, omit it or send null.", field)
}

func text(field, s string, least int) error {
	switch {
	case len(s) < least || len(s) > maxText:
		return fault.Invalid(field, "%s must be %d to %d bytes.", field, least, maxText)
	case !utf8.ValidString(s):
		return fault.Invalid(field, "%s must be valid UTF-8.", field)
	}
	for _, r := range s {
		if unicode.IsControl(r) || r == '\u2028' || r == '\u2029' {
			return fault.Invalid(field, "%s must not contain control characters.", field)
		}
	}
	return nil
}

// The shortest and the longest time for which something can be kept, in milliseconds: a second, and a hundred years.
const (
	minRetention = 1000
	maxRetention = 100 * 31_557_600_000
)

// CheckRunRetention returns an error if ended runs can't be kept for this many milliseconds. field is its name in the request.
func CheckRunRetention(field string, ms int64) error {
	return CheckRetention(field, "finished runs", ms)
}

// CheckRetention returns an error if what is kept can't be kept for this many milliseconds. field is its name in the request.
func CheckRetention(field, what string, ms int64) error {
	if ms < minRetention || ms > maxRetention {
		return fault.Invalid(field,
			"The retention period for %s must be between %d and %d milliseconds, or null for no limit.",
			what, minRetention, maxRetention)
	}
	return nil
}

// ShorterRetention reports whether the period a is shorter than b. A nil period is for ever.
func ShorterRetention(a, b *int64) bool {
	if a == nil {
		return false
	}
	return b == nil || *a < *b
}

// RetentionKeys is the prefix of the list of tenants that delete ended runs, because the tenant or one of its agents has a period. Who has none
// any more may stay on the list.
const RetentionKeys = "run-retention/"

// ChangeRetention does what goes with a new period for runs, of a tenant or of one of its agents: it lists the tenant under RetentionKeys, whose
// watchers hear of each change, and returns the details of the audit record with the period added.
func ChangeRetention(tx storage.Tx, tenantID string, former, now *int64, details map[string]any) map[string]any {
	if former == now || former != nil && now != nil && *former == *now {
		return details
	}
	tx.Set(RetentionKeys+tenantID, nil)
	more := map[string]any{"run_retention_ms": now}
	maps.Copy(more, details)
	return more
}
