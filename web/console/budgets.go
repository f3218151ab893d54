package console

import (
	"net/url"

	"github.com/nexixai/agentos/api/client"
)

// budgetsView is the view of budgets.html.
type budgetsView struct {
	Budgets     []client.BudgetRule
	Counters    []counterRow
	First, Next string // the addresses of other pages of counters
}

type counterRow struct {
	client.BudgetCounter
	Bar budgetBar
}

// showBudgets shows the budgets of principals, users and agents, and a page of their counters.
func (q *request) showBudgets() error {
	const path, allBudgets = Root + "usage/budgets", 100
	budgets, err := q.api.Budgets().Page(q.r.Context(), "", allBudgets)
	if err != nil {
		return err
	}
	counters, err := q.api.BudgetCounters("", "").Page(q.r.Context(), q.query("cursor"), client.DefaultLimit)
	if err != nil {
		return err
	}
	v := budgetsView{Budgets: budgets.Items}
	for _, c := range counters.Items {
		v.Counters = append(v.Counters, counterRow{c, budgetBar{Percent: 100 - percent(c.Remaining, c.Limit)}})
	}
	if q.query("cursor") != "" {
		v.First = path
	}
	if counters.Next != "" {
		v.Next = path + "?cursor=" + url.QueryEscape(counters.Next)
	}
	return q.show("budgets.html", "Budgets", v)
}
