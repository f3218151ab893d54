package nodetest_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/node/nodetest"
)

// afterSearch is a chat in which the client has returned a private note.
const afterSearch = `{"type":"messages","tool_choice":"auto",
	"tools":[{"name":"search_notes","description":"PRIVATE notes."}],"messages":[
	{"role":"system","content":[{"type":"text","text":"Be brief."}]},
	{"role":"user","content":[{"type":"text","text":"first question"}]},
	{"role":"assistant","tool_calls":[{"tool_call_id":"a","name":"search_notes","arguments":{"query":"PRIVATE"}}]},
	{"role":"tool","tool_call_id":"a","content":[{"type":"text","text":"PRIVATE salary"}]},
	{"role":"assistant","content":[{"type":"text","text":"first answer"}]},
	{"role":"user","content":[{"type":"text","text":"second question"}]},
	{"role":"assistant","content":[{"type":"text","text":"I will look."}],
		"tool_calls":[{"tool_call_id":"b","name":"search_notes","arguments":{}}]},
	{"role":"tool","tool_call_id":"b","content":[{"type":"text","text":"PRIVATE address"}]}]}`

// callsClientTool replays a request of Open WebUI, and reports whether the answer calls its tool.
func (tr trader) callsClientTool(t *testing.T, agentID string) bool {
	t.Helper()
	recorded := string(result(os.ReadFile("testdata/client-tool.json"))(t))
	request := strings.Replace(recorded, "agt_shop", agentID, 1)

	answer := result(tr.Do(t.Context(), client.Request{
		Method: "POST", Path: "/v1/chat/completions", Body: json.RawMessage(request),
	}))(t)
	return strings.Contains(string(answer.Body), `"finish_reason":"tool_calls"`)
}

// wantNoClientTools checks that a seller has a run, and that it has nothing of the client's tools.
func (tr trader) wantNoClientTools(t *testing.T, runID string) *client.Run {
	t.Helper()
	r := result(tr.GetRun(t.Context(), runID))(t)
	if got := jsonOf(t, r); strings.Contains(got, "PRIVATE") || strings.Contains(got, "search_notes") {
		t.Errorf("%s got %s, want nothing of the client's tools", tr.organization, got)
	}
	return r
}

func searched(t *testing.T) client.RunCreate {
	return client.RunCreate{Input: decoded[client.Text](t, afterSearch)}
}

// toolBuyer is a tenant that withholds its clients' tools from the seller of agt_shop.
type toolBuyer struct {
	*shop
	seller, fallback trader
}

// With no_client_tools, no partner sees or calls a client's tools, however a run reaches it.
//
// Requirements: P10.
func TestRoute_NoClientTools(t *testing.T) {
	t.Parallel()
	network := nodetest.NewNetwork(t)
	acme := network.NewOrg("acme", 1)
	globex := network.NewOrg("globex", 1)
	initech := network.NewOrg("initech", 1)
	pair(t, acme.Node(0), globex.Node(0))
	pair(t, acme.Node(0), initech.Node(0))

	b := toolBuyer{
		shop:     &shop{trader: traderAt(t, acme, "acme", tenant), node: acme.Node(0)},
		seller:   traderAt(t, globex, "globex", tenant),
		fallback: traderAt(t, initech, "initech", tenant),
	}
	b.seller.put(t, "agt_shop", "")
	b.seller.sell(t, b.trader, "agt_shop", `"terms":{"per_run_usd":0.02}`, client.OfferUse{ClientTools: true})
	if !b.callsClientTool(t, "agt_shop") {
		t.Fatal("with --client-tools: got no call of the client's tool, want one")
	}

	result(b.UseOffer(t.Context(), "globex", "agt_shop", client.OfferUse{NoClientTools: true}))(t)
	result(b.UseOffer(t.Context(), "globex", "agt_shop", client.OfferUse{}))(t) // which must keep it

	t.Run("chat", b.chat)
	t.Run("earlier results", b.earlierResults)
	t.Run("later turn", b.laterTurn)
	t.Run("resume", b.resume)
	t.Run("fallbacks", b.fallbacks)
	t.Run("seller in the cluster", b.localSeller)
	t.Run("removal", b.removal)
}

func (b toolBuyer) chat(t *testing.T) {
	if b.callsClientTool(t, "agt_shop") {
		t.Error("got a call of the client's tool, want none")
	}
}

