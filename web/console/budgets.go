package console

import (
	"encoding/json"
	"net/url"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/resourcekind"
	"github.com/nexixai/agentos/web/console/internal/objectform"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// budgets are those of users, principals, agents and buyers. Their list is showBudgets.
var budgets = &objects{
	Title: "Budgets", One: "budget", Page: "budgets", writes: "tenants:admin",
	kind: resourcekind.Kind{
		Noun: "budget", Path: "/v1/budgets", IDField: "budget_id", ReadOnly: []string{"tenant_id", "created_at", "updated_at"},
	},
	empty: func() any { return new(client.BudgetRule) },
	Blank: `{"per": "user", "window": "month", "lower_cap": true}`, fields: objectform.Budget,
	line: func(raw json.RawMessage, _ client.NonRedactingRulesets) (objectLine, bool) {
		return objectLine{ID: decoded[client.BudgetRule](raw).BudgetID}, true
	},
}

// budgetsView is the view of budgets.html.
type budgetsView struct {
	Budgets     []client.BudgetRule
	Counters    []counterRow
	First, Next string // the addresses of other pages of counters
}

type counterRow struct {
	client.BudgetCounter
	Bar ui.Meter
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
		v.Counters = append(v.Counters, counterRow{c, ui.Meter{Percent: 100 - ui.Percent(c.Remaining, c.Limit)}})
	}
	if q.query("cursor") != "" {
		v.First = path
	}
	if counters.Next != "" {
		v.Next = path + "?cursor=" + url.QueryEscape(counters.Next)
	}
	return q.show("budgets.html", "Budgets", v)
}
