package federation_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// strictJob is the command line of the guide's CI job.
const strictJob = "apply --prune --yes-really --strict"

// keepStops checks that the job undoes no stop that a person has made.
func (s *salesFiles) keepStops(t *testing.T) {
	const (
		offers = "offers: [{agent_id: agt_x, terms: {per_run_usd: 0.02}}]"
		named  = "scopes: [runs:create, runs:read, runs:cancel, tools:invoke], " +
			"quotas: {budget: {max_cost_usd: 500, window: month}, max_concurrent_runs: 5, max_run_cost_usd: 1}, " + offers
	)
	stored := func() string { return fmt.Sprint(s.job.Do(t, "GET", s.path(), nil).At("grant")) }

	for _, stop := range []struct {
		command, warning string
		// survives says that a file with only the offers names no other value.
		survives bool
	}{
		{"grants put %s --scopes runs:read", "by its scopes", true},
		{"grants put %s --scopes=", "by its scopes", true},
		{"grants put %s --budget 0/month", "by its quotas.budget", true},
		{"grants put %s --budget 0.01/month", "by its quotas.budget", true},
		{"grants put %s --max-runs 0", "by its quotas.max_concurrent_runs", true},
		{"grants put %s --max-run-cost 0", "by its quotas.max_run_cost_usd", true},
		{"grants put %s --agents=", "run agt_x again", false},
		{"grants delete %s", "run agt_x again", false},
	} {
		s.define(t, named)
		s.run(t, 0, "apply")
		s.administer(t, stop.command, s.id())
		stopped := stored()

		mentions(t, s.run(t, 2, strictJob), stop.warning)
		if stop.survives {
			s.define(t, offers)
			s.run(t, 0, strictJob)
		}
		if got := stored(); got != stopped {
			t.Errorf("%s: got %s after the job, want %s", stop.command, got, stopped)
		}
	}

	s.run(t, 0, "apply")
	s.administer(t, "grants put %s --scopes runs:read", s.id())
	s.define(t, offers)
	mentions(t, s.run(t, 0, strictJob), "The buyer is paused")
}

// keepMemoryOverPause resumes a buyer with the command that the notice prints.
func (s *salesFiles) keepMemoryOverPause(t *testing.T) {
	const agent = "agent: {agent_id: agt_notes, tool_ids: [tool.kv.get, tool.kv.put], memory_owner: %s}"
	const basic = "runs:create,runs:read,runs:cancel,tools:invoke"

	for _, row := range []struct{ owner, consent, scopes string }{
		{"partner", "", basic},
		{"agent", ", shared_namespaces: [kv.agent.agt_notes]", basic + ",memory:read,memory:write"},
	} {
		s.writeFile(t, "agent.yaml", fmt.Sprintf(agent, row.owner))
		s.define(t, "offers: [{agent_id: agt_notes, terms: {}"+row.consent+"}]")
		s.run(t, 0, "apply")

		s.administer(t, "grants put %s --scopes runs:read", s.id())
		mentions(t, s.run(t, 0, strictJob), "--scopes "+row.scopes+"'")
		s.administer(t, "grants put %s --scopes %s", s.id(), row.scopes)

		s.run(t, 0, "diff --exit-code")
	}
}

// withdrawOnlyOffer checks what outlasts the last offer of a grant.
func (s *salesFiles) withdrawOnlyOffer(t *testing.T) {
	const offers = "offers: [{agent_id: agt_x, terms: {per_run_usd: 0.02}}]"
	withdraw := func() {
		offerID := s.seller.Want(t, 200, "GET", "/v1/federation/offers", nil).Str("offers.0.offer_id")
		succeed(t, s.seller.Root, "DELETE", "/v1/federation/offers/"+offerID, nil)
	}
	wantScopes := func(want string) {
		t.Helper()
		if got := fmt.Sprint(s.job.Want(t, 200, "GET", s.path(), nil).At("grant.scopes")); got != want {
			t.Errorf("got the scopes %s, want %s", got, want)
		}
	}

	s.define(t, offers)
	s.run(t, 0, strictJob)
	withdraw()
	mentions(t, s.run(t, 2, strictJob), "the stored grant has no agents")

	s.run(t, 0, "apply")
	s.administer(t, "grants put %s --scopes runs:read", s.id())
	withdraw()
	s.administer(t, "offers put agt_x --to %s --per-run 0.02", s.id())
	wantScopes("[runs:read]")

	// An agent without an offer keeps the memory scopes.
	s.writeFile(t, "agent.yaml", "agent: {agent_id: agt_notes, tool_ids: [tool.kv.get, tool.kv.put], memory_owner: agent}")
	s.define(t, "scopes: [runs:create, runs:read, runs:cancel, tools:invoke, memory:read, memory:write], agents: [agt_y], "+
		"offers: [{agent_id: agt_notes, terms: {}, shared_namespaces: [kv.agent.agt_notes]}]")
	s.run(t, 0, "apply --prune --yes-really")
	withdraw()
	wantScopes("[memory:read memory:write runs:cancel runs:create runs:read tools:invoke]")
}

