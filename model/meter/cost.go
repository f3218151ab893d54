package meter

import (
	"strings"

	"github.com/nexixai/agentos/internal/money"
	"github.com/nexixai/agentos/model"
)

// A reported cost above this fee and this price is taken for an error. The most expensive model in
// the public lists costs 600 USD per million tokens.
const (
	maxReportedFeeNUSD   = money.Dollar
	maxReportedPriceNUSD = 1000 * money.Dollar // per million tokens
)

// Cost implements model.Meter.
func (m *Meter) Cost(backend, name string, u model.Usage) (int64, bool) {
	p, known := m.price(backend, name)
	return p.cost(u), known
}

// BilledCost returns the cost of a call that has been made. The operator's prices come first, then the
// cost that the response reports, and then public prices. known is false if the result is only an estimate.
func (m *Meter) BilledCost(backend, name string, u model.Usage, b model.Billing) (nusd int64, known bool) {
	if p, listed := m.listedPrice(backend, name); listed {
		return p.cost(u), true
	}

	// The report of an answer that has ended early may be of only a part of the call.
	usable := b.CostNUSD != nil && !u.Estimated && plausible(*b.CostNUSD, u)
	if usable && *b.CostNUSD == 0 {
		usable = !m.isPaid(backend, name, b.Model, u)
	}

	p, known := m.price(backend, name)
	if known && !usable {
		return p.cost(u), true
	}

	var listed bool
	if b.Model != "" && len(b.Model) <= maxName {
		p, known = m.price(backend, b.Model)
		_, listed = m.listedPrice(backend, b.Model)
	}

	switch {
	case listed || b.CostNUSD == nil:
		return p.cost(u), known
	case !usable:
		return p.cost(u), false
	}
	return *b.CostNUSD, true
}

// isPaid reports whether this usage has a known price above zero, at the requested model or else at
// the one that has served it. OpenRouter's free variants cost nothing, whatever their models cost.
func (m *Meter) isPaid(backend, requested, served string, u model.Usage) bool {
	if strings.HasSuffix(requested, ":free") || strings.HasSuffix(served, ":free") {
		return false
	}

	p, known := m.price(backend, requested)
	if !known && len(served) <= maxName {
		p, known = m.price(backend, served)
	}
	return known && p.cost(u) > 0
}

// plausible reports whether a call with this usage can have cost nusd.
func plausible(nusd int64, u model.Usage) bool {
	return nusd >= 0 && nusd-maxReportedFeeNUSD <= perMillion(u.TotalTokens, maxReportedPriceNUSD)
}

// price returns the price of a model: that of the price list, the public one, or the default.
func (m *Meter) price(backend, name string) (p Price, known bool) {
	if p, ok := m.listedPrice(backend, name); ok {
		return p, true
	}
	if p, ok := m.known(m.kind(backend), name); ok {
		return p, true
	}
	return m.table.Load().Default, false
}

// listedPrice returns what the price list says of a model at this backend, or else at its kind.
func (m *Meter) listedPrice(backend, name string) (Price, bool) {
	t := m.table.Load()
	if p, ok := t.price(backend + "/" + name); ok {
		return p, true
	}
	return t.exact(m.kind(backend) + "/" + name)
}
