package nodetest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/tests/fake/a2aserver"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
)

const soldFee = 0.4

func loopbackTools(o *node.Options) { o.ToolNetworks = []string{"127.0.0.1"} }

// sellTool defines the tool tool.NAME, and sells it as the agent agt_NAME for soldFee.
func (m *market) sellTool(t *testing.T, name, kind, config string) {
	t.Helper()
	result(m.seller.PutTool(t.Context(), "tool."+name, client.Tool{Kind: kind, Config: json.RawMessage(config)}))(t)
	m.sell(t, client.NewOffer{
		AgentID: "agt_" + name, ToolID: "tool." + name, Terms: &client.Terms{PerRunUSD: soldFee},
		Budget: &client.GrantBudget{MaxCostUSD: 100, Window: "month"},
	})
}

// wantFailure checks the error code and the agreed amount of a run at its buyer.
func (m *market) wantFailure(t *testing.T, name, runID, code string, usd float64) {
	t.Helper()
	if r := awaitRun(t, m.buyer, runID, ended); r.Error == nil || string(r.Error.Code) != code {
		t.Errorf("%s: got a run that is %s with the error %+v, want %s", name, r.Status, r.Error, code)
	}
	if line := m.signedLine(t, runID); line.State != "agreed" || nanoDollars(line.CostUSD) != nanoDollars(usd) {
		t.Errorf("%s: got a line that is %s for %v, want agreed for %v", name, line.State, line.CostUSD, usd)
	}
}

func (m *market) wantSpent(t *testing.T, usd float64) {
	t.Helper()
	if got := result(m.seller.GetPeering(t.Context(), m.peeringID))(t).Budgets[0].Spent; nanoDollars(got) != nanoDollars(usd) {
		t.Errorf("got %v spent in the grant's budget, want %v", got, usd)
	}
}

// serveStatuses starts an HTTP tool that responds with the status in its input, and never to 0.
func serveStatuses(t *testing.T) (url string) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var call struct{ Input struct{ Text string } }
		_ = json.NewDecoder(r.Body).Decode(&call)
		if status, _ := strconv.Atoi(call.Input.Text); status != 0 {
			w.WriteHeader(status)
			return
		}
		<-r.Context().Done()
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func textInput(text string) client.RunCreate { return input(fmt.Sprintf(`{"text":%q}`, text)) }

// Only a tool's rejection of the input costs the fee, also if a child run has made the call.
//
// Requirements: P10, P11.
func TestFailures_Tools(t *testing.T) {
	t.Parallel()
	m, url := newMarket(t, loopbackTools), serveStatuses(t)
	m.sellTool(t, "http", "http", fmt.Sprintf(`{"url":%q}`, url))
	m.sellTool(t, "parent", "agent", `{"agent_id":"agt_http"}`)
	m.sellTool(t, "slow", "http", fmt.Sprintf(`{"url":%q,"timeout_ms":50}`, url))
	m.sellTool(t, "worker", "worker", `{"queue":"q"}`)
	const unavailable, invalid = "dependency_unavailable", "invalid_request"
	cases := []struct {
		agent, text, code string
		usd               float64
		runID             string
	}{
		{agent: "http", text: "400", code: invalid, usd: soldFee},
		{agent: "http", text: "304", code: unavailable},
		{agent: "http", text: "401", code: unavailable},
		{agent: "http", text: "403", code: unavailable},
		{agent: "http", text: "407", code: unavailable},
		{agent: "http", text: "500", code: unavailable},
		{agent: "parent", text: `{"text":"422"}`, code: invalid, usd: soldFee},
		{agent: "parent", text: `{"text":"401"}`, code: unavailable},
		{agent: "slow", code: "timeout"},
		{agent: "worker", text: "|The program ended with exit code 1.", code: unavailable},
		{agent: "worker", text: invalid + "|No such article.", code: invalid, usd: soldFee},
		{agent: "worker", text: invalid + "|The call was not made: the server refuses the credentials.", code: unavailable},
	}
	for i, c := range cases {
		req := textInput(c.text)
		req.Options = &client.RunOptions{TimeoutMS: 60_000}
		if cases[i].runID = m.order(t, "agt_"+c.agent, req); c.agent != "worker" {
			continue
		}
		eventually(t, time.Minute, func(ctx context.Context) error {
			fetched, err := m.seller.FetchCalls(ctx, client.Fetch{WorkerID: "w", Queue: "q", Max: 1})
			if err != nil || len(fetched.Calls) == 0 {
				return fmt.Errorf("no call was fetched: %w", err)
			}
			code, message, _ := strings.Cut(c.text, "|")
			failure := client.Resolve{Error: &client.CallError{Code: code, Message: message}}
			_, err = m.seller.ResolveCall(ctx, fetched.Calls[0].RunID, fetched.Calls[0].ID, failure)
			return err
		})
	}
	for _, c := range cases {
		m.wantFailure(t, c.agent+" "+c.text, c.runID, c.code, c.usd)
	}
	m.wantSpent(t, 4*soldFee) // the failed program costs no fee, but counts, because the input may be the cause
}

