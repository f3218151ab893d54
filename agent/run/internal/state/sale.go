package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/bill"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/allowance"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Sale is the price of a peer's run. The limit on cost that the peer and the grant set applies to
// it, not to the host's own cost.
type Sale struct {
	Terms     negotiation.Terms `json:"terms"`
	LimitNUSD int64             `json:"limit_nusd"`
	Source    allowance.Source  `json:"source,omitempty"`
	// Buyer is the peer's trust domain.
	Buyer string `json:"buyer"`
	// Causes says which of the run's limits are the buyer's.
	Causes bill.Buyer `json:"causes,omitzero"`
	// DefaultDeadline says that the buyer hasn't chosen the run's deadline.
	DefaultDeadline bool `json:"default_deadline,omitempty"`
	// Estimated is bill.Journal.Estimated.
	Estimated bill.Tokens `json:"estimated,omitzero"`
	// Settlement says that the run is billed under that feature. FeeDue is then set when it ends.
	Settlement bool `json:"settlement,omitempty"`
	FeeDue     bool `json:"fee_due,omitempty"`
	// BuyerFaults says that the run is billed under that feature too. Old sales may have Settlement
	// without it, and keep their rules.
	BuyerFaults bool `json:"buyer_faults,omitempty"`
}

// Counter returns the sale's limit as a counter, for a run with this charge so far.
func (s *Sale) Counter(charge int64) *allowance.Counter {
	return &allowance.Counter{
		Limit:  allowance.Amount{allowance.Unlimited, s.LimitNUSD},
		Spent:  allowance.Amount{0, charge},
		Source: [2]allowance.Source{allowance.Cost: s.Source},
	}
}

// settleGrant settles the sale and the reservation of a peer's run that has ended. own is its counter, or nil.
// What runs below it still have reserved counts as spent until they settle.
func (st *State) settleGrant(tx storage.Tx, a *Account, own *allowance.Counter) error {
	var charge int64
	var err error
	if a.Sale != nil {
		charge, err = st.bookSale(tx, a)
	}
	switch {
	case err != nil || a.Grant == nil:
		return err
	case a.Sale != nil:
	case own != nil:
		charge, own.Grant = own.Spent[allowance.Cost]+own.Reserved[allowance.Cost], a.Grant
	default:
		charge = a.Grant.CostNUSD
	}
	return a.Grant.Settle(tx, st.TenantID, a.Grant.CostNUSD, charge)
}

// unsettledUsage is the member of a final event that says how much more than its usage a peer's run
// counts against its slice: calls and peers that were lost, and what runs below it still have reserved.
const unsettledUsage = "unsettled_usage"

// withUnsettledUsage returns the final event of a peer's run with that member, if there is any.
func (st *State) withUnsettledUsage(r storage.Reader, d *event.Draft) (*event.Draft, error) {
	c, err := FindRecord[allowance.Counter](r, st.counter())
	if err != nil || c == nil {
		return d, err
	}
	a, err := st.ReadAccount(r)
	if err != nil {
		return nil, err
	}
	var more allowance.Amount
	for u, reported := range allowance.AmountOf(st.TotalSpend()) {
		if c.Limit[u] != allowance.Unlimited && (allowance.Unit(u) == allowance.Tokens || a.Sale == nil) {
			more[u] = max(c.Spent[u]+c.Reserved[u]-reported, 0)
		}
	}
	if more == (allowance.Amount{}) {
		return d, nil
	}
	usage, err := payload.Encode(&payload.Usage{
		OutputTokens: more[allowance.Tokens], TotalTokens: more[allowance.Tokens], CostUSD: payload.USD(quota.USD(more[allowance.Cost])),
	})
	final := *d
	final.Payload = slices.Concat(d.Payload[:len(d.Payload)-1], []byte(`,"`+unsettledUsage+`":`), usage, []byte("}"))
	return &final, err
}

// FeeDueMember is the member of run.failed and run.canceled by which the origin of a priced run
// learns whether it owes the fee. Only the executor knows whose limit has ended the run.
const FeeDueMember = "fee_due"

func (s *Sale) price() bill.Price {
	return bill.Price{Terms: s.Terms, Limit: negotiation.Amount(s.LimitNUSD)}
}

// computeBill returns the bill of a priced run that has ended. A damaged journal owes no fee.
func (st *State) computeBill(r storage.Reader, s *Sale) (bill.Bill, error) {
	j, from := bill.Journal{InputTokens: st.InputTokens, OutputTokens: st.OutputTokens, Estimated: s.Estimated}, uint64(1)
	j.ByCode = !s.BuyerFaults
	if st.Status == run.Completed {
		from = st.Sequence
	}
	err := st.ReadEvents(r, from, st.Sequence, func(v *event.View) error {
		j.Add(event.Type(v.Type), v.Payload)
		return nil
	})
	if err == nil || Unreadable(err) {
		j.Undecided, err = st.undecided(r)
	}
	if err == nil && s.Causes.Streamed && st.Status != run.Completed {
		j.TextRule, err = st.textRule(r)
	}

	waitedLong := false
	if err == nil && st.Status != run.Completed {
		waitedLong, err = st.startedLate(r)
	}

	buyer := s.Causes
	buyer.Time = buyer.Time && !waitedLong
	buyer.Wait = buyer.Wait && !waitedLong
	buyer.Cancel = st.canceledBy(s)
	buyer.Expired = (s.DefaultDeadline || waitedLong) && st.canceledAtDeadline()
	buyer.Cost = buyer.Cost && !st.Remote.ToPeer() // a supplier's limits on cost are about the seller's money
	return bill.Compute(&j, s.price(), buyer), err
}

// startedLate reports whether a sold run has waited long for capacity, which makes its deadline the seller's.
func (st *State) startedLate(r storage.Reader) (bool, error) {
	in, err := ReadInbound(r, st.Keys)
	if err != nil {
		return false, err
	}
	return in.CapacityWait.Long(st.StartedMS), nil
}

// textRule returns how the journal of a peer's run shows that its buyer has received text.
func (st *State) textRule(r storage.Reader) (bill.TextRule, error) {
	in, err := ReadInbound(r, st.Keys)
	if err != nil || !in.RefinedFees {
		return bill.AnyOutput, err
	}

	if st.Remote.ToPeer() { // the supplier has written the journal
		f, err := ReadForwarding(r, st.Keys)
		if Unreadable(err) { // a damaged run must still end
			return bill.StreamedText, nil
		}
		if err != nil || !f.Target().RefinedFees {
			return bill.AnyOutput, err
		}
	}

	if in.Withheld {
		return bill.StreamedText, nil
	}
	return bill.StreamedOrJournaledText, nil
}

func (st *State) canceledBy(s *Sale) bool { return strings.HasSuffix(st.CancelBy, "@"+s.Buyer) }

// canceledAtDeadline reports whether the run was canceled in its last second. A broker's run that times
// out cancels its child, and the fee must not depend on whether that or the child's own timeout comes first.
// A buyer that can't see that the run waits for a person cancels it at the deadline without that wait.
func (st *State) canceledAtDeadline() bool {
	const marginMS = 1000
	return cmp.Or(st.CancelMS, st.CompletedMS) >= st.endWithoutPeopleMS()-marginMS
}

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
