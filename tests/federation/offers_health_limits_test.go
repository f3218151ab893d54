package federation_test

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/harness"
)

// modelSeller is a seller whose agents can use the paid model of a backend that the test controls.
type modelSeller struct {
	*hubSeller
	backend *shop
	url     string
}

// The definitions of an agent whose model has a price, and of one whose model is free.
const paidAgent, freeAgent = `"model_ref":"hidden/m"`, `"model_ref":"builtin/echo-1"`

// TestOfferHealth_Models checks that a mark agrees with the result of a run, when the seller's budgets and
// models change.
//
// Requirements: P3.
func TestOfferHealth_Models(t *testing.T) {
	t.Parallel()
	h := newHub(t, suite.Binary(t))
	s := &modelSeller{hubSeller: h.addSeller(t, suite.Binary(t), "globex"), backend: &shop{}}

	server := httptest.NewServer(s.backend)
	t.Cleanup(server.Close)
	s.url = server.URL
	s.connect(t, "/v1")
	succeed(t, s.tenant.Root, "PUT", "/v1/admin/prices", `{"prices":{"default":{"input_usd_per_million":10,"output_usd_per_million":30},
		"models":{"builtin/*":{"input_usd_per_million":0,"output_usd_per_million":0}}}}`)

	for _, agentID := range []string{"agt_free", "agt_paid"} {
		s.sell(t, agentID, 0.02)
		h.command(t, "offers use globex/"+agentID)
	}
	s.define(t, "agt_free", freeAgent)
	s.define(t, "agt_paid", paidAgent)
	h.awaitReport(t, s.hubSeller, "agt_paid")

	t.Run("budgets", s.marksByBudget)
	t.Run("budget for the buyer", s.marksByBuyersBudget)
	t.Run("no candidate", s.marksWithoutCandidate)
	t.Run("repairs", s.unmarksAfterRepair)
}

// connect defines the backend with a path at its server.
func (s *modelSeller) connect(t *testing.T, path string) {
	t.Helper()
	succeed(t, s.tenant.Root, "PUT", "/v1/admin/backends/hidden",
		harness.JSON(`{"backend":{"kind":"openai","url":%q},"tenants":[%q]}`, s.url+path, s.tenant.ID))
}

// expect checks an offer's mark in the catalog's list, and then that a run ends accordingly.
func (s *modelSeller) expect(t *testing.T, agentID string, unavailable bool) {
	t.Helper()
	buyer := s.hub.buyer

	listed := buyer.Want(t, 200, "GET", "/v1/federation/catalog?agent_id="+agentID, nil)
	if got := listed.At("entries.0.unavailable"); got != unavailable {
		t.Errorf("%s: got unavailable %v, want %v", agentID, got, unavailable)
	}

	ending := "completed"
	if unavailable {
		ending = "failed"
	}
	await(t, buyer.Client, buyer.Ask(t, agentID, "hello"), status(ending))
}

func (s *modelSeller) marksByBudget(t *testing.T) {
	setBudget := func(t *testing.T, budget string) {
		succeed(t, s.tenant.Root, "PUT", "/v1/admin/tenants/"+s.tenant.ID+"/quotas",
			harness.JSON(`{"quota_config":{"models":{"token_budget":%s}}}`, budget))
	}
	defer setBudget(t, "null")

	for _, c := range []struct {
		name, limits         string
		freeFails, paidFails bool
	}{
		{"no tokens", `"max_tokens":0,"max_cost_usd":null`, true, true},
		{"too few tokens for a call", `"max_tokens":2,"max_cost_usd":null`, true, true},
		{"no money", `"max_tokens":null,"max_cost_usd":0`, false, true},
		{"too little money for a call", `"max_tokens":null,"max_cost_usd":0.00001`, false, true},
		{"enough", `"max_tokens":100000,"max_cost_usd":1`, false, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			setBudget(t, `{"window":"month",`+c.limits+`}`)
			s.expect(t, "agt_free", c.freeFails)
			s.expect(t, "agt_paid", c.paidFails)
		})
	}
}

