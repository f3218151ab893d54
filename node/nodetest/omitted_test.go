package nodetest_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// edit is one request, and the parts that its response must have and must lack.
type edit struct {
	body        string
	has, hasNot []string
}

// wantEdits sends the edits of one object in order.
func (s *shop) wantEdits(t *testing.T, operation string, edits ...edit) {
	t.Helper()
	method, path, _ := strings.Cut(operation, " ")
	for _, e := range edits {
		if err := s.send(t, method, path, "%s", e.body); err != nil {
			t.Fatalf("%s %s: %v", operation, e.body, err)
		}

		got := string(s.last.Body)
		for _, want := range e.has {
			if !strings.Contains(got, want) {
				t.Errorf("%s %s: got %s, want %s", operation, e.body, got, want)
			}
		}
		for _, unwanted := range e.hasNot {
			if strings.Contains(got, unwanted) {
				t.Errorf("%s %s: got %s, want no %s", operation, e.body, got, unwanted)
			}
		}
	}
}

func has(body string, parts ...string) edit    { return edit{body: body, has: parts} }
func hasNot(body string, parts ...string) edit { return edit{body: body, hasNot: parts} }

// A put that omits a protection keeps it, and null removes it.
//
// Requirements: Q1.
func TestOmitted_Protections(t *testing.T) {
	t.Parallel()
	s := newShop(t)

	const tenYears = `"run_retention_ms":315576000000`
	s.wantEdits(t, "PUT /v1/agents/agt_x", has(`{"agent":{`+tenYears+`}}`))
	s.wantEdits(t, "POST /v1/agents/agt_x:plan",
		has(`{"agent":{}}`, `"action":"unchanged"`),
		has(`{"agent":{"run_retention_ms":null}}`, `"member":"run_retention_ms"`))
	s.wantEdits(t, "PUT /v1/agents/agt_x",
		has(`{"agent":{"instructions":"Be brief."}}`, tenYears),
		hasNot(`{"agent":{"run_retention_ms":null}}`, tenYears))

	const route, target = `{"route":{"match":{"agent_id":"agt_far"},`, `"targets":[{"organization":"acme"`
	protected := []string{`"redact":"pol_reversible"`, `"no_client_tools":true`, `"max_data_classification":"public"`}
	s.wantEdits(t, "PUT /v1/federation/routes/rte_x",
		has(route+`"redact":"pol_reversible",`+target+`,"max_data_classification":"public"}]}}`, protected...),
		has(route+target+`}]}}`, protected...),
		has(route+`"redact":null,"no_client_tools":null,`+target+`,"max_data_classification":null}]}}`,
			`"redact":""`, `"no_client_tools":false`, `"max_data_classification":"restricted"`))

	const budget = `"token_budget":{"window":"day","max_tokens":null,"max_cost_usd":500}`
	s.wantEdits(t, "PUT /v1/admin/tenants/"+tenant+"/quotas",
		has(`{"quota_config":{"models":{`+budget+`}}}`, budget),
		has(`{"quota_config":{"runs":{"max_concurrent_runs":7}}}`, budget),
		has(`{"quota_config":{"models":{"token_budget":{"window":"day","max_tokens":9000000}}}}`, `"max_cost_usd":500`, `runs":7`))
	s.wantEdits(t, "PATCH /v1/admin/tenants/"+tenant,
		has(`{"tenant_update":{"quotas":{"models":{"token_budget":{"window":"day","max_cost_usd":400}}}}}`, `"max_tokens":9000000`))

	var moreTokens client.TenantUpdate
	moreTokens.Quotas.Models.TokenBudget = client.Some(&client.TokenBudget{Window: "day", MaxTokens: new(int64(8))})
	if got := result(s.UpdateTenant(t.Context(), tenant, moreTokens))(t).Quotas.Models.TokenBudget; got.MaxCostUSD == nil {
		t.Errorf("got the budget %+v from the Go client, want the limit on cost to stay", got)
	}

	s.wantEdits(t, "PUT /v1/admin/tenants/"+tenant+"/quotas",
		has(`{"quota_config":{"models":{"token_budget":null}}}`, `"token_budget":null`, `"max_concurrent_runs":7`))

	backups := `{"backup_target":{"directory":"` + t.TempDir() + `"`
	s.wantEdits(t, "PUT /v1/admin/backup-targets/nightly",
		has(backups+`,"keep_last":30,"keep_days":90}}`),
		has(backups+`,"at":"03:00"}}`, `"keep_last":30`, `"keep_days":90`),
		has(backups+`,"keep_last":null}}`, `"keep_last":0`, `"keep_days":90`),
		has(backups+`,"keep_days":0}}`, `"keep_last":0`, `"keep_days":0`))

	err := s.send(t, "PUT", "/v1/admin/audit/retention", `{"audit_retention":{}}`)
	if !fault.Is(err, fault.InvalidRequest) {
		t.Errorf("got %v for an audit log's retention without a period, want a refusal", err)
	}
}

