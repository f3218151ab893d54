package client

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// BudgetRule is a budget for a principal, a user, an agent or a buyer. Budget is the state of the tenant's own.
type BudgetRule struct {
	BudgetID   string    `json:"budget_id,omitempty"`
	TenantID   string    `json:"tenant_id,omitempty"`
	Per        string    `json:"per"`          // principal, user, agent or buyer
	ID         string    `json:"id,omitempty"` // without it, each of them has this amount
	MaxCostUSD float64   `json:"max_cost_usd"`
	Window     string    `json:"window,omitempty"` // minute, hour, day or month
	CreatedAt  time.Time `json:"created_at,omitzero"`
	UpdatedAt  time.Time `json:"updated_at,omitzero"`

	// LowerCap lowers the cap of a bought run to the rest of the budget, instead of refusing the run.
	// False leaves that to the node, whose default is true, unless Explicit names the field.
	LowerCap bool `json:"lower_cap,omitempty"`
	// Explicit names the fields whose zero value is sent. Reading a budget sets it.
	Explicit BudgetFields `json:"-"`
	// MaxConcurrentRuns limits the runs of a principal or a buyer. To limit only those, leave MaxCostUSD
	// and Window empty; the node then reports NoWindow.
	MaxConcurrentRuns *int64 `json:"max_concurrent_runs,omitempty"`
}

// NoWindow is the Window of a BudgetRule that sets no limit on cost.
const NoWindow = "none"

// BudgetCounter is the state of one budget for one principal, user, agent or buyer, in USD.
type BudgetCounter struct {
	BudgetID  string    `json:"budget_id"`
	Per       string    `json:"per"`
	ID        string    `json:"id"`
	Window    string    `json:"window"`
	Limit     float64   `json:"limit"`
	Spent     float64   `json:"spent"`
	Reserved  float64   `json:"reserved"`
	Remaining float64   `json:"remaining"`
	ResetsAt  time.Time `json:"resets_at"`
}

// Budgets lists the budgets for principals, users, agents and buyers.
func (c *Client) Budgets() *List[BudgetRule] {
	return &List[BudgetRule]{c: c, path: "/v1/budgets", query: url.Values{}, plural: "budgets"}
}

// GetBudget returns one budget.
func (c *Client) GetBudget(ctx context.Context, budgetID string) (*BudgetRule, error) {
	return get[BudgetRule](ctx, c, "budget", "/v1/budgets/{budget_id}", budgetID)
}

// PutBudget creates or replaces a budget.
func (c *Client) PutBudget(ctx context.Context, budgetID string, b BudgetRule) (*BudgetRule, error) {
	return change[BudgetRule](ctx, c, http.MethodPut, "budget", "/v1/budgets/{budget_id}", map[string]any{"budget": b}, budgetID)
}

// DeleteBudget deletes a budget.
func (c *Client) DeleteBudget(ctx context.Context, budgetID string) error {
	return c.remove(ctx, "/v1/budgets/{budget_id}", budgetID)
}

// BudgetCounters lists the counters of budgets. The filters may be empty; id requires per.
func (c *Client) BudgetCounters(per, id string) *List[BudgetCounter] {
	q := url.Values{}
	set(q, "per", per)
	set(q, "id", id)
	return &List[BudgetCounter]{c: c, path: "/v1/usage/budgets", query: q, plural: "counters"}
}
