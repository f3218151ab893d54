package service

import (
	"context"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/internal/allowance"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/quota"
)

// applyQuotas applies what must happen if, and only if, the events are appended.
func (c *Commands) applyQuotas(tx storage.Tx, st *state.State, a *Append) error {
	for _, s := range a.Settle {
		if err := quota.Settle(tx, a.TenantID, s); err != nil {
			return err
		}
		if s.ReservationID == st.Reserved {
			st.Reserved = ""
		}
	}
	st.SaveTurns(tx, a.Turns)
	if !a.ToolCall && a.Reserve == nil {
		return nil
	}
	tenant, err := c.tenants.Tenant(tx, a.TenantID)
	if err != nil {
		return err
	}
	if a.ToolCall {
		if err := quota.CountToolCall(tx, tenant); err != nil {
			return err
		}
	}
	if a.Reserve == nil {
		return nil
	}
	if err := st.ForfeitReservation(tx); err != nil {
		return err
	}
	st.Reserved = a.Reserve.ID
	if err := reserveCall(tx, st, a.Reserve); err != nil {
		return err
	}
	return quota.Reserve(tx, tenant, *a.Reserve)
}

type settleArgs struct {
	TenantID string             `json:"tenant_id"`
	Settle   []quota.Settlement `json:"settle"`
	// Lease is the one that was lost.
	Lease *run.Lease `json:"lease,omitempty"`
}

// evalSettle books what an attempt spent that may no longer write its journal. Because its worker has outlived the attempt, the run
// can't be what took the worker down, so the attempt doesn't count as one without progress.
func evalSettle(tx storage.Tx, a settleArgs) (none struct{}, err error) {
	for _, s := range a.Settle {
		if err := quota.Settle(tx, a.TenantID, s); err != nil {
			return none, err
		}
	}
	if a.Lease == nil {
		return none, nil
	}
	err = state.Update(tx, state.KeysOf(a.TenantID, a.Lease.RunID), func(st *state.State) error {
		if !st.Status.Final() && st.Stalled > 0 && st.Epoch >= a.Lease.Epoch {
			st.Stalled--
		}
		return st.SettleCall(tx, a.Settle...)
	})
	if state.Unreadable(err) {
		err = nil
	}
	return none, err
}

const nextModelCall = "the next model call"

// Limits returns what the limits and the price of a leased run allow its next model call. after is
// the journal's last sequence number; the error is fault.Unavailable while this node's copy of the
// store is behind it.
func (s *Service) Limits(ctx context.Context, l run.Lease, after uint64) (*model.RunLimits, error) {
	limits := new(model.RunLimits)
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		st, err := history.ReadLeased(r, l)
		if err != nil {
			return err
		}
		if st.Sequence < after {
			return fault.New(fault.Unavailable,
				"Cannot check the run's budget: this node has not yet replicated the run's latest events.")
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
func counterAllowances(c *allowance.Counter, ways int64) (list []model.Allowance) {
	for u := range allowance.Cost + 1 {
		if c.Limit[u] != allowance.Unlimited {
			list = append(list, model.Allowance{
				Left: c.Left(u), Free: c.Free(u), Share: c.Left(u) / ways, Exceeded: c.Exceeded(u, nextModelCall),
				Measure: func(call model.Usage) int64 { return allowance.Amount{call.TotalTokens, call.CostNUSD}[u] },
			})
		}
	}
	return list
}

// reserveCall reserves the most that a model call can spend in the run's counters.
func reserveCall(tx storage.Tx, st *state.State, r *quota.Reservation) error {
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
	need := allowance.Amount{max(r.Tokens, r.MaxTokens), max(r.CostNUSD, r.MaxCostNUSD)}
	if err := allowance.CheckFree(counters, need); err != nil {
		return err
	}
	return st.Reserve(tx, a, counters, need)
}

// saleAllowance returns what remains of the sale's limit for a run with so many tokens so far.
func saleAllowance(s *state.Sale, input, output int64) model.Allowance {
	uncapped := s.Terms
	uncapped.Cap = negotiation.MaxAmount + 1
	charge := int64(uncapped.Charge(input, output, true))
	c := s.Counter(charge)
	return model.Allowance{
		Left: c.Left(allowance.Cost), Free: c.Left(allowance.Cost), Share: c.Left(allowance.Cost), Exceeded: c.Exceeded(allowance.Cost, nextModelCall),
		Measure: func(call model.Usage) int64 {
			return int64(uncapped.Charge(input+call.InputTokens, output+call.OutputTokens, true)) - charge
		},
	}
}

// ReservationGrace is how long the reservation of a priced run outlives the run's latest possible
// deadline. The run's end always settles it, however long the cluster was down.
const ReservationGrace = 30 * 24 * time.Hour