// An MCP server's error may be anybody's, so it is the seller's.
//
// Requirements: P10, P11.
func TestFailures_MCP(t *testing.T) {
	t.Parallel()
	m := newMarket(t, loopbackTools)
	server := mcpserver.Start(t, "2025-11-25", mcpserver.Tool{
		Name: "fail", InputSchema: map[string]any{"type": "object"},
		Call: func(http.ResponseWriter, *http.Request, mcpserver.Call) any {
			return json.RawMessage(`{"isError":true,"content":[{"type":"text","text":"The database is down."}]}`)
		},
	})
	result(m.seller.PutTool(t.Context(), "tool.db", client.Tool{Kind: "mcp", Config: fmt.Appendf(nil, `{"url":%q}`, server.URL)}))(t)
	result(m.seller.PutAgent(t.Context(), "agt_db", client.Agent{OnlyTool: "tool.db.fail"}))(t)
	m.sell(t, client.NewOffer{AgentID: "agt_db", Terms: &client.Terms{PerRunUSD: soldFee}})
	m.wantFailure(t, "isError", m.order(t, "agt_db", input("{}")), "dependency_unavailable", 0)
	if got := server.Calls(); got != 1 {
		t.Errorf("got %d calls, want 1", got)
	}
}

// A broker's buyer pays for a supplier's rejection, and not for its failure.
//
// Requirements: P10, P11.
func TestFailures_Supplier(t *testing.T) {
	t.Parallel()
	network, inTenant := nodetest.NewNetwork(t), client.Call{TenantID: tenant}
	acme, globex := network.NewOrg("acme", 1).Node(0), network.NewOrg("globex", 1).Node(0)
	initech := network.NewOrg("initech", 1, loopbackTools).Node(0)
	m := &market{buyer: acme.Client().With(inTenant), seller: globex.Client().With(inTenant), peeringID: pair(t, acme, globex)}
	pair(t, globex, initech)
	supplier, config := initech.Client().With(inTenant), fmt.Appendf(nil, `{"url":%q}`, serveStatuses(t))
	result(supplier.PutTool(t.Context(), "tool.http", client.Tool{Kind: "http", Config: config}))(t)
	result(supplier.AddOffer(t.Context(), client.NewOffer{
		AgentID: "agt_http", ToolID: "tool.http", Organization: "globex", Terms: &client.Terms{PerRunUSD: 0.1},
	}))(t)
	eventually(t, time.Minute, func(ctx context.Context) error {
		_, err := m.seller.UseOffer(ctx, "initech", "agt_http", client.OfferUse{})
		return err
	})
	result(m.seller.PutTool(t.Context(), "tool.supplier", client.Tool{Kind: "agent", Config: []byte(`{"agent_id":"agt_http"}`)}))(t)
	m.sell(t, client.NewOffer{
		AgentID: "agt_resold", ToolID: "tool.supplier", Terms: &client.Terms{PerRunUSD: soldFee, Subcontracts: true},
	})
	rejected, failed := m.order(t, "agt_resold", textInput(`{"text":"400"}`)), m.order(t, "agt_resold", textInput(`{"text":"500"}`))
	m.wantFailure(t, "a rejection", rejected, "invalid_request", soldFee)
	m.wantFailure(t, "a failure", failed, "dependency_unavailable", 0)
	m.wantFailure(t, "a credential", m.order(t, "agt_resold", textInput(`{"text":"401"}`)), "dependency_unavailable", 0)
}

