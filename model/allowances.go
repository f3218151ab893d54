package model

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

// These limits bound the command that closes a block, in which each item rewrites up to three counters.
const (
	// maxAllowances limits the spenders that may use one block.
	maxAllowances = 64
	// maxBudgetedItems limits both its running calls and its settlements.
	maxBudgetedItems = 100
)

// allowance is the state of one spender in the current block. Its amounts are in nano-dollars.
type allowance struct {
	granted  *quota.Allowance // points into the block; nil if the spender's calls reserve one by one
	used     int64            // by calls that have ended, and reserved by the others
	deferred int64            // by calls with their own reservation, which the block will settle
	demand   int64            // the highest use, including calls that didn't fit
	calls    int
}

// allowances divide a block among spenders. They are nil, and allow everything, if the tenant has no
// budgets for spenders.
type allowances map[budget.Spender]*allowance

func allowancesOf(block *quota.Block) allowances {
	if len(block.Allowances) == 0 {
		return nil
	}

	all := allowances{}
	for i := range block.Allowances {
		granted := &block.Allowances[i]
		all[granted.Spender] = &allowance{granted: granted}
	}
	return all
}

// free returns what was free in a spender's budgets when the block was granted, if that is known.
func (all allowances) free(by budget.Spender) (nusd int64, known bool) {
	if all == nil {
		return math.MaxInt64, true
	}

	by.UserID = budget.UserID(by.UserID) // as in a reservation
	if a := all[by]; a != nil && a.granted != nil {
		return a.granted.FreeNUSD, true
	}
	return 0, false
}

// ask notes the demand of r's spender, and reports whether r fits beside so many running calls.
func (all allowances) ask(r *quota.Reservation, running int) bool {
	if all == nil {
		return true
	}

	a := all[r.Spender()]
	if a == nil {
		if len(all) >= maxBlockItems {
			return false
		}
		a = new(allowance)
		all[r.Spender()] = a
	}

	used := satAdd(a.used, r.CostNUSD)
	a.calls++
	a.demand = max(a.demand, used)
	return a.granted != nil && used <= a.granted.CostNUSD && running < maxBudgetedItems
}

// reserve takes r from its allowance, after ask has allowed it.
func (all allowances) reserve(r *quota.Reservation) {
	if a := all[r.Spender()]; a != nil {
		a.used += r.CostNUSD
		r.Holds = a.granted.Holds
	}
}

// settle replaces what reserve has taken by the call's cost.
func (all allowances) settle(r *quota.Reservation, nusd int64) {
	if a := all[r.Spender()]; a != nil {
		a.used = satAdd(a.used-r.CostNUSD, nusd)
		a.granted.SpentNUSD = satAdd(a.granted.SpentNUSD, nusd)
	}
}

// postpone reports whether a call with its own reservation may be settled with the block, which has
// so many settlements already. Until then the store must hold at least the call's cost.
func (all allowances) postpone(r *quota.Reservation, nusd int64, settlements int) bool {
	if all == nil {
		return true
	}

	a := all[r.Spender()]
	if a == nil || a.granted == nil || nusd > r.CostNUSD || settlements >= maxBudgetedItems {
		return false
	}

	a.deferred = satAdd(a.deferred, r.CostNUSD)
	return a.deferred <= a.granted.CostNUSD
}

// overdrawn reports whether r's spender has used more than the store holds for it.
func (all allowances) overdrawn(r *quota.Reservation) bool {
	a := all[r.Spender()]
	return a != nil && a.granted != nil && a.used > a.granted.CostNUSD
}

// wanted returns the allowances for the next block: twice what each of the busiest spenders has needed.
func (all allowances) wanted() (next []quota.Allowance) {
	busiest := slices.SortedFunc(maps.Keys(all), func(x, y budget.Spender) int {
		return cmp.Compare(all[y].calls, all[x].calls)
	})

	for _, by := range busiest[:min(len(busiest), maxAllowances)] {
		if a := all[by]; a.calls >= renewCalls {
			next = append(next, quota.Allowance{Spender: by, CostNUSD: satAdd(a.demand, a.demand)})
		}
	}
	return next
}
