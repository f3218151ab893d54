package browser_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// The fields of each kind create a valid definition, and an edit keeps what they don't show.
//
// Requirements: O7.
func TestConsole_Fields(t *testing.T) {
	c := openConsole(t)
	c.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_old", harness.JSON(`{"ruleset":{"limits":{"max_input_tokens":900},
		"deny":[{"name":"a","pattern":"alpha"},{"name":"b","pattern":"beta","direction":"in"}]}}`))
	for _, form := range []struct{ page, fields, path, want string }{
		{"tools/new", "id tool.h config.url http://127.0.0.1:1/ config.signing_secret a-long-signing-secret", "tools/tool.h", `"********"`},
		{"tools/tool.h", "config.timeout_ms 2.5", "tools/tool.h", `"signing_secret":"********" "timeout_ms":2500`},
		{"tools/new?kind=agent", "id tool.a config.agent_id " + c.Agent, "tools/tool.a", `"files":true`},
		{"tools/new?kind=search", "id tool.s config.limit 3", "tools/tool.s", `"limit":3`},
		{"tools/new?kind=worker", `id tool.w config.queue q input_schema {"type":"object"}`, "tools/tool.w", `"queue":"q"`},
		{"schedules/new", "id sch_a cron @yearly timezone Asia/Tokyo", "schedules/sch_a", `Asia/Tokyo`},
		{"webhooks/new", "id whk_a url http://127.0.0.1:1/ agent_ids agt_a,agt_b", "webhooks/whk_a", `["agt_a","agt_b"]`},
		{"routes/new", "id rte_a match.agent_id agt_x targets.0.organization globex", "federation/routes/rte_a", `pol_default internal`},
		{"budgets/new", "budget_id ann id usr_ann max_cost_usd 5", "budgets/ann", `"id":"usr_ann" "max_cost_usd":5`},
		{"policies/pol_old", "deny.0.pattern  deny.2.pattern gamma deny.2.name c", "policy/rulesets/pol_old", `[{"name":"b" "in" gamma 900`},
	} {
		c.open(form.page)
		c.enter(strings.Split(form.fields, " ")...)
		c.follow("Save")
		c.has("main", "Saved.")
		got := string(c.Want(t, 200, "GET", "/v1/"+form.path, nil).Body)
		for want := range strings.FieldsSeq(form.want) {
			if !strings.Contains(got, want) {
				t.Errorf("%s: got %s, want %s", form.page, got, want)
			}
		}
	}
	c.open("schedules/sch_a")
	c.enter("cron", "@monthly")
	c.follow("Edit as JSON")
	c.follow("Edit in the form")
	if got := c.value("[name=cron]"); got != "@monthly" || !c.warnsOnLeaving() {
		t.Errorf("after switching editors: got %q, want @monthly as an unsaved edit", got)
	}
	c.follow("Save")
	c.switchTo(suite.Shared(t).Admin(t).Key)
	c.open("tenants/" + c.ID + "/quotas")
	c.enter("models.token_budget.max_cost_usd", "7")
	c.follow("Save")
	c.has("main", "Saved.", "$7.00 a month")
	c.check(c.base)
}
