package run

import (
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/quota"
)

// applyQuotas applies what must happen if, and only if, the events are appended.
func (c *Commands) applyQuotas(tx storage.Tx, st *State, a *Append) error {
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

// ForfeitReservation settles the reservation of a model call that will no longer be answered, as lost.
func (st *State) ForfeitReservation(tx storage.Tx) error {
	if st.Reserved == "" {
		return nil
	}
	lost := quota.Settlement{ReservationID: st.Reserved, Lost: true}
	if err := st.SettleCall(tx, lost); err != nil {
		return err
	}
	st.Reserved = ""
	return quota.Settle(tx, st.TenantID, lost)
}

type settleArgs struct {
	TenantID string             `json:"tenant_id"`
	Settle   []quota.Settlement `json:"settle"`
	// Lease is the one that was lost.
	Lease *Lease `json:"lease,omitempty"`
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
	err = Update(tx, KeysOf(a.TenantID, a.Lease.RunID), func(st *State) error {
		if !st.Status.Final() && st.Stalled > 0 && st.Epoch >= a.Lease.Epoch {
			st.Stalled--
		}
		return st.SettleCall(tx, a.Settle...)
	})
	if Unreadable(err) {
		err = nil
	}
	return none, err
}
