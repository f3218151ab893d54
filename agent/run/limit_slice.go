package run

import (
	"encoding/json"
	"time"

	"github.com/nexixai/agentos/agent/bill"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Slice is the part of its limits that a run takes to another organisation. It is reserved with the
// offer, and settled when the offer is withdrawn or the run ends.
type Slice struct {
	Limit Amount `json:"limit"`
	// Terms are set if the run has a price. Reservation is then its reservation in the tenant's budget.
	Terms       *negotiation.Terms `json:"terms,omitempty"`
	Reservation *quota.Reservation `json:"reservation,omitempty"`
	// Started is set once the executor has had its one chance to name lower terms.
	Started bool `json:"started,omitempty"`
	// Charge is that of the run's final event, if it has a price and its executor has the feature settlement.
	Charge *bill.Charge `json:"charge,omitempty"`
	// Unsettled is what the executor's final event counts against the slice beyond its usage.
	Unsettled Amount `json:"unsettled,omitzero"`
}

// ReservationGrace is how long the reservation of a priced run outlives the run's latest possible
// deadline. The run's end always settles it, however long the cluster was down.
const ReservationGrace = 30 * 24 * time.Hour

// reserveSlice reserves what the run may spend at t. The error is fault.RateLimited if other runs'
// reservations are in the way, and fault.QuotaExceeded if there isn't enough; nothing is written then.
func reserveSlice(tx storage.Tx, st *State, t *Target, offerID string) error {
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
	var held Amount
	for u, limit := range a.Slice.Limit {
		if limit != Unlimited {
			held[u] = limit
		}
	}
	if err := CheckFree(counters, held); err != nil {
		return err
	}
	if a.Slice.Terms != nil {
		if err := storage.Attempt(tx, func() error { return reservePrice(tx, st, a.Slice, t.Organization, offerID) }); err != nil {
			return err
		}
		st.Charged = true
	}
	return st.Reserve(tx, a, counters, held)
}

// newSlice returns the slice of a run: the offer's cap, or else an equal share, and never more than
// is left. It may be more than is free.
func newSlice(shares []Share, counters []*Counter, terms *negotiation.Terms) (*Slice, error) {
	s := &Slice{Limit: NoLimit()}
	if terms.Priced() {
		s.Terms, s.Limit[Cost] = terms, int64(terms.Cap)
	}
	for i, c := range counters {
		for u := range Cost + 1 {
			switch left, equal := c.Left(u), c.Left(u)/shares[i].Ways; {
			case c.Limit[u] == Unlimited:
			case u == Cost && s.Terms != nil && left < int64(terms.Fee):
				return nil, c.Exceeded(u, "the price of "+Cost.Format(int64(terms.Fee))+" per run")
			case u == Cost && s.Terms != nil:
				s.Limit[u] = min(s.Limit[u], left)
			default: // half a share now is better than waiting for a sibling, which may take days
				s.Limit[u] = min(s.Limit[u], equal, max(c.Free(u), equal/2))
			}
		}
	}
	return s, nil
}

// reservePrice reserves the slice of a priced run in the tenant's budget.
func reservePrice(tx storage.Tx, st *State, s *Slice, organization, offerID string) error {
	tenant, err := tenancy.GetTenant(tx, st.TenantID)
	if err != nil {
		return err
	}
	rec, err := ReadRecord(tx, st.Keys)
	if err != nil {
		return err
	}
	s.Reservation = &quota.Reservation{
		ID: id.Derive(id.Reservation, offerID, 0), CostNUSD: s.Limit[Cost], Expires: TimeOf(st.HardDeadline()).Add(ReservationGrace),
		PrincipalID: rec.Auth.Principal.ID, AgentID: st.AgentID, Model: quota.PeerModels + organization,
	}
	return quota.Reserve(tx, tenant, *s.Reservation)
}

// sliceRefused reports whether err, returned by reserveSlice, is a decision rather than a failure.
func sliceRefused(err error) bool {
	return fault.Is(err, fault.RateLimited) || fault.Is(err, fault.QuotaExceeded)
}

// skipTarget moves on from a target that the run can't afford, or ends the run if it was the last.
func (c *OutboundCommands) skipTarget(tx storage.Tx, st *State, f *Forwarding, why *fault.Error, eventID string) error {
	t := f.Target()
	f.OfferID = eventID // so that a retry of the command is recognised
	if recordRefusal(f, Refusal{Organization: t.Organization, StackID: t.StackID, Code: why.Code, Message: why.Message, Permanent: true}) {
		return c.proceed(tx, st, f, eventID)
	}
	if err := st.SaveForwarding(tx, f); err != nil {
		return err
	}
	return st.EndFailed(tx, eventID, why)
}

// releaseSlice returns the slice of a run that its target has definitely not taken.
func releaseSlice(tx storage.Tx, st *State) error {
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
	return st.Settle(tx, a, Amount{})
}

// FollowSlice updates the run's charge for an event of its executor, which has just been applied.
func (st *State) FollowSlice(tx storage.Tx, f *Forwarding, t event.Type, body []byte) error {
	if !st.HasAccount || t != event.RunStarted && t != event.ModelCompleted && !t.Final() {
		return nil
	}
	a, err := st.ReadAccount(tx)
	if err != nil || a.Slice == nil {
		return err
	}
	s := a.Slice
	if t == event.RunStarted && !s.Started && s.Terms != nil {
		var named *negotiation.Terms
		if json.Unmarshal(JSONMember(body, "terms"), &named) == nil && named != nil && !named.Exceeds(s.Terms) {
			s.Terms = named
		}
	}
	s.Started = s.Started || t == event.RunStarted
	if unsettled, err := UsageIn(body, unsettledUsage); err == nil && t.Final() {
		s.Unsettled = AmountOf(unsettled)
	}
	if s.Terms != nil {
		charge := s.price().Charge(st.InputTokens, st.OutputTokens, st.buyerOwesFee(f, t, body))
		if st.ChargeNUSD = int64(charge.Amount); f.Target().Settlement {
			s.Charge = &charge
		}
	} else if st.TotalSpend().CostNUSD > s.Limit[Cost] {
		st.Charged, st.ChargeNUSD = true, s.Limit[Cost]
	}
	if t == event.ModelCompleted {
		return nil
	}
	return st.SaveAccount(tx, a)
}

// feeDue is the rule for the fee between organisations without the feature settlement: the run, whose
// latest event this is, has completed, or the buyer's cancel or a limit has stopped it after its start.
func (st *State) feeDue(t event.Type, body []byte, canceledByBuyer bool) bool {
	switch t {
	case event.RunCompleted:
		return true
	case event.RunCanceled:
		return st.StartedMS != 0 && canceledByBuyer
	case event.RunFailed:
		o, err := DecodeOutcome(body)
		return st.StartedMS != 0 && err == nil && o.Error != nil && o.Error.Details["reason"] == quota.ReasonRunLimit
	}
	return false
}

// enforceSlice cancels an unfinished run whose executor has reported more than its slice.
func enforceSlice(tx storage.Tx, st *State) error {
	if !st.HasAccount || st.Status.Final() || st.CancelMS != 0 {
		return nil
	}
	a, err := st.ReadAccount(tx)
	if err != nil || a.Slice == nil {
		return err
	}
	s, reported := a.Slice, AmountOf(st.Spend())
	if s.Terms != nil {
		reported[Cost] = int64(s.Terms.Charge(st.InputTokens, st.OutputTokens, true))
	}
	if reported[Tokens] <= s.Limit[Tokens] && reported[Cost] <= s.Limit[Cost] {
		return nil
	}
	// A peer has the run, so this appends no event.
	return Cancel(tx, st, &CancelArgs{By: tenancy.NodePrincipal}, OutboundPeer{})
}

// abandonSlice settles the slice of a run that ends without its executor's final event.
func (st *State) abandonSlice(tx storage.Tx) error {
	a, err := st.ReadAccount(tx)
	if err != nil || a.Slice == nil {
		return err
	}
	f, err := ReadForwarding(tx, st.Keys)
	if err != nil {
		return err
	}
	switch {
	case a.Slice.Terms == nil:
	case f.Target().Settlement:
		err = st.deferPurchase(tx, a, f.Ending)
	case f.Lost:
		err = st.SetCharge(tx, min(a.Slice.Limit[Cost], int64(a.Slice.Terms.Cap)))
	}
	if err != nil {
		return err
	}
	return st.settleSlice(tx, a, f.Lost || a.Bought != nil && a.Bought.Open != nil)
}

// settleSlice replaces the slice, if the run has one, by what the executor has reported, which counts
// up to the slice. If the executor is lost, all of the slice counts. It saves a.
func (st *State) settleSlice(tx storage.Tx, a *Account, lost bool) error {
	s := a.Slice
	if s == nil {
		return nil
	}
	used := AmountOf(st.TotalSpend())
	for u := range used {
		if lost && s.Limit[u] != Unlimited {
			used[u] = s.Limit[u]
		}
		used[u] = min(used[u]+s.Unsettled[u], s.Limit[u])
	}
	if s.Reservation != nil {
		used[Cost] = st.ChargeNUSD
		if err := st.bookPurchase(tx, a, lost); err != nil {
			return err
		}
	}
	a.Slice = nil
	return st.Settle(tx, a, used)
}

// sliceLimit returns the limits with which the run is sent to its executor, or nil.
func sliceLimit(r storage.Reader, st *State) (*Amount, error) {
	a, err := st.ReadAccount(r)
	if err != nil || a.Slice == nil {
		return nil, err
	}
	limit := a.Slice.Limit
	if t := a.Slice.Terms; t != nil && limit[Cost] >= int64(t.Cap) { // the terms say so
		limit[Cost] = Unlimited
	}
	return &limit, nil
}
