//go:build simulation

package lifecycle_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
)

// webhookMessage is the body of a delivery.
type webhookMessage struct {
	Type string
	Data struct {
		RunID     string `json:"run_id"`
		RootRunID string `json:"root_run_id"`
		AgentID   string `json:"agent_id"`
		Needs     []string
	}
}

// An application that has only a webhook for its own agent, and never polls, resolves all questions and approvals
// of a tree of runs in two companies. Without it, a peer's question could stall a run until its deadline.
func TestWebhook_AnswersWholeTree(t *testing.T) {
	var inbox chan []byte
	tap := func(path string, body []byte) {
		if path == "/desk" {
			inbox <- body
		}
	}

	inRoutingMarket(t, plan{onEndpoint: tap}, func(m *routingMarket) {
		t := m.w.t
		inbox = make(chan []byte, 100)
		m.sellInquisitiveAgent()

		hook := client.Webhook{URL: endpoint("/desk", 200, 0), AgentIDs: []string{"agt_claims"}}
		_, err := m.buyer.PutWebhook(m.w.ctx(), "whk_desk", hook)
		m.w.must(err)

		const ask, book = `/call tool.ask {"question":"When?"}`, `/call tool.book {}`
		delegate := func(toolID string, lines ...string) string {
			return "/call " + toolID + " " + toJSON(map[string]string{"text": strings.Join(lines, "\n")})
		}
		script := strings.Join([]string{
			ask, delegate("tool.helper", ask, book), delegate("tool.bought", ask, book, delegate("tool.helper", ask, book)),
		}, "\n")

		root, err := m.buyer.CreateRun(m.w.ctx(), "agt_claims", client.RunCreate{Input: client.Text{Type: "text", Text: script}})
		m.w.must(err)

		resolved, told := m.serveDesk(inbox, root.ID)
		wantList(t, "the resolved calls", resolved,
			"agt_claims answer", "agt_helper answer", "agt_helper approval",
			"agt_routed answer", "agt_routed approval", "agt_routed answer", "agt_routed approval")

		// As before, the webhook hears of its own agent's waits and end. Of other agents, it hears only what needs a person.
		wantList(t, "the kinds of deliveries", slices.Compact(slices.Sorted(slices.Values(told))),
			"agt_claims completed []", "agt_claims waiting [answer]", "agt_claims waiting [run]",
			"agt_helper waiting [answer]", "agt_helper waiting [approval]",
			"agt_routed waiting [answer run]", "agt_routed waiting [answer]",
			"agt_routed waiting [approval run]", "agt_routed waiting [approval]")
	})
}

// sellInquisitiveAgent gives both companies an agent that can ask, book with an approval, and call a helper that can too.
func (m *routingMarket) sellInquisitiveAgent() {
	ctx, globex := m.w.ctx(), m.parties["globex"]
	succeed := func(_ any, err error) { m.w.must(err) }
	asking := func(toolIDs ...string) client.Agent {
		return client.Agent{ModelRef: "builtin/echo-1", ToolIDs: append(toolIDs, "tool.ask", "tool.book")}
	}

	for _, p := range []*party{m.buyer, globex} {
		succeed(p.PutTool(ctx, "tool.book", client.Tool{
			Kind: "http", Approval: "always", InputSchema: []byte(`{"type":"object"}`),
			Config: []byte(toJSON(map[string]string{"url": endpoint("/book", 200, 0)})),
		}))
		succeed(p.PutAgent(ctx, "agt_helper", asking()))
		succeed(p.PutTool(ctx, "tool.helper", client.Tool{Kind: "agent", Config: []byte(`{"agent_id":"agt_helper"}`)}))
	}

	succeed(globex.PutAgent(ctx, routedAgentID, asking("tool.helper")))
	m.pair(m.buyer, globex)
	m.offer(globex, m.buyer, routedFeeUSD)

	peering, err := globex.org.operator.GetPeering(ctx, "acme")
	m.w.must(err)
	peering.Exports[0].Scopes = append(peering.Exports[0].Scopes, "calls:approve")
	succeed(globex.org.operator.PutExports(ctx, peering.ID, peering.Exports))

	succeed(m.buyer.UseOffer(ctx, "globex", routedAgentID, client.OfferUse{AsTool: "tool.bought"}))
	succeed(m.buyer.PutAgent(ctx, "agt_claims", asking("tool.helper", "tool.bought")))
	<-time.After(verdictWithin)
}

// serveDesk acts on deliveries until the topmost run has ended. It returns the calls that it has resolved, and
// what it was told.
func (m *routingMarket) serveDesk(inbox <-chan []byte, rootID string) (resolved, told []string) {
	for {
		var message webhookMessage
		select {
		case body := <-inbox:
			m.w.must(json.Unmarshal(body, &message))
		case <-time.After(time.Minute):
			m.w.t.Fatalf("no further delivery after %q and the calls %q", told, resolved)
		}

		data, event := message.Data, strings.TrimPrefix(message.Type, "agentos.run.")
		told = append(told, data.AgentID+" "+event+" ["+strings.Join(data.Needs, " ")+"]")

		about, err := m.buyer.GetRun(m.w.ctx(), data.RunID)
		m.w.must(err)
		if data.RootRunID != rootID || about.AgentID != data.AgentID {
			m.w.t.Errorf("got %+v for a run of %s, want that agent and the topmost run %s", data, about.AgentID, rootID)
		}
		if event != "waiting" {
			return resolved, told
		}

		for _, needs := range data.Needs {
			outcome, needsPerson := map[string]client.Resolve{
				"answer": {Output: []byte(`"On Monday."`)}, "approval": {Decision: "approve"},
			}[needs]
			if !needsPerson {
				continue
			}

			for call, err := range m.buyer.Calls(client.CallFilter{RunID: data.RootRunID, Needs: needs}).All(m.w.ctx()) {
				m.w.must(err)
				_, err = m.buyer.ResolveCall(m.w.ctx(), call.RunID, call.ID, outcome)
				m.w.must(err)
				resolved = append(resolved, call.AgentID+" "+needs)
			}
		}
	}
}
