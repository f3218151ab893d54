package state

import (
	"encoding/json"
	"time"

	"github.com/nexixai/agentos/agent/bill"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/allowance"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Slice is the part of its limits that a run takes to another organisation. It is reserved with the
// offer, and settled when the offer is withdrawn or the run ends.
type Slice struct {
	Limit allowance.Amount `json:"limit"`
	// Terms are set if the run has a price. Reservation is then its reservation in the tenant's budget.
	Terms       *negotiation.Terms `json:"terms,omitempty"`
	Reservation *quota.Reservation `json:"reservation,omitempty"`
	// Started is set once the executor has had its one chance to name lower terms.
	Started bool `json:"started,omitempty"`
	// Charge is that of the run's final event, if it has a price and its executor has the feature settlement.
	Charge *bill.Charge `json:"charge,omitempty"`
	// Unsettled is what the executor's final event counts against the slice beyond its usage.
	Unsettled allowance.Amount `json:"unsettled,omitzero"`
}

// FollowSlice updates the run's charge for an event of its executor, which has just been applied.
func (st *State) FollowSlice(tx storage.Tx, f *run.Forwarding, t event.Type, body []byte) error {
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
	if unsettled, err := run.UsageIn(body, unsettledUsage); err == nil && t.Final() {
		s.Unsettled = allowance.AmountOf(unsettled)
	}
	if s.Terms != nil {
		charge := s.price().Charge(st.InputTokens, st.OutputTokens, st.buyerOwesFee(f, t, body))
		if st.ChargeNUSD = int64(charge.Amount); f.Target().Settlement {
			s.Charge = &charge
		}
	} else if st.TotalSpend().CostNUSD > s.Limit[allowance.Cost] {
		st.Charged, st.ChargeNUSD = true, s.Limit[allowance.Cost]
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
		o, err := run.DecodeOutcome(body)
		return st.StartedMS != 0 && err == nil && o.Error != nil && o.Error.Details["reason"] == quota.ReasonRunLimit
	}
	return false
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
		err = st.SetCharge(tx, min(a.Slice.Limit[allowance.Cost], int64(a.Slice.Terms.Cap)))
	}
	if err != nil {
		return err
	}
	return st.settleSlice(tx, a, f.Lost || a.Bought != nil && a.Bought.Open != nil)
}

// SettleReportedSlice settles the slice of a run whose executor's final event has just been applied.
// Finish does so otherwise.
func (st *State) SettleReportedSlice(tx storage.Tx) error {
	if !st.HasAccount {
		return nil
	}

	a, err := st.ReadAccount(tx)
	if err != nil {
		return err
	}
	return st.settleSlice(tx, a, false)
}

// settleSlice replaces the slice, if the run has one, by what the executor has reported, which counts
// up to the slice. If the executor is lost, all of the slice counts. It saves a.
func (st *State) settleSlice(tx storage.Tx, a *Account, lost bool) error {
	s := a.Slice
	if s == nil {
		return nil
	}
	used := allowance.AmountOf(st.TotalSpend())
	for u := range used {
		if lost && s.Limit[u] != allowance.Unlimited {
			used[u] = s.Limit[u]
		}
		used[u] = min(used[u]+s.Unsettled[u], s.Limit[u])
	}
	if s.Reservation != nil {
		used[allowance.Cost] = st.ChargeNUSD
		if err := st.bookPurchase(tx, a, lost); err != nil {
			return err
		}
	}
	a.Slice = nil
	return st.Settle(tx, a, used)
}

func (s *Slice) price() bill.Price {
	return bill.Price{Terms: *s.Terms, Limit: negotiation.Amount(s.Limit[allowance.Cost])}
}

// buyerOwesFee reports whether the origin owes the fee of a run whose latest event this is.
func (st *State) buyerOwesFee(f *run.Forwarding, t event.Type, body []byte) bool {
	if !f.Target().Settlement || t == event.RunCompleted {
		return st.feeDue(t, body, st.CancelBy != "")
	}
	possible := t == event.RunFailed || t == event.RunCanceled && st.CancelBy != ""
	return possible && st.Summary.ModelCalls+st.Summary.ToolCalls > 0 && string(JSONMember(body, FeeDueMember)) == "true"
}

func (st *State) purchaseOf(s *Slice) *run.Purchase {
	return &run.Purchase{TenantID: st.TenantID, RunID: st.RunID, Reservation: *s.Reservation, Price: s.price(), MaxTokens: s.Limit[allowance.Tokens]}
}

