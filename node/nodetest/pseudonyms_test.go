package nodetest_test

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/tests/form"
)

// sellTo puts an offer to a new customer.
func (s *shop) sellTo(t *testing.T, o client.NewOffer) trader {
	t.Helper()
	_, access, err := s.AddCustomerOffer(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}

	liftRateLimits(t, s.node.Client(), o.CustomerID)
	return s.withKey(t, o.CustomerID, access.Secret)
}

func (s *shop) addAdmin(t *testing.T, tenantID, principalID string) trader {
	t.Helper()
	create := client.KeyCreate{PrincipalID: principalID, PrincipalType: "user", Roles: []string{"tenant_admin"}}
	return s.withKey(t, tenantID, result(s.IssueKey(t.Context(), tenantID, create))(t).Secret)
}

// addDepartment creates a tenant, and returns an operator who acts for it.
func (s *shop) addDepartment(t *testing.T, tenantID string) trader {
	t.Helper()
	result(s.CreateTenant(t.Context(), client.TenantCreate{ID: tenantID}))(t)
	liftRateLimits(t, s.node.Client(), tenantID)

	operator := client.KeyCreate{PrincipalID: "svc_operator", PrincipalType: "service", Roles: []string{"platform_admin"}}
	department := s.withKey(t, tenantID, result(s.IssueKey(t.Context(), tenant, operator))(t).Secret)
	department.Client = department.With(client.Call{TenantID: tenantID})
	return department
}

// wantStored checks whether the export of a tenant contains a text.
func (tr trader) wantStored(t *testing.T, text string, want bool) {
	t.Helper()
	var export bytes.Buffer
	result(0, tr.ExportTenant(t.Context(), tr.tenantID, &export))(t)

	var found string
	for line := range strings.Lines(export.String()) {
		if strings.Contains(line, text) {
			found = line
		}
	}
	if (found != "") != want {
		t.Errorf("%s/%s: got %q, want a record with %q: %v", tr.organization, tr.tenantID, found, text, want)
	}
}

func fromUser(userID, text string) client.RunCreate {
	return client.RunCreate{Input: client.Text{Text: text}, Context: &client.RunContext{UserID: userID}}
}

// wantNote checks whether a user finds the note "kept" in an agent's memory.
func (tr trader) wantNote(t *testing.T, agentID, userID string, want bool) {
	t.Helper()
	r := tr.run(t, agentID, fromUser(userID, getNote))
	if r.Output == nil || strings.Contains(r.Output.Text, "kept") != want {
		t.Errorf("%s of %s: got %+v (%+v), want the note: %v", userID, tr.tenantID, r.Output, r.Error, want)
	}
}

// A supplier can't tell who a seller's customers are, whether the seller calls its agent or passes runs on.
//
// Requirements: P11.
func TestPseudonyms(t *testing.T) {
	t.Parallel()
	network := nodetest.NewNetwork(t)
	globex := network.NewOrg("globex", 1)
	initech := network.NewOrg("initech", 1)
	pair(t, globex.Node(0), initech.Node(0))

	s := &shop{trader: traderAt(t, globex, "globex", tenant), node: globex.Node(0)}
	remote := traderAt(t, initech, "initech", tenant)
	local := s.addDepartment(t, "tnt_lab")

	const notebook = `"tool_ids":["tool.kv.get","tool.kv.put","tool.ask"],"memory_owner":"user"`
	for name, supplier := range map[string]trader{"remote": remote, "local": local} {
		supplier.put(t, "agt_"+name, notebook)
		supplier.sell(t, s.trader, "agt_"+name, subcontracts, client.OfferUse{AsTool: "tool." + name})
		s.put(t, "agt_calls_"+name, `"only_tool":"tool.`+name+`"`)

		supplier.put(t, "agt_passed_"+name, notebook)
		s.put(t, "agt_passed_"+name, "")
		s.passOn(t, supplier, "agt_passed_"+name, subcontracts)

		for _, agentID := range []string{"agt_calls_" + name, "agt_passed_" + name} {
			t.Run(agentID, func(t *testing.T) { s.hidesCustomer(t, supplier, agentID) })
		}
	}

	t.Run("opt in", func(t *testing.T) { s.optsIn(t, remote, "agt_calls_remote") })
	if err := s.offer(t, remote, "agt_calls_local", `"pseudonymous":true`); !fault.Is(err, fault.InvalidRequest) {
		t.Errorf("got %v for a pseudonymous peer, want invalid_request", err)
	}
}

