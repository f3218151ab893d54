package nodetest_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/tests/fake/a2aserver"
)

const outsideTool = "tool.travel"

// newOutsideMarket returns a market whose seller has an A2A agent as outsideTool.
func newOutsideMarket(t *testing.T) *market {
	t.Helper()
	remote := a2aserver.Start(t)
	m := newMarket(t, func(o *node.Options) { o.ToolNetworks = []string{"127.0.0.1"} })
	config := fmt.Appendf(nil, `{"url":%q,"max_data_classification":"internal"}`, remote.URL)
	result(m.seller.PutTool(t.Context(), outsideTool, client.Tool{Kind: "a2a", Config: config}))(t)
	return m
}

// An outside agent's JSON is taken out of its text like a model's. If the seller completed the run
// without the value, the buyer would fail it, and honest partners would have a dispute.
//
// Requirements: P8, P10.
func TestOutsideAgent_OutputSchema(t *testing.T) {
	t.Parallel()
	const agentID, value = "agt_travel", `{"city":"Oslo"}`
	m := newOutsideMarket(t)
	m.sell(t, client.NewOffer{AgentID: agentID, ToolID: outsideTool, Terms: &client.Terms{PerRunUSD: 0.25}})
	wanted := map[string]string{ // by the agent's answer
		value:                                    value,
		"```json\n{\"city\": \"Oslo\"}\n```":     value,
		"Here it is: " + value + " Have a look.": value,
		"```json\n{\"town\": \"Oslo\"}\n```":     "",
	}
	runIDs := map[string]string{}
	for answer := range wanted {
		req := input("say " + answer)
		req.OutputSchema = json.RawMessage(`{"type":"object","required":["city"]}`)
		runIDs[answer] = m.order(t, agentID, req)
	}
	for answer, want := range wanted {
		if line := m.signedLine(t, runIDs[answer]); line.State != "agreed" {
			t.Errorf("%q: got a line that is %s (%s), want agreed", answer, line.State, line.Dispute)
		}
		for side, at := range map[string]*client.Client{"buyer": m.buyer, "seller": m.seller} {
			r := result(at.GetRun(t.Context(), runIDs[answer]))(t)
			switch {
			case want == "" && r.Status != "failed":
				t.Errorf("%q: got a run that is %s at the %s, want failed", answer, r.Status, side)
			case want == "":
			case r.Output == nil:
				t.Errorf("%q: got the error %+v at the %s, want the value %s", answer, r.Error, side, want)
			case r.Output.Type != "json" || string(r.Output.Value) != want || r.Output.Text != want:
				t.Errorf("%q: got the %s output %q with the value %q at the %s, want %s as both",
					answer, r.Output.Type, r.Output.Text, r.Output.Value, side, want)
			}
		}
	}
}

// An agent that asks no model has no tokens, so token prices alone give it away. Such an offer is
// refused, and the seller is warned if the agent changes later.
//
// Requirements: P10.
func TestOutsideAgent_TokenPrices(t *testing.T) {
	t.Parallel()
	m := newOutsideMarket(t)
	tokens, withFee := &client.Terms{PerMillionOutputUSD: 15}, &client.Terms{PerRunUSD: 0.02, PerMillionOutputUSD: 15}
	for _, c := range []struct {
		name  string
		offer client.NewOffer
		fails bool
	}{
		{"free", client.NewOffer{ToolID: outsideTool}, false},
		{"token prices", client.NewOffer{ToolID: outsideTool, Terms: tokens}, true},
		{"with a fee", client.NewOffer{ToolID: outsideTool, Terms: withFee}, false},
		{"announced", client.NewOffer{ToolID: outsideTool, Terms: tokens, From: time.Now().Add(time.Hour)}, true},
		{"a model", client.NewOffer{AgentID: "agt_model", ModelRef: "builtin/echo-1", Terms: tokens}, false},
	} {
		c.offer.Organization = "acme"
		_, err := m.seller.AddOffer(t.Context(), c.offer)
		refused := fault.Is(err, fault.InvalidRequest) && strings.Contains(err.Error(), "--per-run")
		if refused != c.fails || (err != nil) != c.fails {
			t.Errorf("%s: got the error %v, want one that names --per-run: %v", c.name, err, c.fails)
		}
	}
	changed := map[string]client.Agent{"agent": {OnlyTool: outsideTool}}
	answer := result(m.seller.Do(t.Context(), client.Request{Method: "PUT", Path: "/v1/agents/agt_model", Body: changed}))(t)
	if got := strings.Join(answer.Warnings(), "\n"); !strings.Contains(got, "only token prices") {
		t.Errorf("the agent has lost its model: got the warnings %q, want one about token prices", got)
	}
}
