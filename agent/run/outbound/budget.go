package outbound

import (
	"fmt"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/allowance"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// reservePrice reserves the slice of a priced run in the buyer's budgets. It lowers the slice if that
// is too large for a budget, unless that has lower_cap turned off.
func reservePrice(tx storage.Tx, st *state.State, s *state.Slice, t *run.Target, offerID string) error {
	reserve := func() (err error) {
		s.Reservation, err = st.ReservePrice(tx, quota.Reservation{
			ID: id.Derive(id.Reservation, offerID, 0), CostNUSD: s.Limit[allowance.Cost],
			Expires: latestEnd(st, t).Add(service.ReservationGrace), Model: quota.PeerModels + t.Organization,
		})
		return err
	}

	refusal := storage.Attempt(tx, reserve)
	if !fault.Is(refusal, fault.QuotaExceeded) {
		return refusal
	}

	left, err := budgetsLeft(tx, st)
	if err != nil {
		return err
	}
	if lowered := negotiation.LowerCap(s.Terms, s.Limit[allowance.Cost], left.Cap); lowered < s.Limit[allowance.Cost] {
		s.Limit[allowance.Cost] = lowered
		refusal = reserve()
	}

	lowerCapFits := left.Cost.Unspent >= negotiation.LeastCap(s.Terms) && left.UnspentTokens > 0
	if fault.Is(refusal, fault.QuotaExceeded) && lowerCapFits {
		return errCapTooHigh(*fault.Of(refusal), s.Limit[allowance.Cost])
	}
	return refusal
}

// errCapTooHigh rewords the refusal of a budget that isn't spent. Its reset may not help at all.
func errCapTooHigh(refusal fault.Error, limit int64) error {
	budget := "the tenant's budget"
	remedy := "the operator to raise the budget"
	if budgetID, ok := refusal.Details["budget_id"].(string); ok {
		budget = "the budget " + budgetID
		remedy = "the tenant's administrator to put the budget with --lower-cap"
	}

	refusal.Message = fmt.Sprintf("The run must reserve its whole cap of %s USD, which is more than is left of %s; "+
		"set a lower run_options.max_cost_usd, or ask %s.", quota.FormatUSD(limit), budget, remedy)
	return &refusal
}

func reservedAt(t *run.Target, why *fault.Error) run.Refusal {
	return run.Refusal{Organization: t.Organization, StackID: t.StackID, Code: why.Code, Message: why.Message, Reason: run.ReasonBudgetReserved}
}

// awaitBudget moves on to the next target, which may be cheaper. Once that has led nowhere, it
// returns why, so that the relay waits and nothing is written.
func (c *Commands) awaitBudget(tx storage.Tx, st *state.State, f *run.Forwarding, why *fault.Error, eventID string) error {
	if f.AwaitsBudget() && f.Refusals[f.Next].Reason == run.ReasonBudgetReserved {
		return why
	}

	f.OfferID = eventID // so that a retry of the command is recognised
	refusal := reservedAt(f.Target(), why)
	refusal.Unsent = true
	recordRefusal(f, refusal)
	return c.proceed(tx, st, f, eventID)
}

// budgetsLeft returns what is left of the budgets in which the run reserves.
func budgetsLeft(tx storage.Tx, st *state.State) (quota.Left, error) {
	tenant, err := tenancy.GetTenant(tx, st.TenantID)
	if err != nil {
		return quota.Left{}, err
	}
	by, err := st.Spender(tx)
	if err != nil {
		return quota.Left{}, err
	}
	return quota.ReadLeft(tx, tenant, by, tx.Now())
}
