package run

import (
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/bill"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Sale is the price of a peer's run. The limit on cost that the peer and the grant set applies to
// it, not to the host's own cost.
type Sale struct {
	Terms     negotiation.Terms `json:"terms"`
	LimitNUSD int64             `json:"limit_nusd"`
	Source    Source            `json:"source,omitempty"`
	// Buyer is the peer's trust domain.
	Buyer string `json:"buyer"`
	// Causes says which of the run's limits are the buyer's.
	Causes bill.Buyer `json:"causes,omitzero"`
	// Estimated is bill.Journal.Estimated.
	Estimated bill.Tokens `json:"estimated,omitzero"`
	// Settlement says that the run is billed under that feature. FeeDue is then set when it ends.
	Settlement bool `json:"settlement,omitempty"`
	FeeDue     bool `json:"fee_due,omitempty"`
}

// Counter returns the sale's limit as a counter, for a run with this charge so far.
func (s *Sale) Counter(charge int64) *Counter {
	return &Counter{Limit: Amount{Unlimited, s.LimitNUSD}, Spent: Amount{0, charge}, Source: [2]Source{Cost: s.Source}}
}

// saleAllowance returns what remains of the sale's limit for a run with so many tokens so far.
func saleAllowance(s *Sale, input, output int64) model.Allowance {
	uncapped := s.Terms
	uncapped.Cap = negotiation.MaxAmount + 1
	charge := int64(uncapped.Charge(input, output, true))
	c := s.Counter(charge)
	return model.Allowance{
		Left: c.Left(Cost), Free: c.Left(Cost), Share: c.Left(Cost), Exceeded: c.Exceeded(Cost, nextModelCall),
		Measure: func(call model.Usage) int64 {
			return int64(uncapped.Charge(input+call.InputTokens, output+call.OutputTokens, true)) - charge
		},
	}
}

// GrantHold is the reservation of a peer's run in its grant's budget.
type GrantHold struct {
	PeeringID string    `json:"peering_id"`
	TenantID  string    `json:"tenant_id"` // the peer's
	Made      time.Time `json:"made"`
	CostNUSD  int64     `json:"cost_nusd"`
}

// settle releases an amount in the grant's budget, and adds one that may be negative to its spending.
// h may be nil.
func (h *GrantHold) settle(tx storage.Tx, tenantID string, released, spent int64) error {
	if h == nil {
		return nil
	}
	spend, err := quota.ReadGrantSpend(tx, tenantID, h.PeeringID, h.TenantID, tx.Now())
	if err == nil {
		spend.Settle(tx, h.Made, released, spent)
	}
	return err
}

// admission is what binds a peer's run that is about to be accepted.
type admission struct {
	Account
	counter Counter
	spend   *quota.GrantSpend // nil if the grant has no budget
}

// admitLimits determines the limits of a peer's run: the smallest of its slice, the grant's and the
// agent's. It sets them in options, and refuses the run if the grant's budget has no room for it. The
// result is nil for a run without limits. It writes nothing.
func (c *InboundCommands) admitLimits(tx storage.Tx, in *Inbound, options *RunOptions) (*admission, error) {
	asked, host := LimitOf(&in.Create.Options), LimitOf(options)
	if asked != NoLimit() { // it has hidden the agent's defaults
		var err error
		if host, err = c.runs.AgentLimit(tx, in.Create); err != nil {
			return nil, err
		}
	}
	ad := &admission{counter: Counter{Limit: asked, Inbound: true}}
	if granted := in.grantedCost(); granted < asked[Cost] {
		ad.counter.Limit[Cost], ad.counter.Source[Cost] = granted, ByGrant
	}
	if in.Terms.Priced() {
		ad.Sale = &Sale{Terms: *in.Terms, LimitNUSD: int64(in.Terms.Cap), Source: ByOffer, Buyer: in.Origin.TrustDomain}
		if limit := ad.counter.Limit[Cost]; limit < ad.Sale.LimitNUSD {
			ad.Sale.LimitNUSD, ad.Sale.Source = limit, ad.counter.Source[Cost]
		}
		if fee := int64(in.Terms.Fee); ad.Sale.LimitNUSD < fee {
			return nil, ad.Sale.Counter(0).Exceeded(Cost, "the price of "+Cost.Format(fee)+" per run")
		}
		ad.counter.Limit[Cost] = Unlimited
	}
	ad.counter.Lower(host, ByHost)
	limit := ad.counter.Limit
	var err error
	if ad.Sale != nil {
		limit[Cost], ad.Sale.Settlement = ad.Sale.LimitNUSD, in.Settlement
		if ad.Sale.Causes, err = c.buyersLimits(tx, in, options, ad); err != nil {
			return nil, err
		}
	}
	if limit == NoLimit() {
		return nil, nil
	}
	options.MaxTokens, options.MaxCostUSD = limit.Options()
	if in.Budget == nil {
		return ad, nil
	}
	ad.Grant = &GrantHold{PeeringID: in.Origin.PeeringID, TenantID: in.Origin.TenantID, CostNUSD: limit[Cost]}
	if ad.spend, err = quota.ReadGrantSpend(tx, in.Create.TenantID, ad.Grant.PeeringID, ad.Grant.TenantID, tx.Now()); err != nil {
		return nil, err
	}
	return ad, ad.spend.Check(*in.Budget, limit[Cost])
}

// grantedCost returns what the grant lets the run cost.
func (in *Inbound) grantedCost() int64 {
	granted := int64(Unlimited)
	if in.MaxRunCostUSD != nil {
		granted = quota.NUSD(*in.MaxRunCostUSD)
	}
	if in.Budget == nil {
		return granted
	}
	budget := quota.NUSD(in.Budget.MaxCostUSD)
	if in.MaxRunCostUSD == nil && !in.Terms.Priced() {
		return budget / quota.RunsPerBudget
	}
	if in.Terms.Priced() { // a budget below the fee is for the budget to refuse
		budget = max(budget, int64(in.Terms.Fee))
	}
	return min(granted, budget)
}

// terms returns the terms that the run's origin is told. If the grant allows less than the offer's
// cap, that is their cap: the origin could not compute the same charge otherwise.
func (ad *admission) terms(offered *negotiation.Terms) *negotiation.Terms {
	if ad == nil || ad.Sale == nil || ad.Sale.Source != ByGrant {
		return offered
	}
	limited := *offered
	limited.Cap = negotiation.Amount(ad.Sale.LimitNUSD)
	return &limited
}

// open stores the account of the admitted run, and reserves its limit in the grant's budget.
func (ad *admission) open(tx storage.Tx, st *State) error {
	if ad == nil {
		return nil
	}
	if ad.spend != nil {
		ad.Grant.Made = ad.spend.Reserve(tx, ad.Grant.CostNUSD)
	}
	if ad.counter.Limit == NoLimit() {
		return st.SaveAccount(tx, &ad.Account)
	}
	return st.AddCounter(tx, &ad.Account, &ad.counter)
}

// settleGrant settles the sale and the reservation of a peer's run that has ended. own is its counter, or nil.
// What runs below it still have reserved counts as spent until they settle.
func (st *State) settleGrant(tx storage.Tx, a *Account, own *Counter) error {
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
		charge, own.Grant = own.Spent[Cost]+own.Reserved[Cost], a.Grant
	default:
		charge = a.Grant.CostNUSD
	}
	return a.Grant.settle(tx, st.TenantID, a.Grant.CostNUSD, charge)
}

