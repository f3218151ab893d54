package agent

import (
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy/quota"
)

// MaxTokens is the highest value of a run's max_tokens.
const MaxTokens = 1_000_000_000_000

// ValidateLimits checks max_tokens and max_cost_usd, which may be nil, in the object at path.
func ValidateLimits(path string, maxTokens *int64, maxCostUSD *float64) error {
	if maxTokens != nil && (*maxTokens < 0 || *maxTokens > MaxTokens) {
		return fault.Invalid(path+".max_tokens", "A limit must be 0 to %d tokens.", int64(MaxTokens))
	}
	if maxCostUSD != nil {
		return quota.ValidateUSD(path+".max_cost_usd", *maxCostUSD)
	}
	return nil
}

// limited reports whether a, which is valid, limits the tokens or the cost of its runs.
func (a *Agent) limited() bool {
	d, _ := ParseRunDefaults(a.RunDefaults)
	return d.MaxTokens != nil || d.MaxCostUSD != nil
}
