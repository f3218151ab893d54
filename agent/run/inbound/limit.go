package inbound

import (
	"github.com/nexixai/agentos/agent/bill"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/allowance"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/quota"
)

// admission is what binds a peer's run that is about to be accepted.
type admission struct {
	state.Account
	counter allowance.Counter
	spend   *quota.GrantSpend // nil if the grant has no budget
}

// admitLimits determines the limits of a peer's run: the smallest of its slice, the grant's and the
// agent's. It sets them in options, and refuses the run if the grant's budget has no room for it. The
// result is nil for a run without limits. It writes nothing.
func (c *Commands) admitLimits(tx storage.Tx, in *Inbound, options *run.RunOptions) (*admission, error) {
	asked, host := allowance.LimitOf(&in.Create.Options), allowance.LimitOf(options)
	if asked != allowance.NoLimit() { // it has hidden the agent's defaults
		var err error
		if host, err = c.runs.AgentLimit(tx, in.Create); err != nil {
			return nil, err
		}
	}
	ad := &admission{counter: allowance.Counter{Limit: asked, Inbound: true}}
	if in.Budget != nil {
		var err error
		if ad.spend, err = quota.ReadGrantSpend(tx, in.Create.TenantID, in.Origin.PeeringID, in.Origin.TenantID, tx.Now()); err != nil {
			return nil, err
		}
	}
	lowersCap := in.Budget != nil && in.Budget.LowersCap()
	if granted := in.grantedCost(ad.spend, lowersCap); granted < asked[allowance.Cost] {
		ad.counter.Limit[allowance.Cost], ad.counter.Source[allowance.Cost] = granted, allowance.ByGrant
	}
	if in.Terms.Priced() {
		ad.Sale = &state.Sale{Terms: *in.Terms, LimitNUSD: int64(in.Terms.Cap), Source: allowance.ByOffer, Buyer: in.Origin.TrustDomain}
		if limit := ad.counter.Limit[allowance.Cost]; limit < ad.Sale.LimitNUSD {
			ad.Sale.LimitNUSD, ad.Sale.Source = limit, ad.counter.Source[allowance.Cost]
		}
		if fee := int64(in.Terms.Fee); ad.Sale.LimitNUSD < fee {
			return nil, ad.Sale.Counter(0).Exceeded(allowance.Cost, "the price of "+allowance.Cost.Format(fee)+" per run")
		}
		ad.counter.Limit[allowance.Cost] = allowance.Unlimited
	}
	ad.counter.Lower(host, allowance.ByHost)
	limit := ad.counter.Limit
	var err error
	if ad.Sale != nil {
		limit[allowance.Cost], ad.Sale.Settlement = ad.Sale.LimitNUSD, in.Settlement
		ad.Sale.BuyerFaults = in.BuyerFaults
		ad.Sale.DefaultDeadline = in.DefaultDeadline
		if ad.Sale.Causes, err = c.buyersLimits(tx, in, options, ad); err != nil {
			return nil, err
		}
	}
	if limit == allowance.NoLimit() {
		return nil, nil
	}
	options.MaxTokens, options.MaxCostUSD = limit.Options()
	if in.Budget == nil {
		return ad, nil
	}
	ad.Grant = &allowance.GrantHold{PeeringID: in.Origin.PeeringID, TenantID: in.Origin.TenantID, CostNUSD: limit[allowance.Cost]}
	return ad, in.checkBudget(ad.spend, limit[allowance.Cost])
}

// checkBudget returns the grant's refusal of a run with this limit, or nil.
func (in *Inbound) checkBudget(spend *quota.GrantSpend, limit int64) error {
	err := spend.Check(*in.Budget, limit)
	if !fault.Is(err, fault.QuotaExceeded) || !in.Terms.Priced() {
		return err
	}

	refusal := *fault.Of(err)
	if spend.Unspent(*in.Budget) >= negotiation.LeastCap(in.Terms) {
		refusal.Message += " A run must reserve its whole cap: set a lower run_options.max_cost_usd, or ask the seller " +
			"to set the budget with --lower-cap."
	}
	return &refusal
}

