package outbound

import (
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/allowance"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// reserveSlice reserves what the run may spend at t. The error is fault.RateLimited if other runs'
// reservations are in the way, and fault.QuotaExceeded if there isn't enough; nothing is written then.
func reserveSlice(tx storage.Tx, st *state.State, t *run.Target, offerID string) error {
	if !st.HasAccount && !t.Terms.Priced() {
		return nil
	}
	a, err := st.ReadAccount(tx)
	if err != nil {
		return err
	}
	counters, err := st.ReadCounters(tx, a)
	if err != nil {
		return err
	}
	if a.Slice, err = newSlice(a.Shares, counters, t.Terms); err != nil {
		return err
	}

	err = storage.Attempt(tx, func() error {
		if a.Slice.Terms != nil {
			if err := reservePrice(tx, st, a.Slice, t, offerID); err != nil {
				return err
			}
		}
		return allowance.CheckFree(counters, heldBy(a.Slice))
	})
	if err != nil {
		return err
	}

	if a.Slice.Terms != nil {
		st.Charged = true
	}
	return st.Reserve(tx, a, counters, heldBy(a.Slice))
}

// heldBy returns what a slice reserves in the counters of its run.
func heldBy(s *state.Slice) (held allowance.Amount) {
	for u, limit := range s.Limit {
		if limit != allowance.Unlimited {
			held[u] = limit
		}
	}
	return held
}

// newSlice returns the slice of a run: the offer's cap, or else an equal share, and never more than
// is left. It may be more than is free.
func newSlice(shares []state.Share, counters []*allowance.Counter, terms *negotiation.Terms) (*state.Slice, error) {
	s := &state.Slice{Limit: allowance.NoLimit()}
	if terms.Priced() {
		s.Terms, s.Limit[allowance.Cost] = terms, int64(terms.Cap)
	}
	for i, c := range counters {
		for u := range allowance.Cost + 1 {
			switch left, equal := c.Left(u), c.Left(u)/shares[i].Ways; {
			case c.Limit[u] == allowance.Unlimited:
			case u == allowance.Cost && s.Terms != nil && left < int64(terms.Fee):
				return nil, c.Exceeded(u, "the price of "+allowance.Cost.Format(int64(terms.Fee))+" per run")
			case u == allowance.Cost && s.Terms != nil:
				s.Limit[u] = min(s.Limit[u], left)
			default: // half a share now is better than waiting for a sibling, which may take days
				s.Limit[u] = min(s.Limit[u], equal, max(c.Free(u), equal/2))
			}
		}
	}
	return s, nil
}

// sliceRefused reports whether err, returned by reserveSlice, is a decision rather than a failure.
func sliceRefused(err error) bool {
	return fault.Is(err, fault.RateLimited) || fault.Is(err, fault.QuotaExceeded)
}

// skipTarget moves on from a target that the run can't afford, or ends the run if it was the last.
func (c *Commands) skipTarget(tx storage.Tx, st *state.State, f *run.Forwarding, why *fault.Error, eventID string) error {
	f.OfferID = eventID // so that a retry of the command is recognised
	if recordRefusal(f, refusedHere(f.Target(), why)) {
		return c.proceed(tx, st, f, eventID)
	}
	if err := st.SaveForwarding(tx, f); err != nil {
		return err
	}
	return st.EndFailed(tx, eventID, why)
}

// releaseSlice returns the slice of a run that its target has definitely not taken.
func releaseSlice(tx storage.Tx, st *state.State) error {
	a, err := st.ReadAccount(tx)
	if err != nil || a.Slice == nil {
		return err
	}
	if r := a.Slice.Reservation; r != nil {
		if err := quota.Settle(tx, st.TenantID, quota.Settlement{ReservationID: r.ID}); err != nil {
			return err
		}
	}
	a.Slice, st.Charged = nil, false
	return st.Settle(tx, a, allowance.Amount{})
}

// enforceSlice cancels an unfinished run whose executor has reported more than its slice.
func enforceSlice(tx storage.Tx, st *state.State) error {
	if !st.HasAccount || st.Status.Final() || st.CancelMS != 0 {
		return nil
	}
	a, err := st.ReadAccount(tx)
	if err != nil || a.Slice == nil {
		return err
	}
	s, reported := a.Slice, allowance.AmountOf(st.Spend())
	if s.Terms != nil {
		reported[allowance.Cost] = int64(s.Terms.Charge(st.InputTokens, st.OutputTokens, true))
	}
	if reported[allowance.Tokens] <= s.Limit[allowance.Tokens] && reported[allowance.Cost] <= s.Limit[allowance.Cost] {
		return nil
	}
	// A peer has the run, so this appends no event.
	return service.Cancel(tx, st, &service.CancelArgs{By: tenancy.NodePrincipal}, Peer{})
}

// sliceLimit returns the limits with which the run is sent to its executor, or nil.
func sliceLimit(r storage.Reader, st *state.State) (*allowance.Amount, error) {
	a, err := st.ReadAccount(r)
	if err != nil || a.Slice == nil {
		return nil, err
	}
	limit := a.Slice.Limit
	if t := a.Slice.Terms; t != nil && limit[allowance.Cost] >= int64(t.Cap) { // the terms say so
		limit[allowance.Cost] = allowance.Unlimited
	}
	return &limit, nil
}
