package run

import (
	"strings"

	"github.com/nexixai/agentos/agent/bill"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/quota"
)

// FeeDueMember is the member of run.failed and run.canceled by which the origin of a priced run
// learns whether it owes the fee. Only the executor knows whose limit has ended the run.
const FeeDueMember = "fee_due"

func (s *Sale) price() bill.Price {
	return bill.Price{Terms: s.Terms, Limit: negotiation.Amount(s.LimitNUSD)}
}

// buyersLimits returns which limits of an admitted run are the buyer's. options are the run's.
func (c *InboundCommands) buyersLimits(r storage.Reader, in *Inbound, options *RunOptions, ad *admission) (bill.Buyer, error) {
	asked, unasked := &in.Create, in.Create
	unasked.Given = 0
	own, err := c.runs.Admit(r, &unasked)
	binds := func(option GivenOptions, value, buyers, sellers int64) bool { // a supplier says if its own limit was lower
		return asked.Given&option != 0 && value >= buyers && (asked.Forwarding != nil || value < sellers)
	}
	// The origin's deadline binds too. If both sides have the same default, it is always a little earlier.
	deadline := options.TimeoutMS >= in.RemainingMS && options.TimeoutMS < own.TimeoutMS/10*9
	return bill.Buyer{
		Steps:  binds(GivenSteps, int64(options.MaxSteps), int64(asked.Options.MaxSteps), int64(own.MaxSteps)),
		Time:   deadline || binds(GivenTimeout, options.TimeoutMS, min(asked.Options.TimeoutMS, in.RemainingMS), own.TimeoutMS),
		Wait:   binds(GivenWait, options.MaxWaitMS, asked.Options.MaxWaitMS, own.MaxWaitMS),
		Tokens: ad.counter.Limit[Tokens] != Unlimited && ad.counter.Source[Tokens] == ByRequest,
		Cost:   ad.Sale.Source == ByRequest,
		Schema: JSONMember(JSONMember(asked.Record, "request"), "output_schema") != nil, Approvals: in.MayApprove,
	}, err
}

// computeBill returns the bill of a priced run that has ended. A damaged journal owes no fee.
func (st *State) computeBill(r storage.Reader, s *Sale) (bill.Bill, error) {
	j, from := bill.Journal{InputTokens: st.InputTokens, OutputTokens: st.OutputTokens, Estimated: s.Estimated}, uint64(1)
	if st.Status == Completed {
		from = st.Sequence
	}
	err := st.ReadEvents(r, from, st.Sequence, func(v *event.View) error {
		j.Add(event.Type(v.Type), v.Payload)
		return nil
	})
	if Unreadable(err) {
		err = nil
	}
	buyer := s.Causes
	buyer.Cancel = st.canceledBy(s)
	buyer.Cost = buyer.Cost && !st.Remote.ToPeer() // a supplier's limits on cost are about the seller's money
	return bill.Compute(&j, s.price(), buyer), err
}

func (st *State) canceledBy(s *Sale) bool { return strings.HasSuffix(st.CancelBy, "@"+s.Buyer) }

// SaleCharge returns the charge of a priced run whose sale has been booked.
func (st *State) SaleCharge(r storage.Reader, s *Sale) (bill.Charge, error) {
	fee := s.FeeDue
	if !s.Settlement {
		last, err := st.LastEvent(r)
		if err != nil {
			return bill.Charge{}, err
		}
		fee = st.feeDue(event.Type(last.Type), last.Payload, st.canceledBy(s))
	}
	return s.price().Charge(st.InputTokens, st.OutputTokens, fee), nil
}

// bookSale adds the charge of a priced run that has ended to the tenant's sales, and returns what the
// run counts in its grant's budget. It saves a.
func (st *State) bookSale(tx storage.Tx, a *Account) (counted int64, err error) {
	b, err := st.computeBill(tx, a.Sale)
	if err == nil && a.Sale.Settlement {
		a.Sale.FeeDue = b.FeeDue
		err = st.SaveAccount(tx, a)
	}
	if err != nil {
		return 0, err
	}
	charge, err := st.SaleCharge(tx, a.Sale)
	if err != nil {
		return 0, err
	}
	counted = int64(max(charge.Amount, b.Counted))
	in, err := ReadInbound(tx, st.Keys)
	if err != nil || charge.Amount == 0 {
		return counted, err
	}
	return counted, quota.BookSale(tx, st.TenantID, TimeOf(st.CompletedMS), quota.Sale{
		Organization: in.Organization, PartnerTenantID: in.TenantID, AgentID: st.AgentID,
		Runs: 1, ChargedNUSD: int64(charge.Amount),
	})
}

// StatedFee returns the value of FeeDueMember for the origin of a run that has ended, or nil.
func (k Keys) StatedFee(r storage.Reader) (*bool, error) {
	a, err := FindRecord[Account](r, k.accountKey())
	if err != nil || a == nil || a.Sale == nil || !a.Sale.Settlement {
		return nil, err
	}
	return &a.Sale.FeeDue, nil
}
