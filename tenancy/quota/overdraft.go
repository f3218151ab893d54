package quota

import (
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// notice records in the tenant's audit log that a call has taken a budget beyond its limit. That is possible if an answer is longer than
// what was reserved for it, so all other calls are spared the look at the tenant. s is the window after the call.
func (s *spend) notice(tx storage.Tx, tenantID string, h *held, u *Usage) error {
	tokens := u.budgetTokens()
	if tokens <= h.Tokens && u.CostNUSD <= h.CostNUSD {
		return nil
	}
	t, err := tenancy.GetTenant(tx, tenantID)
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	b := t.Quotas.Models.TokenBudget
	if b == nil || windowAt(b.Window, h.made).name != h.window {
		return nil
	}
	details := map[string]any{"window": h.window, "resets_at": windowAt(h.window, h.made).end.Format(time.RFC3339), "model": u.Model}
	switch {
	case b.MaxTokens != nil && s.tokens > *b.MaxTokens && s.tokens-tokens <= *b.MaxTokens:
		details["unit"], details["limit"], details["spent"] = "tokens", *b.MaxTokens, s.tokens
	case b.MaxCostUSD != nil && s.cost > NUSD(*b.MaxCostUSD) && s.cost-u.CostNUSD <= NUSD(*b.MaxCostUSD):
		details["unit"], details["limit"], details["spent"] = "usd", *b.MaxCostUSD, USD(s.cost)
	default:
		return nil
	}
	_, err = tenancy.AppendAudit(tx, tenancy.AuditRecord{
		TenantID: tenantID, Principal: u.PrincipalID, Action: "budget.exceeded", Resource: "tenant/" + tenantID, Outcome: "ok", Details: details,
	})
	return err
}
