package client

import (
	"context"
	"net/http"
	"time"
)

// PolicyOutcome is what policy did to a text.
type PolicyOutcome struct {
	Decision   string      `json:"decision"` // allowed, blocked or redacted
	Reasons    []string    `json:"reasons"`
	Redactions []Redaction `json:"redactions"`
	// Unrestored counts the placeholders that the answer's text has in place of their values.
	Unrestored int `json:"unrestored_placeholders,omitempty"`
}

// Redaction is one replaced span; Start and End are byte offsets in the original text.
type Redaction struct {
	Type        string `json:"type"`
	Path        string `json:"path"`
	Start       int    `json:"start"`
	End         int    `json:"end"`
	Replacement string `json:"replacement"`
}

// PolicyResult is the answer to a policy check.
type PolicyResult struct {
	RequestID string `json:"request_id"`
	PolicyOutcome
}

// CheckPolicy applies a ruleset to a text without calling a model. The ruleset "" means the tenant's own.
func (c *Client) CheckPolicy(ctx context.Context, text, ruleset string) (*PolicyResult, error) {
	check := map[string]any{"content": map[string]string{"type": "text", "text": text}}
	if ruleset != "" {
		check["ruleset"] = ruleset
	}
	return change[PolicyResult](ctx, c, http.MethodPost, "policy_result", "/v1/policy/check", map[string]any{"policy_check": check})
}

// Ruleset is policy as data. The node sets its tenant and its times.
type Ruleset struct {
	ID       string `json:"policy_id,omitempty"`
	TenantID string `json:"tenant_id,omitempty"`
	// Redact lists the types of data that are replaced. In a put, nil keeps the stored list, and means
	// all types for a new ruleset.
	Redact []string `json:"redact"`
	// Custom lists further expressions to replace, Deny expressions that block a call.
	Custom []Expression `json:"custom,omitempty"`
	Deny   []Expression `json:"deny,omitempty"`
	// Allow lists what is left alone although a rule finds it.
	Allow []Exception `json:"allow,omitempty"`
	// ReportOnly means that nothing is changed or blocked; the reasons of an outcome say what would have been.
	ReportOnly bool `json:"report_only,omitempty"`
	// Reversible means that models get placeholders, which are restored in answers and tool calls.
	// TrustOwnServers lets the tenant's own model servers read most values all the same. In a put without
	// Redact, both keep their stored values, and are true for a new ruleset, unless Explicit names them.
	Reversible      bool `json:"reversible,omitempty"`
	TrustOwnServers bool `json:"trust_own_servers,omitempty"`
	// Files is allow or refuse: whether models may get images and PDFs, which no rule can read. Without it, they are refused if there are deny
	// rules.
	Files  string `json:"files,omitempty"`
	Limits struct {
		MaxInputTokens  int64 `json:"max_input_tokens,omitempty"`
		MaxOutputTokens int64 `json:"max_output_tokens,omitempty"`
	} `json:"limits,omitzero"`
	// ManagedBy is as in Agent.
	ManagedBy string `json:"managed_by,omitempty"`
	// The times are nil for the built-in rulesets that every tenant has.
	CreatedAt *time.Time `json:"created_at,omitempty"`
	UpdatedAt *time.Time `json:"updated_at,omitempty"`
	// Explicit names the fields whose zero value is sent. Reading a ruleset sets it.
	Explicit RulesetFields `json:"-"`
}

// Exception is a text that is left alone, or an expression in RE2's syntax for such texts.
type Exception struct {
	Text    string `json:"text,omitempty"`
	Pattern string `json:"pattern,omitempty"`
}

// Expression is a named expression in RE2's syntax.
type Expression struct {
	Name      string `json:"name"`
	Pattern   string `json:"pattern"`
	Direction string `json:"direction,omitempty"` // in, out or both; both when left out
}

// GetRuleset returns one ruleset.
func (c *Client) GetRuleset(ctx context.Context, policyID string) (*Ruleset, error) {
	return get[Ruleset](ctx, c, "ruleset", "/v1/policy/rulesets/{policy_id}", policyID)
}

// Rulesets lists the tenant's rulesets by id.
func (c *Client) Rulesets() *List[Ruleset] {
	return &List[Ruleset]{c: c, path: "/v1/policy/rulesets", plural: "rulesets"}
}

// PutRuleset creates a ruleset, or replaces the one with this id.
func (c *Client) PutRuleset(ctx context.Context, policyID string, r Ruleset) (*Ruleset, error) {
	return change[Ruleset](ctx, c, http.MethodPut, "ruleset", "/v1/policy/rulesets/{policy_id}", map[string]any{"ruleset": r}, policyID)
}

// DeleteRuleset removes a ruleset.
func (c *Client) DeleteRuleset(ctx context.Context, policyID string) error {
	return c.remove(ctx, "/v1/policy/rulesets/{policy_id}", policyID)
}

// Prices is the price list for models.
type Prices struct {
	AsOf   *time.Time       `json:"as_of,omitempty"` // nil: now
	Models map[string]Price `json:"models"`
	// Default is the price of a model that isn't listed; it can't be zero.
	Default *Price `json:"default,omitempty"`
}

// Price is the price of a million tokens of a model, in US dollars.
type Price struct {
	Input       float64  `json:"input_usd_per_million"`
	CachedInput *float64 `json:"cached_input_usd_per_million,omitempty"` // nil: the same as Input
	CacheWrite  *float64 `json:"cache_write_usd_per_million,omitempty"`  // nil: the same as Input
	Output      float64  `json:"output_usd_per_million"`
	// Long are the prices of calls with much input, by ascending length.
	Long []LongPrice `json:"long_context,omitempty"`
}

// LongPrice is the price of all tokens of a call with more than AboveTokens input tokens.
type LongPrice struct {
	AboveTokens int64    `json:"above_input_tokens"`
	Input       float64  `json:"input_usd_per_million"`
	CachedInput *float64 `json:"cached_input_usd_per_million,omitempty"` // nil: the same as Input
	CacheWrite  *float64 `json:"cache_write_usd_per_million,omitempty"`  // nil: the same as Input
	Output      float64  `json:"output_usd_per_million"`
}

// GetPrices returns the price list.
func (c *Client) GetPrices(ctx context.Context) (*Prices, error) {
	return get[Prices](ctx, c, "prices", "/v1/admin/prices")
}

// PutPrices replaces the price list of the whole cluster. It requires a platform admin.
func (c *Client) PutPrices(ctx context.Context, p Prices) (*Prices, error) {
	return change[Prices](ctx, c, http.MethodPut, "prices", "/v1/admin/prices", map[string]any{"prices": p})
}