// A call that nobody has received costs nothing and counts in no budget, whatever ends its run.
//
// Requirements: P10, P11.
func TestFailures_Undelivered(t *testing.T) {
	t.Parallel()
	m, remote := newMarket(t, loopbackTools), a2aserver.Start(t)
	m.sellTool(t, "outside", "a2a", fmt.Sprintf(`{"url":%q,"max_data_classification":"internal"}`, remote.URL))
	m.sellTool(t, "worker", "worker", `{"queue":"unserved"}`)

	remote.SetCard(a2aserver.Card("Plans trips.", remote.URL+"/moved"))
	unsent := m.order(t, "agt_outside", input("say hello"))
	canceled := m.order(t, "agt_worker", textInput(""))
	eventually(t, time.Minute, func(ctx context.Context) error {
		r, err := m.seller.GetRun(ctx, canceled)
		if err == nil && r.Waiting == nil {
			err = fmt.Errorf("the run is %s, and doesn't wait", r.Status)
		}
		return err
	})
	result(m.buyer.CancelRun(t.Context(), canceled))(t)
	m.wantFailure(t, "a changed card", unsent, "conflict", 0)
	if line := m.signedLine(t, canceled); line.State != "agreed" || line.CostUSD != 0 {
		t.Errorf("canceled: got a line that is %s for %v, want agreed for 0", line.State, line.CostUSD)
	}
	m.wantSpent(t, 0)
}

// thinkingModel uses all the output that it is allowed for reasoning, and reports that.
type thinkingModel struct{ streamingModel }

func (*thinkingModel) Chat(context.Context, string, *model.ChatRequest, func(model.Delta) error) (*model.ChatResponse, error) {
	return &model.ChatResponse{
		Message: model.Message{Role: "assistant"}, FinishReason: "length",
		Usage: &model.Usage{InputTokens: 10, OutputTokens: 100, ReasoningTokens: 100},
	}, nil
}

// If a limit stops a model before its answer, the fee is owed only if the limit is the buyer's.
//
// Requirements: P10, P11.
func TestFailures_StoppedReasoning(t *testing.T) {
	t.Parallel()
	const fee, tokens = 0.30, 100 * 50e-6
	m := newMarket(t, func(o *node.Options) { o.Providers = []model.Provider{new(thinkingModel)} })
	m.sell(t, client.NewOffer{
		AgentID: "agt_sold", ModelRef: "openai/gpt-4o", Terms: &client.Terms{PerRunUSD: fee, PerMillionOutputUSD: 50, CapUSD: 0.35},
	})
	limited := input("Think.")
	limited.Options = &client.RunOptions{MaxTokens: new(int64(500))}
	byCap, byBuyer := m.order(t, "agt_sold", input("Think.")), m.order(t, "agt_sold", limited)
	m.wantFailure(t, "the cap", byCap, "invalid_request", tokens)
	m.wantFailure(t, "the buyer's max_tokens", byBuyer, "invalid_request", fee+tokens)
}

// foreignModel is a streamingModel whose vocabulary the node doesn't know.
type foreignModel struct{ streamingModel }

func (*foreignModel) Models(context.Context) ([]model.Info, error) {
	return []model.Info{{ID: "openai/foreign", Backend: "openai", Model: "foreign", Capabilities: []string{model.OpChat}}}, nil
}

// The node's count of an output is an estimate unless it knows the model's vocabulary.
//
// Requirements: P11.
func TestBilledTokens_UnknownVocabulary(t *testing.T) {
	t.Parallel()
	m := newMarket(t, func(o *node.Options) { o.Providers = []model.Provider{new(foreignModel)} })
	m.sell(t, client.NewOffer{AgentID: "agt_sold", ModelRef: "openai/foreign", Terms: &client.Terms{PerMillionOutputUSD: 15}})
	wanted := map[string]int64{
		m.order(t, "agt_sold", input("silent"+strings.Repeat(" word", 20))): 0,
		m.order(t, "agt_sold", input("REPORT")):                             reportedOutput,
	}
	for runID, want := range wanted {
		if line := m.signedLine(t, runID); line.State != "agreed" || line.Usage.OutputTokens != want {
			t.Errorf("got a line that is %s with %+v, want agreed with %d output tokens", line.State, line.Usage, want)
		}
	}
}
