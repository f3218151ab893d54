package quota

import (
	"math"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Limit is one limit of a tenant and how much of it is in use.
type Limit struct {
	Name  string   `json:"name"`
	Limit *float64 `json:"limit"` // null: unlimited
	Used  float64  `json:"used"`
	OK    bool     `json:"ok"` // one more fits
}

// Status returns the current state of every limit that applies to a run of t. It consumes nothing.
func Status(r storage.Reader, t *tenancy.Tenant, now time.Time) ([]Limit, error) {
	slots, err := readRuns(r, t.ID)
	if err != nil {
		return nil, err
	}
	q := &t.Quotas
	all := []Limit{counted(MaxConcurrentRuns, q.Runs.MaxConcurrentRuns, slots.slots)}
	all = append(all, createLimit(slots, &q.Runs, now))
	for _, m := range [...]struct {
		name, part string
		most       *int64
	}{
		{toolCallsPerMinute, "tools", q.Tools.ToolCallsPerMinute},
		{maxRequestsPerMinute, "models", q.Models.MaxRequestsPerMinute},
	} {
		state, err := readMinute(r, tenancy.TenantKey(t.ID, "quota", m.part))
		if err != nil {
			return nil, err
		}
		if m.most == nil {
			state = minute{} // nothing is counted while there is no limit
		} else {
			state.advance(*m.most, now)
		}
		all = append(all, counted(m.name, m.most, state.sum()))
	}
	tokens, cost := Limit{Name: MaxTokens, OK: true}, Limit{Name: MaxCost, OK: true}
	budgets, err := Budgets(r, t, now)
	if err != nil {
		return nil, err
	}
	for _, b := range budgets {
		l := &tokens
		if b.Unit == "usd" {
			l = &cost
		}
		l.Limit, l.Used = &b.Limit, b.Spent+b.Reserved
		l.OK = l.Used < b.Limit
	}
	return append(all, tokens, cost), nil
}

func counted(name string, most *int64, used int64) Limit {
	l := Limit{Name: name, Used: float64(used), OK: true}
	if most != nil {
		f := float64(*most)
		l.Limit, l.OK = &f, used < *most
	}
	return l
}

func createLimit(s runs, q *tenancy.RunQuotas, now time.Time) Limit {
	l := Limit{Name: "run_create_burst", OK: true}
	switch {
	case zero(q.RunCreateBurst) || q.RunCreateQPS != nil && *q.RunCreateQPS <= 0:
		none := 0.0
		l.Limit, l.OK = &none, false
	case q.RunCreateQPS != nil:
		burst := burstOf(q)
		s.refill(*q.RunCreateQPS, burst, now)
		l.Limit, l.Used = &burst, max(math.Ceil(burst-s.level-1e-9), 0) // never -0
		l.OK = l.Used < burst
	}
	return l
}

// Budget is one budget of a tenant in the current window. Spent doesn't include Reserved.
type Budget struct {
	Level    string    `json:"level"`  // tenant or grant
	Unit     string    `json:"unit"`   // tokens or usd
	Window   string    `json:"window"` // minute, hour, day or month
	Limit    float64   `json:"limit"`
	Spent    float64   `json:"spent"`
	Reserved float64   `json:"reserved"`
	ResetsAt time.Time `json:"resets_at"`
	// SellerTenantID is the tenant of this cluster that has set a grant's budget.
	SellerTenantID string `json:"seller_tenant_id,omitempty"`
}

// Budgets returns the tenant's current budgets; the list is empty if there are none.
func Budgets(r storage.Reader, t *tenancy.Tenant, now time.Time) ([]Budget, error) {
	b := t.Quotas.Models.TokenBudget
	if b == nil {
		return []Budget{}, nil
	}
	w := windowAt(b.Window, now)
	s, ok, err := findSpend(r, t.ID, w)
	if err != nil {
		return nil, err
	}
	again, err := resumed(r, t.ID, w)
	switch {
	case err != nil:
	case !ok:
		_, err = s.open(r, t.ID, w)
	case again:
		_, err = s.recount(r, t.ID, w)
	}
	if err != nil {
		return nil, err
	}
	all := []Budget{}
	if b.MaxTokens != nil {
		all = append(all, Budget{
			Level: "tenant", Unit: "tokens", Window: w.name, ResetsAt: w.end,
			Limit: float64(*b.MaxTokens), Spent: float64(s.tokens), Reserved: float64(s.heldTokens),
		})
	}
	if b.MaxCostUSD != nil {
		all = append(all, Budget{
			Level: "tenant", Unit: "usd", Window: w.name, ResetsAt: w.end,
			Limit: *b.MaxCostUSD, Spent: USD(s.cost), Reserved: USD(s.heldCost),
		})
	}
	return all, nil
}
