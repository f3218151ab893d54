package quota

import (
	"math"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/money"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/internal/spending"
)

// ReservedLimit is details.limit of the refusal for which OnlyReserved is true.
const ReservedLimit = spending.ReservedLimit

// OnlyReserved reports whether Reserve has returned err because other reservations are in the way.
func OnlyReserved(err error) bool {
	return fault.Is(err, fault.RateLimited) && fault.Of(err).Details["limit"] == ReservedLimit
}

// applicable is all budgets in which a reservation needs room.
type applicable struct {
	tenantID string
	now      time.Time
	own      budget.Set

	tenant *tenancy.TokenBudget // if it is nil, window and spend are zero
	window window
	spend  spend
}

// admit returns the refusal of r, or nil if it fits.
func (a *applicable) admit(r *Reservation) error {
	patience := spending.ForReservations
	if r.Flexible {
		patience = spending.UntilSpent
	}

	_, refusal := a.check(r, patience)
	return refusal
}

// check returns the highest verdict with its refusal: nobody waits for one budget while another is exhausted.
func (a *applicable) check(r *Reservation, patience spending.Patience) (spending.Verdict, error) {
	verdict, refusal := a.own.Check(r.CostNUSD, patience)
	if a.tenant == nil {
		return verdict, refusal
	}

	var onTokens, onCost spending.Verdict
	s := &a.spend
	if limit := a.tenant.MaxTokens; limit != nil {
		tokens := spending.Balance{Limit: *limit, Spent: s.tokens, Reserved: s.heldTokens}
		onTokens = tokens.Check(max(r.Tokens, 1), patience)
	}
	if limit := a.tenant.MaxCostUSD; limit != nil {
		cost := spending.Balance{Limit: NUSD(*limit), Spent: s.cost, Reserved: s.heldCost}
		onCost = cost.Check(r.CostNUSD, patience)
	}

	switch {
	case onTokens == spending.Exhausted:
		return onTokens, a.exceeded("tokens", *a.tenant.MaxTokens, s.tokens, s.heldTokens)
	case onCost == spending.Exhausted:
		return onCost, a.exceeded("cost in USD", *a.tenant.MaxCostUSD, USD(s.cost), USD(s.heldCost))
	case max(onTokens, onCost) > verdict:
		return spending.Wait, spending.ErrReserved("tenant", a.window.name)
	}
	return verdict, refusal
}

func (a *applicable) exceeded(what string, limit, used, reserved any) error {
	return fault.New(fault.QuotaExceeded,
		"The request would exceed the tenant's per-%s budget for %s; wait for the budget to reset, or ask the operator to raise it.",
		a.window.name, what).
		With("tenant_id", a.tenantID).
		With("limit", limit).
		With("used", used).
		With("reserved", reserved).
		With("window", a.window.name).
		With("resets_at", a.window.end.Format(time.RFC3339)).
		After(max(a.window.end.Sub(a.now), time.Second))
}

// Left is the least that is left of the tenant's budget and of a spender's own. Its numbers are
// math.MaxInt64 where no budget applies.
type Left struct {
	Cost                      budget.Left
	UnspentTokens, FreeTokens int64
	// Cap is Cost.Unspent of only those budgets that lower the cap of a bought run.
	Cap int64
}

// ReadLeft returns what is left of all budgets that apply to a spender.
func ReadLeft(r storage.Reader, t *tenancy.Tenant, by budget.Spender, now time.Time) (Left, error) {
	own, err := budget.Read(r, t.ID, by, now)
	if err != nil {
		return Left{}, err
	}
	budgets, err := Budgets(r, t, now)
	if err != nil {
		return Left{}, err
	}

	left := Left{Cost: own.Left(), Cap: own.Cap(), UnspentTokens: math.MaxInt64, FreeTokens: math.MaxInt64}

	for _, b := range budgets {
		if b.Unit == "usd" {
			cost := spending.Balance{Limit: NUSD(b.Limit), Spent: money.Round(b.Spent), Reserved: money.Round(b.Reserved)}
			left.Cost.Unspent = min(left.Cost.Unspent, cost.Unspent())
			left.Cost.Free = min(left.Cost.Free, cost.Free())
			left.Cap = min(left.Cap, cost.Unspent()) // the tenant's budget always lowers the cap
			continue
		}

		tokens := spending.Balance{Limit: wholeTokens(b.Limit), Spent: wholeTokens(b.Spent), Reserved: wholeTokens(b.Reserved)}
		left.UnspentTokens = tokens.Unspent()
		left.FreeTokens = tokens.Free()
	}
	return left, nil
}

// wholeTokens converts a number of a Budget without overflow.
func wholeTokens(n float64) int64 { return int64(min(n, math.MaxInt64/2)) }
