package nodetest_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/tests/a2aserver"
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
