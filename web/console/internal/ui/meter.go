package ui

import "github.com/nexixai/agentos/api/client"

// Meter is a budget with how much of it is used. It is the view of the template "meter".
type Meter struct {
	client.Budget
	Percent float64 // at most 100
}

// MeterOf counts what is reserved as used.
func MeterOf(b client.Budget) Meter { return Meter{b, Percent(b.Spent+b.Reserved, b.Limit)} }

// GrantMeter returns that of the grant to a partner's tenant, or nil if it has no budget.
func GrantMeter(p *client.Peering, tenantID string) *Meter {
	for _, b := range p.Budgets {
		if b.TenantID == tenantID {
			return new(MeterOf(b.Budget))
		}
	}
	return nil
}

// State returns the class that colours the meter.
func (m Meter) State() string {
	switch {
	case m.Percent >= 100:
		return "is-bad"
	case m.Percent >= 80:
		return "is-high"
	}
	return ""
}
