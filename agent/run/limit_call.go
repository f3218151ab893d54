package run

import (
	"context"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/quota"
)

const nextModelCall = "the next model call"

// Limits returns what the limits and the price of a leased run allow its next model call. after is
// the journal's last sequence number; the error is fault.Unavailable while this node's copy of the
// store is behind it.
func (s *Service) Limits(ctx context.Context, l Lease, after uint64) (*model.RunLimits, error) {
	limits := new(model.RunLimits)
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		st, err := ReadLeased(r, l)
		if err != nil {
			return err
		}
		if st.Sequence < after {
			return fault.New(fault.Unavailable, "This node's copy of the run is behind.")
		}
		a, err := st.ReadAccount(r)
		if err != nil {
			return err
		}
		counters, err := st.ReadCounters(r, a)
		for i, c := range counters {
			limits.Allowances = append(limits.Allowances, counterAllowances(c, a.Shares[i].Ways)...)
		}
		if a.Sale != nil {
			limits.Allowances = append(limits.Allowances, saleAllowance(a.Sale, st.InputTokens, st.OutputTokens))
		}
		return err
	})
	return limits, err
}

// counterAllowances returns what remains of the counter's limits for one of so many runs.
func counterAllowances(c *Counter, ways int64) (list []model.Allowance) {
	for u := range Cost + 1 {
		if c.Limit[u] != Unlimited {
			list = append(list, model.Allowance{
				Left: c.Left(u), Free: c.Free(u), Share: c.Left(u) / ways, Exceeded: c.Exceeded(u, nextModelCall),
				Measure: func(call model.Usage) int64 { return Amount{call.TotalTokens, call.CostNUSD}[u] },
			})
		}
	}
	return list
}

// reserveCall reserves the most that a model call can spend in the run's counters.
func reserveCall(tx storage.Tx, st *State, r *quota.Reservation) error {
	if !st.HasAccount {
		return nil
	}
	a, err := st.ReadAccount(tx)
	if err != nil {
		return err
	}
	counters, err := st.ReadCounters(tx, a)
	if err != nil || len(counters) == 0 {
		return err
	}
	need := Amount{max(r.Tokens, r.MaxTokens), max(r.CostNUSD, r.MaxCostNUSD)}
	if err := CheckFree(counters, need); err != nil {
		return err
	}
	return st.Reserve(tx, a, counters, need)
}

// SettleCall settles the run's open model call in its counters, if it is among the settlements. A
// lost call counts as in the tenant's budget, so this must precede its quota.Settle.
func (st *State) SettleCall(tx storage.Tx, settlements ...quota.Settlement) error {
	if !st.HasAccount {
		return nil
	}
	for _, s := range settlements {
		if s.ReservationID != st.Reserved {
			continue
		}
		a, err := st.ReadAccount(tx)
		if err == nil && a.Sale != nil && a.Grant != nil && s.Usage != nil && s.Usage.Estimated {
			a.Sale.Estimated.Input += s.Usage.InputTokens
			a.Sale.Estimated.Output += s.Usage.OutputTokens
			err = st.SaveAccount(tx, a)
		}
		if err != nil || a.Held == (Amount{}) {
			return err
		}
		var used Amount
		switch {
		case s.Lost:
			r, err := quota.GetReservation(tx, st.TenantID, s.ReservationID)
			if err != nil {
				return err
			}
			if used = a.Held; r != nil {
				used = Amount{r.Tokens, r.CostNUSD}
			}
		case s.Usage != nil:
			used = AmountOf(Spend{InputTokens: s.Usage.InputTokens, OutputTokens: s.Usage.OutputTokens, CostNUSD: s.Usage.CostNUSD})
		}
		return st.Settle(tx, a, used)
	}
	return nil
}
