package run

import (
	"time"

	"github.com/nexixai/agentos/agent/bill"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Ending says what is owed for a run that its origin has ended without the executor's final event.
// It is empty if the executor's line is to be disputed: the executor lacks the feature settlement or
// has sent invalid events, or one of the two clusters was restored.
type Ending string

// The endings of a run at its origin.
const (
	EndedByBuyer Ending = "canceled"      // the executor's line has the amount
	EndedVoid    Ending = "void"          // the executor was lost, and nothing is owed
	NeverArrived Ending = "never_arrived" // the executor has said so, and has no line
)

// recordEnding sets the ending of a run that is about to be ended here. why is nil if the executor is lost.
func recordEnding(f *Forwarding, st *State, why *Error) {
	switch {
	case f.Phase == Held || !f.Target().Settlement:
	case why != nil && why.Details["reason"] != nil && why.Details["peer_lost"] != true &&
		fault.Code(why.Code) == fault.Unavailable: // invalid events
	case st.CancelMS != 0 || why != nil && fault.Code(why.Code) == fault.Forbidden:
		f.Ending = EndedByBuyer
	default:
		f.Ending = EndedVoid
	}
}

func (s *Slice) price() bill.Price {
	return bill.Price{Terms: *s.Terms, Limit: negotiation.Amount(s.Limit[Cost])}
}

// buyerOwesFee reports whether the origin owes the fee of a run whose latest event this is.
func (st *State) buyerOwesFee(f *Forwarding, t event.Type, body []byte) bool {
	if !f.Target().Settlement || t == event.RunCompleted {
		return st.feeDue(t, body, st.CancelBy != "")
	}
	possible := t == event.RunFailed || t == event.RunCanceled && st.CancelBy != ""
	return possible && st.Summary.ModelCalls+st.Summary.ToolCalls > 0 && string(JSONMember(body, FeeDueMember)) == "true"
}

// Purchase is a priced run in its buyer's usage and budget.
type Purchase struct {
	TenantID    string            `json:"tenant_id"`
	RunID       string            `json:"run_id"`
	Reservation quota.Reservation `json:"reservation"`
	bill.Price
	MaxTokens int64 `json:"max_tokens"`
}

func (st *State) purchaseOf(s *Slice) *Purchase {
	return &Purchase{TenantID: st.TenantID, RunID: st.RunID, Reservation: *s.Reservation, Price: s.price(), MaxTokens: s.Limit[Tokens]}
}

// Owed is what an executor has reported for a run.
type Owed struct {
	InputTokens  int64              `json:"input_tokens"`
	OutputTokens int64              `json:"output_tokens"`
	Amount       negotiation.Amount `json:"amount"`
	CompletedAt  time.Time          `json:"completed_at"`
}

// Usage returns the usage record for what the buyer owes.
func (p *Purchase) Usage(o Owed) *quota.Usage {
	r, input := &p.Reservation, min(max(o.InputTokens, 0), p.MaxTokens)
	return &quota.Usage{
		PrincipalID: r.PrincipalID, AgentID: r.AgentID, RunID: p.RunID, Model: r.Model, Operation: quota.BoughtRun,
		Requests: 1, InputTokens: input, OutputTokens: min(max(o.OutputTokens, 0), p.MaxTokens-input),
		CostNUSD: int64(o.Amount),
	}
}

// ReleaseReservation ends the purchase's reservation unspent. p may be nil, and may still be settled later.
func ReleaseReservation(tx storage.Tx, p *Purchase) error {
	if p == nil {
		return nil
	}
	return quota.Settle(tx, p.TenantID, quota.Settlement{ReservationID: p.Reservation.ID})
}

// ReleasePurchase ends a purchase's reservation unspent. p may be nil, and may still be settled later.
func ReleasePurchase(tx storage.Tx, p *Purchase) error { return ReleaseReservation(tx, p) }

// SettlePurchase books the amount of a run that its buyer has ended, and makes it the run's cost. It must be
// called at most once.
func SettlePurchase(tx storage.Tx, p *Purchase, o Owed) error {
	if deleted, err := tenancy.Deleting(tx, p.TenantID); deleted || err != nil {
		return err
	}
	if _, err := quota.SettleRun(tx, p.TenantID, p.Reservation.ID, p.Usage(o), o.CompletedAt); err != nil {
		return err
	}
	err := Update(tx, KeysOf(p.TenantID, p.RunID), func(st *State) error { return st.SetCharge(tx, int64(o.Amount)) })
	if Unreadable(err) { // retention may have deleted it
		return nil
	}
	return err
}

// SetCharge changes the cost of a priced run, also in the runs above it.
func (st *State) SetCharge(tx storage.Tx, nusd int64) error {
	before := st.TotalSpend()
	st.ChargeNUSD = nusd
	return st.AddSpendToAncestors(tx, before)
}

// deferPurchase takes the reservation out of the slice of a priced run that ends here under the
// feature settlement. Only the executor's line can make it cost anything. a is not saved.
func (st *State) deferPurchase(tx storage.Tx, a *Account, ending Ending) error {
	p := st.purchaseOf(a.Slice)
	a.Bought, a.Slice.Reservation = &PurchaseRecord{Terms: p.Terms}, nil
	if ending == EndedByBuyer {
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
	usage, at := p.Usage(Owed{InputTokens: st.InputTokens, OutputTokens: st.OutputTokens, Amount: negotiation.Amount(st.ChargeNUSD), CompletedAt: time.Time{}}), tx.Now()
	if usage.Estimated = lost; st.Status.Final() {
		at = TimeOf(st.CompletedMS)
	}
	charge, err := quota.SettleRun(tx, st.TenantID, p.Reservation.ID, usage, at)
	if err != nil || st.Remote&ReceiptOut == 0 {
		return err
	}
	a.Bought = &PurchaseRecord{Terms: p.Terms}
	if s.Charge != nil {
		a.Bought.Charge = s.Charge
		return nil
	}
	feeInDoubt := st.Status == Canceled && st.feeDue(event.RunCanceled, nil, st.CancelBy != "")
	if lost || feeInDoubt {
		a.Bought.Estimate = &Estimate{Charge: *charge}
	}
	if feeInDoubt {
		a.Bought.Estimate.WithoutFee = new(p.Charge(st.InputTokens, st.OutputTokens, false).Amount)
	}
	return nil
}
