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

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
)

// loopingModel always calls a tool. Before that, it writes what follows the colon in the user's message.
type loopingModel struct{ streamingModel }

func (*loopingModel) Chat(_ context.Context, _ string, req *model.ChatRequest, sink func(model.Delta) error) (*model.ChatResponse, error) {
	var text string
	for _, m := range req.Messages {
		if m.Role == "user" {
			_, text, _ = strings.Cut(m.Content, ":")
		}
	}

	if sink != nil && text != "" {
		if err := sink(model.Delta{Text: text}); err != nil {
			return nil, err
		}
	}

	call := model.ToolCall{ID: "call_1", Name: req.Tools[0].Name, Arguments: json.RawMessage("{}")}
	return &model.ChatResponse{
		Message:      model.Message{Role: "assistant", Content: text, ToolCalls: []model.ToolCall{call}},
		FinishReason: "tool_calls", Usage: &model.Usage{InputTokens: 10, OutputTokens: 5},
	}, nil
}

// feeOutcome is what a failed run costs its buyer, and what it counts in the grant's budget.
type feeOutcome struct{ owed, counted float64 }

// newFailingShop returns a shop whose agents fail, and the server of agt_mcp.
func newFailingShop(t *testing.T) (*shop, *mcpserver.Server) {
	s := newShop(t, func(o *node.Options) {
		o.Providers = []model.Provider{new(loopingModel)}
		o.ToolNetworks = []string{"127.0.0.1"}
	})
	const looping = `"model_ref":"openai/gpt-4o","tool_ids":["tool.echo"],"run_defaults":{"max_steps":2}`
	s.put(t, "agt_loops", looping)

	lab := s.addDepartment(t, "tnt_lab")
	for agentID, stream := range map[string]bool{"agt_streamed": true, "agt_withheld": false} {
		lab.put(t, agentID, looping)
		s.put(t, agentID, "")
		s.passOn(t, lab, agentID, fmt.Sprintf(`"stream":%v`, stream))
	}

	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, _ := strconv.Atoi(r.URL.Path[1:])
		w.WriteHeader(status)
	}))
	t.Cleanup(api.Close)
	for _, status := range []string{"401", "402", "405", "422"} {
		s.put(t, "tool.s"+status, fmt.Sprintf(`"kind":"http","config":{"url":"%s/%s"}`, api.URL, status))
		s.put(t, "agt_"+status, `"only_tool":"tool.s`+status+`"`)
		s.put(t, "tool.child"+status, `"kind":"agent","config":{"agent_id":"agt_`+status+`"}`)
		s.put(t, "agt_parent"+status, `"only_tool":"tool.child`+status+`"`)
	}

	server := mcpserver.Start(t, mcpserver.Latest, mcpserver.Tool{
		Name: "find", InputSchema: map[string]any{"type": "object"},
		Call: func(http.ResponseWriter, *http.Request, mcpserver.Call) any {
			failure := mcpserver.Text("There is no such name.")
			failure["isError"] = true
			return failure
		},
	})
	s.put(t, "tool.crm", fmt.Sprintf(`"kind":"mcp","approval":"never","config":{"url":%q}`, server.URL))
	s.put(t, "agt_mcp", `"only_tool":"tool.crm.find"`)
	return s, server
}

// sellStreamed sells an agent for a quarter, with a budget for two runs.
func (s *shop) sellStreamed(t *testing.T, customerID, agentID, journal string) trader {
	t.Helper()
	return s.sellTo(t, client.NewOffer{
		AgentID: agentID, CustomerID: customerID, Stream: new(true), Journal: journal,
		Terms: &client.Terms{PerRunUSD: 0.25, Subcontracts: true}, Budget: &client.GrantBudget{MaxCostUSD: 0.5, Window: "month"},
	})
}

// A fee is due for released text and for a rejected input.
//
// Requirements: P8, P11.
func TestRefinedFees(t *testing.T) {
	t.Parallel()
	s, server := newFailingShop(t)

	var free feeOutcome
	owed := feeOutcome{owed: 0.25, counted: 0.25}
	counted := feeOutcome{counted: 0.25}
	for name, c := range map[string]struct {
		agentID, text, journal string
		noDeltas               bool
		want                   feeOutcome
	}{
		"only_calls":     {agentID: "agt_loops", text: "say:", want: counted},
		"white_space":    {agentID: "agt_loops", text: "say:\n\n", want: counted},
		"text":           {agentID: "agt_loops", text: "say:Yes.", want: owed},
		"unsent_text":    {agentID: "agt_loops", text: "say:Yes.", noDeltas: true, want: counted},
		"journaled_text": {agentID: "agt_loops", text: "say:Yes.", journal: "full", noDeltas: true, want: owed},
		"suppliers_text": {agentID: "agt_streamed", text: "say:Yes.", want: owed},
		"withheld_text":  {agentID: "agt_withheld", text: "say:Yes.", want: counted},
		"401":            {agentID: "agt_401", text: "{}", want: free},
		"402":            {agentID: "agt_402", text: "{}", want: counted},
		"405":            {agentID: "agt_405", text: "{}", want: counted},
		"422":            {agentID: "agt_422", text: "{}", want: owed},
		"childs_401":     {agentID: "agt_parent401", text: `{"text":"{}"}`, want: free},
		"childs_402":     {agentID: "agt_parent402", text: `{"text":"{}"}`, want: counted},
		"isError":        {agentID: "agt_mcp", text: "{}", want: counted},
	} {
		t.Run(name, func(t *testing.T) {
			req := input(c.text)
			req.Options = &client.RunOptions{StreamEvents: new(!c.noDeltas)}

			customer := s.sellStreamed(t, "tnt_"+name, c.agentID, c.journal)
			r := customer.run(t, c.agentID, req)
			budget := result(s.GetPeering(t.Context(), customer.tenantID))(t).Budgets[0]

			got := feeOutcome{owed: r.Usage.CostUSD, counted: budget.Spent}
			if r.Status != "failed" || got != c.want {
				t.Errorf("got %+v with the error %+v, want a failure and %+v", got, r.Error, c.want)
			}
		})
	}

	t.Run("the budget bounds free calls", func(t *testing.T) {
		customer := s.sellStreamed(t, "tnt_guessing", "agt_mcp", "")
		before := server.Calls()

		for _, code := range []fault.Code{fault.Unavailable, fault.Unavailable, fault.QuotaExceeded} {
			wantRunError(t, customer.run(t, "agt_mcp", input("{}")), code, "")
		}
		if got := server.Calls() - before; got != 2 {
			t.Errorf("got %d calls, want 2", got)
		}
	})
}