// grantedCost returns what the grant lets the run cost. spend is nil if it has no budget.
func (in *Inbound) grantedCost(spend *quota.GrantSpend, lowersCap bool) int64 {
	granted := int64(allowance.Unlimited)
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
	if in.Terms.Priced() && lowersCap {
		return negotiation.LowerCap(in.Terms, granted, spend.Unspent(*in.Budget))
	}
	if in.Terms.Priced() { // a budget below the fee is for the budget to refuse
		budget = max(budget, int64(in.Terms.Fee))
	}
	return min(granted, budget)
}

// terms returns the terms that the run's origin is told. If the grant allows less than the offer's
// cap, that is their cap: the origin could not compute the same charge otherwise.
func (ad *admission) terms(offered *negotiation.Terms) *negotiation.Terms {
	if ad == nil || ad.Sale == nil || ad.Sale.Source != allowance.ByGrant {
		return offered
	}
	limited := *offered
	limited.Cap = negotiation.Amount(ad.Sale.LimitNUSD)
	return &limited
}

// open stores the account of the admitted run, and reserves its limit in the grant's budget.
func (ad *admission) open(tx storage.Tx, st *state.State) error {
	if ad == nil {
		return nil
	}
	if ad.spend != nil {
		ad.Grant.Made = ad.spend.Reserve(tx, ad.Grant.CostNUSD)
	}
	if ad.spend != nil && ad.Sale == nil && id.IsLocalPeering(ad.Grant.PeeringID) {
		free, err := quota.ReadFreeRuns(tx, st.TenantID, ad.Grant.PeeringID, tx.Now())
		if err != nil {
			return err
		}
		free.Settle(tx, ad.Grant.Made, 0, 1)
	}
	if ad.counter.Limit == allowance.NoLimit() {
		return st.SaveAccount(tx, &ad.Account)
	}
	return st.AddCounter(tx, &ad.Account, &ad.counter)
}

// buyersLimits returns which limits of an admitted run are the buyer's. options are the run's.
func (c *Commands) buyersLimits(r storage.Reader, in *Inbound, options *run.RunOptions, ad *admission) (bill.Buyer, error) {
	asked, unasked := &in.Create, in.Create
	unasked.Given = 0
	own, err := c.runs.Admit(r, &unasked)
	binds := func(option run.GivenOptions, value, buyers, sellers int64) bool { // a supplier says if its own limit was lower
		return asked.Given&option != 0 && value >= buyers && (asked.Forwarding != nil || value < sellers)
	}
	// The origin's deadline binds too. If both sides have the same default, it is always a little earlier.
	deadline := options.TimeoutMS >= in.RemainingMS && options.TimeoutMS < own.TimeoutMS/10*9
	timeout := binds(run.GivenTimeout, options.TimeoutMS, min(asked.Options.TimeoutMS, in.RemainingMS), own.TimeoutMS)
	originsTime := deadline || timeout
	fixedSchema := in.Offer != nil && in.Offer.FixedSchema // the answer may have broken the seller's own
	return bill.Buyer{
		Steps:  binds(run.GivenSteps, int64(options.MaxSteps), int64(asked.Options.MaxSteps), int64(own.MaxSteps)),
		Time:   originsTime && !in.DefaultDeadline,
		Wait:   binds(run.GivenWait, options.MaxWaitMS, asked.Options.MaxWaitMS, own.MaxWaitMS),
		Tokens: ad.counter.Limit[allowance.Tokens] != allowance.Unlimited && ad.counter.Source[allowance.Tokens] == allowance.ByRequest,
		Cost:   ad.Sale.Source == allowance.ByRequest,
		Schema: !fixedSchema && hasOutputSchema(asked.Record),

		Approvals: in.MayApprove, Streamed: in.Offer != nil && in.Offer.Stream,
	}, err
}
