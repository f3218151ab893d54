package nodetest_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/tests/fake/a2aserver"
)

// The audit log names the host of each outside agent that a run calls, once, before the agent has answered,
// and without the secrets of its URL.
//
// Requirements: P10, T5.
func TestOutsideAgent_Audit(t *testing.T) {
	t.Parallel()
	const host, secret = "127.0.0.1", "hunter2hunter2"
	ctx := t.Context()
	remote := a2aserver.Start(t)
	remote.SetCard(a2aserver.Card("Plans trips.", remote.URL+"/rpc?token="+secret))

	at := newMarket(t, func(o *node.Options) { o.ToolNetworks = []string{host} }).seller
	config := fmt.Appendf(nil, `{"url":%q,"max_data_classification":"internal"}`, remote.URL+"?token="+secret)
	toolIDs := []string{"tool.repairs", "tool.tow"}
	for _, toolID := range toolIDs {
		result(at.PutTool(ctx, toolID, client.Tool{Kind: "a2a", Config: config}))(t)
	}
	result(at.PutAgent(ctx, "agt_claims", client.Agent{ToolIDs: toolIDs}))(t)
	result(at.PutAgent(ctx, "agt_repairs", client.Agent{OnlyTool: "tool.repairs"}))(t)

	run := func(agentID, class, text string) string {
		create := input(text)
		create.PolicyContext = &client.PolicyContext{DataClassification: class}
		return result(at.CreateRun(ctx, agentID, create))(t).ID
	}

	const repairs, tow = `/call tool.repairs {"text":"done a"}` + "\n", `/call tool.tow {"text":"say b"}` + "\n"
	claim := run("agt_claims", "internal", repairs+tow+repairs)
	awaitRun(t, at, claim, ended)
	awaitRun(t, at, run("agt_claims", "restricted", repairs), ended) // which lacks the tool
	awaitRun(t, at, run("agt_claims", "internal", "/say nothing"), ended)

	open := run("agt_repairs", "public", "work")
	awaitRun(t, at, open, func(*client.Run) bool { return len(remote.Messages()) == 4 })

	for _, spelling := range []string{host + ":3003", "https://" + host + ":3003/card.json"} {
		if page := result(at.Audit(client.AuditFilter{Peer: spelling}).Page(ctx, "", 10))(t); len(page.Items) != 3 {
			t.Errorf("%s: got %d records, want the host's 3", spelling, len(page.Items))
		}
	}

	var got []string
	for r, err := range at.Audit(client.AuditFilter{Peer: host}).All(ctx) {
		result(0, err)(t)
		got = append(got, r.Action+" "+r.Resource+" "+r.Summary())

		if whole := jsonOf(t, r); strings.Contains(whole, secret) {
			t.Errorf("the record has the URL's secret: %s", whole)
		}
	}

	want := []string{
		"run.send run/" + claim + " offered to 127.0.0.1: agt_claims, tool.repairs, class internal",
		"run.send run/" + claim + " offered to 127.0.0.1: agt_claims, tool.tow, class internal",
		"run.send run/" + open + " offered to 127.0.0.1: agt_repairs, tool.repairs, class public",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the host's records (-want +got):\n%s", diff)
	}
}

// A leader of the previous release writes no such record, so no leader does until the upgrade is final.
//
// Requirements: N5.
func TestOutsideAgent_AuditBeforeFinalising(t *testing.T) {
	t.Parallel()
	ctx := t.Context()

	version := previousVersion
	cluster := nodetest.New(t, 1, func(o *node.Options) {
		o.StoreVersion = version
		o.ToolNetworks = []string{"127.0.0.1"}
	})
	awaitVersion(t, cluster.Node(0), previousVersion)

	version = nextVersion
	cluster.Node(0).Restart()
	cluster.WaitReady()

	at := cluster.Node(0).Client().With(client.Call{TenantID: tenant})
	config := fmt.Appendf(nil, `{"url":%q,"max_data_classification":"internal"}`, a2aserver.Start(t).URL)
	result(at.PutTool(ctx, outsideTool, client.Tool{Kind: "a2a", Config: config}))(t)
	result(at.PutAgent(ctx, "agt_travel", client.Agent{OnlyTool: outsideTool}))(t)

	wantRecords := func(want int) {
		t.Helper()
		r := awaitRun(t, at, result(at.CreateRun(ctx, "agt_travel", input("say hello")))(t).ID, ended)
		page := result(at.Audit(client.AuditFilter{Action: "run.send"}).Page(ctx, "", 10))(t)
		if r.Status != "completed" || len(page.Items) != want {
			t.Errorf("got a run that is %s and the records %+v, want completed and %d", r.Status, page.Items, want)
		}
	}

	wantRecords(0)
	result(cluster.Node(0).Client().FinalizeUpgrade(ctx))(t)
	wantRecords(1)
}