// ReleaseReservation ends the purchase's reservation unspent. p may be nil, and may still be settled later.
func ReleaseReservation(tx storage.Tx, p *run.Purchase) error {
	if p == nil {
		return nil
	}
	return quota.Settle(tx, p.TenantID, quota.Settlement{ReservationID: p.Reservation.ID})
}

// SetCharge changes the cost of a priced run, also in the runs above it.
func (st *State) SetCharge(tx storage.Tx, nusd int64) error {
	if st.Status.Final() && st.Exported() && nusd != st.ChargeNUSD {
		if err := feed.NoteCharge(tx, st.TenantID, st.RunID); err != nil {
			return err
		}
	}

	before := st.TotalSpend()
	st.ChargeNUSD = nusd
	return st.AddSpendToAncestors(tx, before)
}

// deferPurchase takes the reservation out of the slice of a priced run that ends here under the
// feature settlement. Only the executor's line can make it cost anything. a is not saved.
func (st *State) deferPurchase(tx storage.Tx, a *Account, ending run.Ending) error {
	p := st.purchaseOf(a.Slice)
	a.Bought, a.Slice.Reservation = &PurchaseRecord{Terms: p.Terms}, nil
	if ending == run.EndedByBuyer {
		a.Bought.Open = p
	} else if err := ReleaseReservation(tx, p); err != nil {
		return err
	}
	return st.SetCharge(tx, 0)
}

// bookPurchase settles the reservation of a priced run with its charge, in the month of its end. If
// the executor is lost, the charge is an estimate. a is not saved.
func (st *State) bookPurchase(tx storage.Tx, a *Account, lost bool) error {
	s, p := a.Slice, st.purchaseOf(a.Slice)
	usage, at := p.Usage(run.Owed{InputTokens: st.InputTokens, OutputTokens: st.OutputTokens, Amount: negotiation.Amount(st.ChargeNUSD), CompletedAt: time.Time{}}), tx.Now()
	if usage.Estimated = lost; st.Status.Final() {
		at = TimeOf(st.CompletedMS)
	}
	charge, err := quota.SettleRun(tx, st.TenantID, p.Reservation, usage, at)
	if err != nil || !st.Remote.ReceiptOut() {
		return err
	}
	a.Bought = &PurchaseRecord{Terms: p.Terms}
	if s.Charge != nil {
		a.Bought.Charge = s.Charge
		return nil
	}
	feeInDoubt := st.Status == run.Canceled && st.feeDue(event.RunCanceled, nil, st.CancelBy != "")
	if lost || feeInDoubt {
		a.Bought.Estimate = &run.Estimate{Charge: *charge}
	}
	if feeInDoubt {
		a.Bought.Estimate.WithoutFee = new(p.Charge(st.InputTokens, st.OutputTokens, false).Amount)
	}
	return nil
}

// Spender returns on whose behalf the run spends.
func (st *State) Spender(r storage.Reader) (budget.Spender, error) {
	rec, err := ReadRecord(r, st.Keys)
	if err != nil {
		return budget.Spender{}, err
	}
	buyerID, err := st.BuyerID(r)
	if err != nil {
		return budget.Spender{}, err
	}
	req, err := rec.DecodeRequest()
	return budget.Spender{
		PrincipalID: rec.Auth.Principal.ID, UserID: req.Context.UserID, AgentID: st.AgentID,
		Exempt: rec.Origin != "" || st.Remote.FromPeer(), BuyerID: buyerID,
	}, err
}

// ReservePrice reserves the price of something that the run buys in all budgets that apply, and
// returns the stored reservation.
func (st *State) ReservePrice(tx storage.Tx, r quota.Reservation) (*quota.Reservation, error) {
	tenant, err := tenancy.GetTenant(tx, st.TenantID)
	if err != nil {
		return nil, err
	}
	by, err := st.Spender(tx)
	if err != nil {
		return nil, err
	}
	r.PrincipalID, r.UserID, r.AgentID, r.Exempt = by.PrincipalID, by.UserID, by.AgentID, by.Exempt
	r.BuyerID = by.BuyerID
	if err := quota.Reserve(tx, tenant, r); err != nil {
		return nil, err
	}
	return quota.GetReservation(tx, st.TenantID, r.ID)
}