// keepInactiveAgent is keepStops for an agent.
func (s *salesFiles) keepInactiveAgent(t *testing.T) {
	s.seller.Want(t, 200, "PUT", "/v1/agents/agt_x", harness.JSON(`{"agent":{"status":"inactive"}}`))

	for _, row := range []struct {
		fields, command string
		code            int
		want            string
	}{
		{"instructions: New", strictJob, 0, "inactive"},
		{"status: active", strictJob, 2, "inactive"},
		{"status: deprecated", strictJob, 2, "inactive"},
		{"status: active", "apply", 0, "active"},
	} {
		s.writeFile(t, "agent.yaml", "agent: {agent_id: agt_x, "+row.fields+"}")
		s.run(t, row.code, row.command)
		if got := s.seller.Want(t, 200, "GET", "/v1/agents/agt_x", nil).Str("agent.status"); got != row.want {
			t.Errorf("%s with %s: got the status %s, want %s", row.command, row.fields, got, row.want)
		}
	}
}

// refuseBlanks tries what a template or a script writes for an unset variable.
func (s *salesFiles) refuseBlanks(t *testing.T) {
	grant := "grant: {grant_id: " + s.id() + ", "
	for _, row := range [][2]string{
		{grant + "offers: [{agent_id: agt_x, terms: {per_run_usd: }}]}", "per_run_usd must not be blank"},
		{grant + "offers: [{agent_id: agt_x, terms: {per_run_usd: 1, per_million_output_usd: ~}}]}", "per_million_output_usd must be an amount"},
		{
			grant + "offers: [{agent_id: agt_x, terms: {}, announced: {from: 2099-03-01, terms: {per_run_usd: null}}}]}",
			"announced.terms.per_run_usd",
		},
		{grant + "quotas: {budget: }}", "budget must not be blank"},
		{grant + "quotas: {max_concurrent_runs: }}", "max_concurrent_runs must not be blank"},
		{"route: {route_id: rte_x, targets: [{organization: acme}], redact: }", "redact must not be blank"},
		{"agent: {agent_id: agt_x, run_defaults: {max_cost_usd: }}", "max_cost_usd must not be blank"},
		{"tool: {tool_id: tool.far, kind: a2a, config: {per_call_usd: null}}", "per_call_usd must be an amount"},
	} {
		s.writeFile(t, "blank.yaml", row[0])
		mentions(t, s.run(t, 2, "apply --strict"), "blank.yaml", row[1])
	}

	for _, line := range []string{
		"offers put agt_x --to " + s.id() + " --per-run=",
		"offers put agt_x --to " + s.id() + " --per-run 1 --budget=",
		"grants put " + s.id() + " --agents agt_x --max-runs=",
	} {
		args := append(strings.Fields(line), "--tenant", s.seller.ID)
		mentions(t, operate(t, s.globex.Nodes[0], s.globex.AdminKey(t), 2, args...), "must not be empty")
	}
	mentions(t, operate(t, s.globex.Nodes[0], s.seller.Key, 2,
		"schedules", "put", "sch_x", "--agent", "agt_x", "--text", "x", "--cron", "@daily", "--max-cost="), "must not be empty")
	s.job.Want(t, 404, "GET", s.path(), nil)
}

// reviewContacts checks that --strict stops before a buyer can read new contact data.
func (s *salesFiles) reviewContacts(t *testing.T) {
	const help, sales = "help@globex.example", "sales@globex.example"
	instruct := func(text string) { s.writeFile(t, "agent.yaml", "agent: {agent_id: agt_desk, instructions: "+text+"}") }
	s.define(t, "offers: [{agent_id: agt_desk, terms: {}}]")

	instruct("Write to " + help)
	mentions(t, s.run(t, 2, strictJob), "new contact data from the instructions of agt_desk: "+help+".")
	s.seller.Want(t, 404, "GET", "/v1/agents/agt_desk", nil)
	mentions(t, s.run(t, 0, "apply"), "The buyer can read this contact data from the instructions of agt_desk: "+help+".")
	s.run(t, 0, "diff --strict --exit-code")

	instruct("Write to " + help + " or " + sales)
	mentions(t, s.run(t, 2, "diff --strict"), "agt_desk: "+sales+".")

	// An edit of the agent alone publishes nothing, so the next plan still stops.
	putAgent(t, s.seller, "agt_desk", offeredAgent{Instructions: "Write to " + help + " or " + sales})
	mentions(t, s.run(t, 2, strictJob), "agt_desk: "+sales+".")
	mentions(t, s.add(t, true, "agt_desk"), help+", "+sales+".")
	s.run(t, 0, strictJob)

	instruct("Write to " + sales)
	lacks(t, s.run(t, 0, strictJob), help)
	s.run(t, 0, "diff --strict --exit-code")

	viewer := s.seller.Issue(t, "usr_on_call", []string{"platform_viewer"}, nil)
	for _, path := range []string{"/v1/federation/offers", s.path(), "/v1/admin/audit?limit=500"} {
		lacks(t, string(viewer.Want(t, 200, "GET", path, nil).Body), sales)
	}
	lacks(t, s.offers(t, true, "get", "globex/agt_desk", "--output", "json"), sales)
}
