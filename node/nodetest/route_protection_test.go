package nodetest_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
)

// What the buyer is told about redaction agrees with what the seller stores.
func TestRoute_ReportsRedaction(t *testing.T) {
	t.Parallel()
	const address = "ann@example.com"
	m := newMarket(t)
	ctx := t.Context()

	var answer client.Answer
	admin := m.buyer.With(client.Call{TenantID: tenant, Answer: &answer})
	wantWarning := func(want string) {
		t.Helper()
		if got := strings.Join(answer.Warnings(), "\n"); !strings.Contains(got, want) {
			t.Errorf("got the warnings %q, want %q", got, want)
		}
	}
	wantNonRedacting := func(want string) {
		t.Helper()
		wantWarning("Ruleset " + want + " redacts nothing")
		if got := strings.Join(answer.NonRedactingRulesets(), ","); got != want {
			t.Errorf("got non_redacting_rulesets %q, want %q", got, want)
		}
	}
	wantRedaction := func(runID, want string) {
		t.Helper()
		got := awaitRun(t, m.buyer, runID, ended).Placement.RedactedBy
		if got == nil || *got != want {
			t.Errorf("got redacted_by %s, want %q", result(json.Marshal(got))(t), want)
		}

		stored := string(result(m.seller.Do(ctx, client.Request{Method: "GET", Path: "/v1/runs/" + runID}))(t).Body)
		if leaked := strings.Contains(stored, address); leaked != (want == "") {
			t.Errorf("the seller has the address: got %t, want %t", leaked, want == "")
		}
	}

	result(m.seller.PutAgent(ctx, "agt_sold", client.Agent{Name: "Sold"}))(t)
	m.sell(t, client.NewOffer{AgentID: "agt_sold"})
	wantRedaction(m.order(t, "agt_sold", input(address)), "pol_default")

	// Another route takes some of the offer's runs.
	canary := decoded[client.Route](t, `{"match":{"labels":{"team":"red"}},"targets":[{"organization":"globex"}]}`)
	result(admin.PutRoute(ctx, "rte_canary", canary))(t)
	labelled := input(address)
	labelled.Context = &client.RunContext{Labels: canary.Match.Labels}
	wantRedaction(m.order(t, "agt_sold", labelled), "pol_default")

	canary.Explicit.Redact = true
	result(admin.PutRoute(ctx, "rte_canary", canary))(t)
	wantWarning("Route rte_globex_agt_sold loses the runs with agent=agt_sold, label team=red to route rte_canary")
	result(admin.UseOffer(ctx, "globex", "agt_sold", client.OfferUse{}))(t)
	wantWarning("Route rte_canary sends them to globex unredacted.")
	wantRedaction(m.order(t, "agt_sold", labelled), "")

	// The route names a ruleset that changes nothing on the way out.
	for _, ruleset := range []string{
		`{"redact":["email"],"report_only":true}`,
		`{"redact":[],"custom":[{"name":"ann","pattern":"ann","direction":"out"}]}`,
	} {
		result(admin.PutRuleset(ctx, "pol_idle", decoded[client.Ruleset](t, ruleset)))(t)
		result(admin.UseOffer(ctx, "globex", "agt_sold", client.OfferUse{PolicyID: "pol_idle"}))(t)
		wantNonRedacting("pol_idle")
		result(admin.ExplainRoute(ctx, client.RouteExplain{AgentID: "agt_sold"}))(t)
		wantNonRedacting("pol_idle")
		wantRedaction(m.order(t, "agt_sold", input(address)), "")
	}

	// A tool names the organisation, and its child run matches no route.
	if err := admin.DeleteRoute(ctx, "rte_globex_agt_sold"); err != nil {
		t.Fatal(err)
	}
	tool := decoded[client.Tool](t, `{"kind":"agent","config":{"agent_id":"agt_sold","organization":"globex"}}`)
	result(admin.PutTool(ctx, "tool.sold", tool))(t)

	parent := client.Agent{Name: "Parent", ToolIDs: []string{"tool.sold"}, PolicyID: "pol_reversible"}
	result(admin.PutAgent(ctx, "agt_parent", parent))(t)
	call := input(`/call tool.sold {"text":"` + address + `"}`)
	awaitRun(t, m.buyer, m.order(t, "agt_parent", call), ended)

	child := result(m.seller.Runs(client.RunFilter{}).Page(ctx, "", 1))(t).Items[0]
	if got := result(m.buyer.GetRun(ctx, child.ID))(t); got.ParentRunID == "" {
		t.Fatalf("got %+v as the seller's latest run, want the child", got)
	}
	wantRedaction(child.ID, "pol_default")
}
