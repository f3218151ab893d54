//go:build simulation

package lifecycle_test

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/tenancy"
)

// A tenant asks more short questions at once than its budgets can reserve. A budget may refuse a
// question only if it is nearly spent.
var _ = register(feature{
	name:     "reservations",
	counters: []string{"waits for a budget"},
	setup:    func(*draw) step { return newStep(addThriftyTenant, "a tenant has small budgets") },
	actions:  []action{{2, askTogether}},
	onStored: checkExhaustion,
})

const (
	thriftyTenantID = "tnt_thrifty"
	thriftyAgentID  = "agt_thrifty"
	// The built-in model reserves exactly what it is going to write, which costs less than shortCallUSD.
	shortQuestion = "/wait 2s\n/tokens 90"
	shortCallUSD  = 0.0001
)

type thriftyTenant struct{ admin *client.Client }

func addThriftyTenant(w *world) {
	o := w.orgs[0]
	admin := o.addTenant(thriftyTenantID)
	stateOf[thriftyTenant](w).admin = admin

	_, err := admin.PutAgent(w.ctx(), thriftyAgentID, client.Agent{ModelRef: "builtin/echo-1"})
	w.must(err)

	_, err = o.operator.Do(w.ctx(), client.Request{
		Method: "PUT", Path: "/v1/admin/tenants/" + thriftyTenantID + "/quotas",
		Body: json.RawMessage(`{"quota_config":{"models":{"token_budget":{"window":"minute","max_cost_usd":0.0003}}}}`),
	})
	w.must(err)
}

func askTogether(d *draw) step {
	const questions = 4
	b := client.BudgetRule{Per: oneOf(d, "principal", "user"), MaxCostUSD: oneOf(d, 0.00015, 0.00025, 1), Window: "minute"}

	return newStep(func(w *world) {
		admin := stateOf[thriftyTenant](w).admin
		_, err := admin.PutBudget(w.ctx(), "small", b)
		w.accepted(err)

		for range questions {
			_, err := admin.CreateRun(w.ctx(), thriftyAgentID, client.RunCreate{Input: client.Text{Text: shortQuestion}})
			w.accepted(err)
		}
		w.pass(3 * time.Second)
	}, "ask %d questions under the budget %s", questions, toJSON(b))
}

func checkExhaustion(w *world, c change) {
	if !strings.HasPrefix(c.key, tenancy.TenantKey(thriftyTenantID, "runs", "")) {
		return
	}
	if strings.HasSuffix(c.key, "/waiting") {
		w.tally["waits for a budget"]++
	}
	if !strings.Contains(c.key, "/events/") || !strings.Contains(string(c.value), `"quota_exceeded"`) {
		return
	}

	var stored struct {
		Event struct {
			Payload struct {
				Error struct{ Details struct{ Limit, Used float64 } }
			}
		}
	}
	w.must(json.Unmarshal(c.value, &stored))

	if budget := stored.Event.Payload.Error.Details; budget.Limit-budget.Used >= shortCallUSD {
		w.violate("no budget is reported as exhausted while only reservations are in the way", "%s has %s", c.org.name, c.value)
	}
}
