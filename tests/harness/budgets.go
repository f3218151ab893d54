package harness

import (
	"encoding/json"
	"fmt"
	"math"
	"net/url"
	"testing"
)

// PutBudget creates a monthly budget.
func (c *Client) PutBudget(tb testing.TB, budgetID, per, id string, usd float64) Answer {
	tb.Helper()
	return c.Want(tb, 201, "PUT", "/v1/budgets/"+budgetID,
		JSON(`{"budget":{"per":%q,"id":%q,"max_cost_usd":%v,"window":"month"}}`, per, id, usd))
}

// BudgetCounter returns the counter of a principal, user or agent, in nano-dollars.
func (c *Client) BudgetCounter(tb testing.TB, per, id string) (spent, reserved int64) {
	tb.Helper()
	a := c.Want(tb, 200, "GET", "/v1/usage/budgets?consistency=linearizable&per="+per+"&id="+url.QueryEscape(id), nil)
	return a.nanoDollars("counters.0.spent"), a.nanoDollars("counters.0.reserved")
}

// CheckCountersEqualUsage compares the counter of each principal or agent with its usage of this month.
func (c *Client) CheckCountersEqualUsage(tb testing.TB, per string) {
	tb.Helper()
	a := c.Want(tb, 200, "GET", "/v1/usage?consistency=linearizable&group_by="+per, nil)
	rows, _ := a.At("usage.rows").([]any)
	if len(rows) == 0 {
		tb.Error("got no usage, want some")
	}
	for i := range rows {
		row := fmt.Sprintf("usage.rows.%d.", i)
		id, want := a.Str(row+"group."+per), a.nanoDollars(row+"cost_usd")
		if got, _ := c.BudgetCounter(tb, per, id); id != "" && got != want {
			tb.Errorf("counter of %s %s: got %d, want its usage of %d", per, id, got, want)
		}
	}
}

func (a Answer) nanoDollars(path string) int64 {
	n, _ := a.At(path).(json.Number)
	usd, _ := n.Float64()
	return int64(math.Round(usd * 1e9))
}
