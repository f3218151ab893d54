package model

import (
	"math"

	"github.com/nexixai/agentos/internal/money"
)

// Billing is what a response says about its own cost. The operator's own prices win over it.
type Billing struct {
	// Model is the model that has answered, as the backend names it, or "".
	Model string
	// CostNUSD is the reported cost of the whole call in nano-dollars, or nil.
	CostNUSD *int64
}

// billingMeter is a Meter that can price a call by its response.
type billingMeter interface {
	BilledCost(backend, model string, u Usage, b Billing) (nusd int64, known bool)
}

// priced returns the usage of an attempt at m with its total and its cost.
func (g *Gateway) priced(m Info, u Usage, b Billing) Usage {
	u.TotalTokens = satAdd(u.InputTokens, u.OutputTokens)

	var known bool
	if meter, ok := g.o.Meter.(billingMeter); ok {
		u.CostNUSD, known = meter.BilledCost(m.Backend, m.Model, u, b)
	} else {
		u.CostNUSD, known = g.o.Meter.Cost(m.Backend, m.Model, u)
	}

	u.Estimated = u.Estimated || !known
	return u
}

// maxCost returns the most that the run's limits and the request allow the call to cost.
func (c *chatCall) maxCost() int64 {
	allowed := c.req.Requirements.maxCost()
	if c.caller.Limits == nil {
		return allowed
	}

	for _, a := range c.caller.Limits.Allowances {
		limitsCost := a.Measure(Usage{CostNUSD: 1}) > a.Measure(Usage{}) // and not tokens, or the price of an offer
		if !limitsCost {
			continue
		}

		most := c.reservation.MaxCostNUSD
		if a.Share >= a.Left { // no other run can reserve the rest meanwhile
			most = max(most, a.Free)
		}
		allowed = min(allowed, most)
	}
	return allowed
}

// maxCost returns MaxCostUSD in nano-dollars, or math.MaxInt64 if it isn't set.
func (r *Requirements) maxCost() int64 {
	if r.MaxCostUSD > 0 {
		return money.Floor(r.MaxCostUSD)
	}
	return math.MaxInt64
}

// billing returns the Billing of a response, which may be nil.
func (r *EmbedResponse) billing() Billing {
	if r == nil {
		return Billing{}
	}
	return r.Billing
}