// unsettledUsage is the member of a final event that says how much more than its usage a peer's run
// counts against its slice: calls and peers that were lost, and what runs below it still have reserved.
const unsettledUsage = "unsettled_usage"

// withUnsettledUsage returns the final event of a peer's run with that member, if there is any.
func (st *State) withUnsettledUsage(r storage.Reader, d *event.Draft) (*event.Draft, error) {
	c, err := FindRecord[Counter](r, st.counter())
	if err != nil || c == nil {
		return d, err
	}
	a, err := st.ReadAccount(r)
	if err != nil {
		return nil, err
	}
	var more Amount
	for u, reported := range AmountOf(st.TotalSpend()) {
		if c.Limit[u] != Unlimited && (Unit(u) == Tokens || a.Sale == nil) {
			more[u] = max(c.Spent[u]+c.Reserved[u]-reported, 0)
		}
	}
	if more == (Amount{}) {
		return d, nil
	}
	usage, err := payload.Encode(&payload.Usage{
		OutputTokens: more[Tokens], TotalTokens: more[Tokens], CostUSD: payload.USD(quota.USD(more[Cost])),
	})
	final := *d
	final.Payload = slices.Concat(d.Payload[:len(d.Payload)-1], []byte(`,"`+unsettledUsage+`":`), usage, []byte("}"))
	return &final, err
}