func (s *shop) hidesCustomer(t *testing.T, supplier trader, agentID string) {
	const ann = "ann@smith.example"
	offer := client.NewOffer{
		AgentID: agentID, CustomerID: "tnt_smith_" + agentID, Terms: &client.Terms{Subcontracts: true},
		Explicit: client.OfferFields{Terms: true},
	}
	smith := s.sellTo(t, offer)
	offer.CustomerID = "tnt_jones_" + agentID
	jones := s.sellTo(t, offer)

	smith.run(t, agentID, fromUser(ann, putNote("kept")))
	smith.wantNote(t, agentID, ann, true)
	smith.wantNote(t, agentID, "bob", false)
	jones.wantNote(t, agentID, ann, false)

	if form.Long() || strings.Contains(agentID, "passed") { // a child's question takes two seconds to appear
		s.answersAsColleague(t, smith, agentID)
		supplier.wantStored(t, `"by":"pseudonym-`, true)
		s.wantStored(t, `"by":"usr_smith@`+smith.tenantID+".local-tenant@", true)
	}

	supplier.wantStored(t, "smith", false)
	supplier.wantStored(t, id.OfLocalPeering(tenant, smith.tenantID), false)
	s.wantStored(t, "pseudonym_key", false)

	peering := result(s.Do(t.Context(), client.Request{Method: "GET", Path: "/v1/federation/peerings/" + smith.tenantID}))(t)
	if bytes.Contains(peering.Body, []byte("pseudonym_key")) {
		t.Errorf("got %s, want no key", peering.Body)
	}
}

// answersAsColleague has a run ask a question, and another principal of the customer answer it.
func (s *shop) answersAsColleague(t *testing.T, smith trader, agentID string) {
	asking := result(smith.CreateRun(t.Context(), agentID, fromUser("ann", `/call tool.ask {"question":"Which?"}`)))(t)
	var callID string
	awaitRun(t, smith.Client, asking.ID, func(r *client.Run) bool {
		for i := 0; r.Waiting != nil && i < len(r.Waiting.Calls); i++ {
			if call := r.Waiting.Calls[i]; call.Needs == "answer" {
				callID = call.ID
			}
		}
		return callID != "" || ended(r)
	})
	colleague := s.addAdmin(t, smith.tenantID, "usr_smith")
	result(colleague.ResolveCall(t.Context(), asking.ID, callID, client.Resolve{Output: json.RawMessage(`"red"`)}))(t)
	smith.wantCompleted(t, asking.ID)
}

func (s *shop) optsIn(t *testing.T, supplier trader, agentID string) {
	offer := client.NewOffer{
		AgentID: agentID, CustomerID: "tnt_early", Terms: &client.Terms{Subcontracts: true}, Pseudonymous: new(false),
		Explicit: client.OfferFields{Terms: true},
	}
	early := s.sellTo(t, offer)
	early.run(t, agentID, fromUser("ann", putNote("kept")))
	supplier.wantStored(t, "ann@tnt_early.local-tenant/tnt_early", true)

	for _, step := range []struct {
		choice *bool
		hidden bool
	}{{nil, false}, {new(true), true}, {nil, true}, {new(false), false}} {
		offer.Pseudonymous = step.choice
		if got := result(s.AddOffer(t.Context(), offer))(t).Pseudonymous; got != step.hidden {
			t.Errorf("got pseudonymous %v, want %v", got, step.hidden)
		}
		early.wantNote(t, agentID, "ann", !step.hidden)
	}
}

// The price list names the models that a seller buys.
func TestCustomers_Prices(t *testing.T) {
	t.Parallel()
	s, _ := newHeldShop(t)
	result(s.PutPrices(t.Context(), client.Prices{
		Models:  map[string]client.Price{"openai/gpt-4o": {Input: 3, Output: 15}, "other/secret": {Input: 1, Output: 2}},
		Default: &client.Price{Input: 7, Output: 9},
	}))(t)
	s.addCustomer(t, "tnt_smith", askedAgent)
	admin := s.addAdmin(t, "tnt_smith", "usr_smith")

	if got := result(admin.GetPrices(t.Context()))(t); len(got.Models) != 0 || got.Default.Input != 0 {
		t.Errorf("got %+v and the default %+v, want no prices", got.Models, got.Default)
	}

	var u client.TenantUpdate
	u.Entitlements.ModelBackendsAllowed = client.Some([]string{"openai"})
	u.Entitlements.ModelTiersAllowed = client.Some([]string{"fast", "balanced", "premium"})
	result(s.UpdateTenant(t.Context(), "tnt_smith", u))(t)
	if got := result(admin.GetPrices(t.Context()))(t).Models; len(got) != 1 || got["openai/gpt-4o"].Output != 15 {
		t.Errorf("got %+v, want only the price of openai/gpt-4o", got)
	}

	if got := result(s.addAdmin(t, tenant, "usr_seller").GetPrices(t.Context()))(t).Models; got["other/secret"].Output != 2 {
		t.Errorf("got %+v for the seller, want the whole list", got)
	}
}
