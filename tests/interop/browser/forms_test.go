package browser_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/a2aserver"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/harness"
)

// The fields of each kind create a valid definition, and an edit keeps what they don't show.
//
// Requirements: O7.
func TestConsole_Fields(t *testing.T) {
	c := openConsole(t)
	c.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_old", harness.JSON(`{"ruleset":{"limits":{"max_input_tokens":900},
		"deny":[{"name":"a","pattern":"alpha"},{"name":"b","pattern":"beta","direction":"in"}]}}`))
	server := mcpserver.Start(t, mcpserver.Sessions)
	c.Want(t, 201, "PUT", "/v1/tools/tool.oauth", harness.JSON(`{"tool":{"kind":"mcp","config":{"url":%q,
		"oauth":{"grant":"client_credentials","client_id":%q,"client_secret":%q}}}}`,
		mcpserver.Protect(t, server).URL, mcpserver.ClientID, mcpserver.ClientSecret))
	for _, form := range []struct{ page, fields, path, want string }{
		{"tools/new", "id tool.h config.url http://127.0.0.1:1/ config.signing_secret a-long-signing-secret", "tools/tool.h", `"********"`},
		{"tools/tool.h", "config.timeout_ms 2.5", "tools/tool.h", `"signing_secret":"********" "timeout_ms":2500`},
		{"tools/new?kind=agent", "id tool.a config.agent_id " + c.Agent, "tools/tool.a", `"files":true`},
		{"tools/new?kind=search", "id tool.s config.limit 3", "tools/tool.s", `"limit":3`},
		{"tools/new?kind=worker", `id tool.w config.queue q input_schema {"type":"object"}`, "tools/tool.w", `"queue":"q"`},
		{"tools/new?kind=mcp", "id tool.m config.url " + server.URL, "tools/tool.m", `"kind":"mcp"`},
		{"tools/tool.oauth", "description Edited", "tools/tool.oauth", `Edited "client_secret":"********"`},
		{"tools/new?kind=a2a", "id tool.o config.url " + a2aserver.Start(t).URL, "tools/tool.o", `"card":`},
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
	c.has("main", "Saved.", "$7.00 per month")
	c.check(c.base)
}

// Saving an offer keeps its announced price and what its grant withholds, and a new customer never
// becomes an existing one.
func TestConsole_OfferEdits(t *testing.T) {
	root := suite.Shared(t).Admin(t)
	seller, other := harness.NewTenant(t, root, nil), harness.NewTenant(t, root, nil)
	customerID := seller.ID + "_buyer"
	put := func(status int, members string) harness.Answer {
		return root.Want(t, status, "POST", "/v1/federation/offers", harness.JSON(
			`{"offer":{"tenant_id":%q,"agent_id":%q,"customer_id":%q,%s}}`, seller.ID, seller.Agent, customerID, members))
	}
	made := put(201, `"share_memory":true,"journal":"full","terms":{"per_run_usd":1}`)
	exports := "/v1/federation/peerings/" + made.Str("offer.peering_id") + "/exports"
	root.Want(t, 200, "PUT", exports, harness.JSON(
		`{"exports":[{"tenant_id":%q,"local_tenant_id":%q,"agents":[%q],"scopes":["runs:create","runs:read"],"journal":"withheld"}]}`,
		customerID, seller.ID, seller.Agent))
	if got := put(200, `"terms":{"per_run_usd":2},"from":"2090-01-01T00:00:00Z"`).Str("offer.journal"); got != "withheld" {
		t.Errorf("after a change of the price: got the journal %s, want withheld", got)
	}
	c, edit := signedIn(t, &harness.Tenant{Client: root}), "offers/"+made.Str("offer.offer_id")+"/edit"
	c.open(edit)
	c.enter("from", "2091-06-15")
	c.follow("Save")
	c.has("#sold", "$1.00 per run", "2091: $2.00 per run", "results only")

	put(200, `"journal":"full"`)
	root.Want(t, 200, "PUT", exports, harness.JSON(
		`{"exports":[{"tenant_id":%q,"local_tenant_id":%q,"agents":[],"scopes":["runs:create"],"journal":"withheld"}]}`,
		customerID, seller.ID))
	c.open(edit)
	c.click("[name=regrant]")
	c.click("[name=share_memory]")
	c.follow("Save")
	c.has("#sold", "granted", "results only")

	c.open(edit)
	root.Want(t, 200, "PUT", exports, harness.JSON(`{"exports":[]}`))
	c.follow("Save")
	c.click("[name=regrant][aria-invalid=true]")
	c.click("[name=share_memory]")
	c.follow("Save")
	c.has("#sold", "granted", "$2.00 per run")

	c.open("offers/new-customer?tenant=" + other.ID + "&agent=" + other.Agent)
	c.enter("customer_name", "Buyer", "customer_id", customerID, "terms.per_run_usd", "0")
	c.click("[name=share_memory]")
	c.follow("Add")
	c.has("main", "ID must be new")
	c.enter("customer_id", other.ID+"_buyer")
	c.follow("Add")
	c.has("h1", "was added")

	c.open(edit)
	put(200, `"terms":{"per_run_usd":2},"from":"2092-01-01T00:00:00Z"`)
	c.enter("terms.per_run_usd", "3")
	c.follow("Save")
	c.has("main", "announced terms have changed")
}