func (s *modelSeller) marksByBuyersBudget(t *testing.T) {
	setBudget := func(buyerID, limit string) {
		outputAt(t, s.Cluster, s.tenant.Key, "budgets put --per buyer --id "+buyerID+" --budget "+limit+"/month")
	}

	setBudget("hub/tnt_other", "0")
	s.expect(t, "agt_paid", false)

	setBudget("hub/"+s.hub.buyer.ID, "0")
	s.expect(t, "agt_paid", true)
	s.expect(t, "agt_free", false)

	setBudget("hub/"+s.hub.buyer.ID, "1")
	s.expect(t, "agt_paid", false)
}

// marksWithoutCandidate uses a model that exists, but can't chat.
func (s *modelSeller) marksWithoutCandidate(t *testing.T) {
	s.define(t, "agt_free", `"model_ref":"builtin/hash-embed-1"`)
	s.expect(t, "agt_free", true)

	s.define(t, "agt_free", freeAgent)
	s.expect(t, "agt_free", false)
}

// unmarksAfterRepair checks that lists don't keep the result of a probe of what the seller has changed since.
// Buyers avoid a marked offer, so no run would show the repair.
func (s *modelSeller) unmarksAfterRepair(t *testing.T) {
	for i, repair := range []func(agentID string){
		func(agentID string) { s.define(t, agentID, freeAgent) },
		func(string) { s.connect(t, "/v2") },
	} {
		agentID := fmt.Sprintf("agt_repaired%d", i)
		s.define(t, agentID, paidAgent)
		s.offer(t, agentID, 0.02)
		s.hub.command(t, "offers use globex/"+agentID)
		s.hub.awaitReport(t, s.hubSeller, agentID)

		s.backend.modelStatus.Store(400)
		await(t, s.hub.buyer.Client, s.hub.buyer.Ask(t, agentID, "hello"), status("failed"))
		mentions(t, s.hub.command(t, "offers get globex/"+agentID), "in_use, unavailable")
		mentions(t, s.hub.command(t, "offers list --agent "+agentID), "in_use, unavailable")

		s.backend.modelStatus.Store(0)
		repair(agentID)
		s.expect(t, agentID, false)
	}
}

// TestReport_Lists checks the tools in a seller's report, and its limit on the size of the list of agents.
//
// Requirements: P3.
func TestReport_Lists(t *testing.T) {
	t.Parallel()
	h := newHub(t, suite.Binary(t))
	globex := h.addSeller(t, suite.Binary(t), "globex", "--tool-networks=127.0.0.1/32")

	t.Run("one tool of an MCP server", func(t *testing.T) {
		const schema = `{"type":"object"}`
		server := mcpserver.Start(t, mcpserver.Latest, mcpTool(t, "find", schema), mcpTool(t, "erase", schema))
		commandAs(t, globex.Cluster, globex.tenant.Key, true, "tools", "add", "wiki", "--mcp", server.URL)
		globex.define(t, "agt_reader", workingAgent+`,"tool_ids":["tool.wiki.find"]`)
		globex.define(t, "agt_editor", workingAgent+`,"tool_ids":["tool.wiki.erase"]`)

		globex.export(t, globex.grantFor(h.buyer.ID, "agt_reader"))
		got := h.awaitOutput(t, "peers get globex", "agents agt_reader tools tool.wiki.find")
		lacks(t, got, "erase", "agt_editor")
	})

	t.Run("more than 64 KiB of named agents", func(t *testing.T) {
		members := fmt.Sprintf(`%s,"version":%q`, workingAgent, strings.Repeat("1", 100))
		var names []string
		for i := range 501 {
			names = append(names, numbered(i))
			globex.define(t, numbered(i), members)
		}

		other := harness.NewTenant(t, h.buyer.Root, nil)
		warned := globex.export(t, globex.grantFor(h.buyer.ID, names[:250]...), globex.grantFor(other.ID, names[250:]...))
		mentions(t, string(warned.Body), "omitted from the report", h.buyer.ID, other.ID)

		got := h.awaitOutput(t, "peers get globex", "agents list omitted for "+h.buyer.ID+":")
		lacks(t, got, other.ID)

		routeTo(t, h.buyer, numbered(7))
		await(t, h.buyer.Client, h.buyer.Ask(t, numbered(7), "/say hello"), status("completed"))
	})
}
