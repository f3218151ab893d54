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

// giveUp sets the ending of a run that is about to be ended here. why is nil if the executor is lost.
func (f *Forwarding) giveUp(st *state, why *Error) {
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

func (s *slice) price() bill.Price {
	return bill.Price{Terms: *s.Terms, Limit: negotiation.Amount(s.Limit[cost])}
}

// buyerOwesFee reports whether the origin owes the fee of a run whose latest event this is.
func (st *state) buyerOwesFee(f *Forwarding, t event.Type, body []byte) bool {
	if !f.Target().Settlement || t == event.RunCompleted {
		return st.feeDue(t, body, st.CancelBy != "")
	}
	possible := t == event.RunFailed || t == event.RunCanceled && st.CancelBy != ""
	return possible && st.Summary.ModelCalls+st.Summary.ToolCalls > 0 && string(member(body, feeDueMember)) == "true"
}

// Purchase is a priced run in its buyer's usage and budget.
type Purchase struct {
	TenantID    string            `json:"tenant_id"`
	RunID       string            `json:"run_id"`
	Reservation quota.Reservation `json:"reservation"`
	bill.Price
	MaxTokens int64 `json:"max_tokens"`
}

func (st *state) purchaseOf(s *slice) *Purchase {
	return &Purchase{st.tenantID, st.runID, *s.Reservation, s.price(), s.Limit[tokens]}
}

// Owed is what an executor has reported for a run.
type Owed struct {
	InputTokens  int64              `json:"input_tokens"`
	OutputTokens int64              `json:"output_tokens"`
	Amount       negotiation.Amount `json:"amount"`
	CompletedAt  time.Time          `json:"completed_at"`
}

func (p *Purchase) usage(o Owed) *quota.Usage {
	r, input := &p.Reservation, min(max(o.InputTokens, 0), p.MaxTokens)
	return &quota.Usage{
		PrincipalID: r.PrincipalID, AgentID: r.AgentID, RunID: p.RunID, Model: r.Model, Operation: quota.BoughtRun,
		Requests: 1, InputTokens: input, OutputTokens: min(max(o.OutputTokens, 0), p.MaxTokens-input),
		CostNUSD: int64(o.Amount),
	}
}

// release ends the purchase's reservation unspent. p may be nil, and may still be settled later.
func (p *Purchase) release(tx storage.Tx) error {
	if p == nil {
		return nil
	}
	return quota.Settle(tx, p.TenantID, quota.Settlement{ReservationID: p.Reservation.ID})
}

// ReleasePurchase ends a purchase's reservation unspent. p may be nil, and may still be settled later.
func ReleasePurchase(tx storage.Tx, p *Purchase) error { return p.release(tx) }

// SettlePurchase books the amount of a run that its buyer has ended, and makes it the run's cost. It must be
// called at most once.
func SettlePurchase(tx storage.Tx, p *Purchase, o Owed) error {
	if deleted, err := tenancy.Deleting(tx, p.TenantID); deleted || err != nil {
		return err
	}
	if _, err := quota.SettleRun(tx, p.TenantID, p.Reservation.ID, p.usage(o), o.CompletedAt); err != nil {
		return err
	}
	err := update(tx, keys{p.TenantID, p.RunID}, func(st *state) error { return st.setCharge(tx, int64(o.Amount)) })
	if unreadable(err) { // retention may have deleted it
		return nil
	}
	return err
}

// setCharge changes the cost of a priced run, also in the runs above it.
func (st *state) setCharge(tx storage.Tx, nusd int64) error {
	before := st.total()
	st.ChargeNUSD = nusd
	return st.spendAbove(tx, before)
}

// deferPurchase takes the reservation out of the slice of a priced run that ends here under the
// feature settlement. Only the executor's line can make it cost anything. a is not saved.
func (st *state) deferPurchase(tx storage.Tx, a *account, ending Ending) error {
	p := st.purchaseOf(a.Slice)
	a.Bought, a.Slice.Reservation = &purchase{Terms: p.Terms}, nil
	if ending == EndedByBuyer {
		a.Bought.Open = p
	} else if err := p.release(tx); err != nil {
		return err
	}
	return st.setCharge(tx, 0)
}

// bookPurchase settles the reservation of a priced run with its charge, in the month of its end. If
// the executor is lost, the charge is an estimate. a is not saved.
func (st *state) bookPurchase(tx storage.Tx, a *account, lost bool) error {
	s, p := a.Slice, st.purchaseOf(a.Slice)
	usage, at := p.usage(Owed{st.InputTokens, st.OutputTokens, negotiation.Amount(st.ChargeNUSD), time.Time{}}), tx.Now()
	if usage.Estimated = lost; st.Status.Final() {
		at = timeOf(st.CompletedMS)
	}
	charge, err := quota.SettleRun(tx, st.tenantID, p.Reservation.ID, usage, at)
	if err != nil || st.Remote&receiptOut == 0 {
		return err
	}
	a.Bought = &purchase{Terms: p.Terms}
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