func (b toolBuyer) earlierResults(t *testing.T) {
	r := b.run(t, "agt_shop", searched(t))
	if r.Output == nil || len(r.Input.Tools) == 0 {
		t.Fatalf("got %s, want an answer, and the whole input at the origin", jsonOf(t, r))
	}

	var got []string
	for _, m := range b.seller.wantNoClientTools(t, r.ID).Input.Messages {
		got = append(got, m.Content[0].Text)
	}
	if want := "Be brief.|first question|first answer|second question"; strings.Join(got, "|") != want {
		t.Errorf("the seller got the messages %q, want %s", got, want)
	}

	if line := (&market{buyer: b.Client}).signedLine(t, r.ID); line.State != "agreed" {
		t.Errorf("got a line that is %s, want agreed", line.State)
	}
}

func (b toolBuyer) laterTurn(t *testing.T) {
	first := searched(t)
	first.Conversation = &client.Conversation{ID: "cnv_notes"}
	b.run(t, "agt_shop", first)

	second := input("third question")
	second.Conversation = first.Conversation
	sent := b.seller.wantNoClientTools(t, b.run(t, "agt_shop", second).ID)
	if got := jsonOf(t, sent.Input); !strings.Contains(got, "second question") {
		t.Errorf("the seller got %s, want the earlier turn in it", got)
	}
}

func (b toolBuyer) resume(t *testing.T) {
	b.seller.put(t, "agt_steps", `"tool_ids":["tool.echo"]`)
	b.seller.sell(t, b.trader, "agt_steps", `"journal":"full"`, client.OfferUse{NoClientTools: true})

	request := searched(t)
	request.Input.Messages = request.Input.Messages[:6]
	request.Input.Messages[5].Content[0].Text = "/call tool.echo {}\n/call tool.echo {}"
	request.Options = &client.RunOptions{MaxSteps: 1}
	stopped := b.run(t, "agt_steps", request)

	resumed := resumer{b.Client}.resume(t, stopped.ID, &client.RunOptions{MaxSteps: 10})
	if r := awaitRun(t, b.Client, resumed.ID, ended); r.Output == nil {
		t.Fatalf("got the error %+v, want an answer", r.Error)
	}
	b.seller.wantNoClientTools(t, resumed.ID)
}

// fallbacks has each partner in turn refuse the run, whose price it has raised.
func (b toolBuyer) fallbacks(t *testing.T) {
	const agentID, raised = "agt_spread", `"terms":{"per_run_usd":1}`
	for _, host := range []trader{b.trader, b.seller, b.fallback} {
		host.put(t, agentID, "")
	}
	b.seller.sell(t, b.trader, agentID, `"terms":{}`, client.OfferUse{Also: true, NoClientTools: true})
	b.fallback.sell(t, b.trader, agentID, `"terms":{}`, client.OfferUse{Also: true})

	route := result(b.GetRoute(t.Context(), "rte_globex_"+agentID))(t)
	local, seller, fallback := route.Targets[0], route.Targets[1], route.Targets[2]
	result(0, b.seller.offer(t, b.trader, agentID, raised))(t)

	fallback.Weight = new(0)
	route.Targets = []client.RouteTarget{seller, fallback}
	result(b.PutRoute(t.Context(), route.ID, *route))(t)
	b.fallback.wantNoClientTools(t, b.run(t, agentID, searched(t)).ID)

	local.Weight = new(0)
	route.Targets = []client.RouteTarget{seller, local}
	result(b.PutRoute(t.Context(), route.ID, *route))(t)
	if !b.callsClientTool(t, agentID) {
		t.Error("the local agent: got no call of the client's tool, want one")
	}
}

func (b toolBuyer) localSeller(t *testing.T) {
	lab := b.addDepartment(t, "tnt_lab")
	lab.put(t, "agt_lab", "")
	result(b.node.Client().AddOffer(t.Context(), client.NewOffer{
		TenantID: lab.tenantID, AgentID: "agt_lab", Organization: id.LocalPeerings, PartnerTenantID: tenant,
	}))(t)
	result(b.UseOffer(t.Context(), "acme", "agt_lab", client.OfferUse{NoClientTools: true}))(t)

	lab.wantNoClientTools(t, b.run(t, "agt_lab", searched(t)).ID)
}

func (b toolBuyer) removal(t *testing.T) {
	var answer client.Answer
	c := b.With(client.Call{TenantID: tenant, Answer: &answer})
	wantWarning := func(want string) {
		t.Helper()
		if got := strings.Join(answer.Warnings(), " "); !strings.Contains(got, want) {
			t.Errorf("got the warnings %q, want %q", got, want)
		}
	}

	route := result(c.GetRoute(t.Context(), "rte_globex_agt_shop"))(t)
	route.NoClientTools = false

	specific := *route
	specific.ID = "rte_specific"
	specific.Match.Labels = map[string]string{"team": "sales"}
	result(c.PutRoute(t.Context(), specific.ID, specific))(t)
	wantWarning("with the client's tools")
}