// A put keeps a person's pause, which only :resume or paused=false ends.
func TestOmitted_Pause(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.put(t, "agt_x", `"name":"x"`)

	body := func(more string) string {
		return `{"schedule":{"run_request":{"agent_id":"agt_x","input":{"text":"x"}},` + more + `}}`
	}
	const path, paused, active = "/v1/schedules/sch_x", `"status":"paused"`, `"status":"active"`

	s.wantEdits(t, "PUT "+path, has(body(`"cron":"0 8 * * *"`), active))
	s.wantEdits(t, "POST "+path+":pause", has("{}", paused))
	s.wantEdits(t, "POST "+path+":plan", has(body(`"cron":"0 9 * * *"`), "The schedule stays paused."))
	s.wantEdits(t, "PUT "+path, has(body(`"cron":"0 9 * * *",`+active), paused))

	resume := client.Request{Method: "PUT", Path: path, Query: map[string][]string{"paused": {"false"}}}
	resume.Body = json.RawMessage(body(`"cron":"0 9 * * *"`))
	if got := string(result(s.Do(t.Context(), resume))(t).Body); !strings.Contains(got, active) {
		t.Errorf("got %s with paused=false, want an active schedule", got)
	}

	s.wantEdits(t, "PUT /v1/schedules/sch_copy", has(body(`"cron":"0 9 * * *",`+paused), paused))
}

// Terms without an amount keep the price, and terms that omit only a part of the price are refused.
func TestOmitted_Price(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.put(t, "agt_x", `"name":"x"`)

	offer := func(more string) string { return `{"offer":{"agent_id":"agt_x","customer_id":"tnt_c",` + more + `}}` }
	const price = `"per_run_usd":0.02,"per_million_input_usd":3,"per_million_output_usd":15,"cap_usd":2`
	const rise = `"per_run_usd":0.03,"per_million_input_usd":3,"per_million_output_usd":15,"cap_usd":2`
	const offers = "POST /v1/federation/offers"

	s.wantEdits(t, offers,
		has(offer(`"terms":{`+price+`}`), price),
		has(offer(`"terms":{`+rise+`},"from":"2999-01-01T00:00:00Z"`), price, rise),
		has(offer(`"terms":{"repeatable":true}`), price+`,"subcontracts":false,"repeatable":true`, rise))
	s.wantEdits(t, offers, has(string(s.last.Body[:strings.Index(string(s.last.Body), `,"customer":`)])+"}", price, rise))

	err := s.send(t, "POST", "/v1/federation/offers", "%s", offer(`"terms":{"per_million_output_usd":20}`))
	for _, part := range []string{"per_run_usd", "per_million_input_usd", "cap_usd"} {
		if !fault.Is(err, fault.InvalidRequest) || !strings.Contains(err.Error(), part) {
			t.Errorf("got %v, want a refusal that names %s", err, part)
		}
	}

	again := client.NewOffer{AgentID: "agt_x", CustomerID: "tnt_c", Terms: &client.Terms{Subcontracts: true}}
	if got := result(s.AddOffer(t.Context(), again))(t).Terms; got.PerRunUSD != 0.02 {
		t.Errorf("got the terms %+v from the Go client, want the price to stay", got)
	}

	s.wantEdits(t, offers, has(offer(`"terms":{"per_run_usd":0}`), `"per_million_output_usd":0,"cap_usd":0`))
}

// A grant that is put again keeps its limits.
func TestOmitted_GrantLimits(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	peeringID := result(s.InvitePeer(t.Context(), "", 0))(t).Peering.ID

	grant := func(more string) string {
		return `{"exports":[{"tenant_id":"tnt_far","local_tenant_id":"` + tenant + `","agents":["*"]` + more + `}]}`
	}
	const budget, class = `"budget":{"max_cost_usd":5,"window":"day"`, `"max_data_classification":"public"`

	s.wantEdits(t, "PUT /v1/federation/peerings/"+peeringID+"/exports",
		has(grant(`,"quotas":{`+budget+`}},`+class), budget, class),
		has(grant(""), budget, class),
		has(grant(`,"quotas":{"max_concurrent_runs":3}`), budget, `"max_concurrent_runs":3`),
		edit{body: grant(`,"quotas":{"budget":null}`), has: []string{class, `"max_concurrent_runs":3`}, hasNot: []string{budget}},
		hasNot(grant(`,"quotas":null,"max_data_classification":""`), `"quotas"`, class))
}

// Puts that omit the period never undo a concurrent put that names it, and none of them fails.
func TestOmitted_ConcurrentPuts(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	c := s.With(client.Call{TenantID: tenant})

	for round := range 10 {
		agentID := fmt.Sprint("agt_", round)
		var puts sync.WaitGroup
		for i := range 8 {
			var a client.Agent
			if i == 3 {
				a.RunRetentionMS = new(int64(86_400_000))
			}
			puts.Go(func() {
				if _, err := c.PutAgent(t.Context(), agentID, a); err != nil {
					t.Error(err)
				}
			})
		}
		puts.Wait()

		if got := result(c.GetAgent(t.Context(), agentID))(t); got.RunRetentionMS == nil {
			t.Errorf("%s has lost its period", agentID)
		}
	}
}

// A new agent with the id of a deleted agent gets the period of the stored runs, unless it names another.
func TestOmitted_PeriodOfDeletedAgent(t *testing.T) {
	t.Parallel()
	s := newShop(t)

	const period = `"run_retention_ms":3600000`
	for _, agentID := range []string{"agt_used", "agt_named", "agt_idle"} {
		s.put(t, agentID, period)
		if agentID != "agt_idle" {
			s.run(t, agentID, input("hi"))
		}
		result(0, s.DeleteAgent(t.Context(), agentID))(t)
	}

	s.wantEdits(t, "PUT /v1/agents/agt_used", has(`{"agent":{}}`, period))
	s.wantEdits(t, "PUT /v1/agents/agt_named", hasNot(`{"agent":{"run_retention_ms":null}}`, period), hasNot(`{"agent":{}}`, period))
	s.wantEdits(t, "PUT /v1/agents/agt_idle", hasNot(`{"agent":{}}`, period))
}
