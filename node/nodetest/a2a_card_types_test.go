package nodetest_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/tests/fake/a2aserver"
)

// A client that trusts the card must not be invited to send a file that the agent refuses.
//
// Requirements: P10, P11.
func TestA2AClient_CardListsAcceptedTypes(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	m := newClientMarket(t, func(o *node.Options) { o.ToolNetworks = []string{"127.0.0.1"} })

	for name, c := range map[string]struct{ modes, want string }{
		"words":    {`"text"`, "text/plain"},
		"pictures": {`"text/plain","image/*"`, "text/plain image/*"},
		"model":    {"", "text/plain application/json application/pdf image/png image/jpeg image/gif image/webp"},
	} {
		agentID := "agt_" + name
		definition := client.Agent{A2A: "public"}

		if c.modes != "" {
			remote := a2aserver.Start(t)
			remote.SetCard(`{"defaultInputModes":[` + c.modes + `],` + a2aserver.Card("Reads.", remote.URL+"/rpc")[1:])

			definition.OnlyTool = "tool." + name
			config := fmt.Appendf(nil, `{"url":%q,"max_data_classification":"internal"}`, remote.URL)
			result(m.seller.PutTool(ctx, definition.OnlyTool, client.Tool{Kind: "a2a", Config: config}))(t)
		}

		result(m.seller.PutAgent(ctx, agentID, definition))(t)
		m.sellKnown(t, client.NewOffer{AgentID: agentID})

		_, access, err := m.seller.AddCustomerOffer(ctx,
			client.NewOffer{AgentID: agentID, CustomerID: "tnt_" + name, Terms: &client.Terms{}})
		result(0, err)(t)

		for reader, at := range map[string]rawClient{
			"seller":   m.atSeller,
			"buyer":    m.atBuyer,
			"customer": newRawClient(t, m.sellerNode, access.Secret),
			"anybody":  newRawClient(t, m.sellerNode, ""),
		} {
			got := strings.Join(at.card(t, "/a2a/"+agentID+"/").DefaultInputModes, " ")
			if got != c.want {
				t.Errorf("%s, read by %s: got %q, want %q", agentID, reader, got, c.want)
			}
		}
	}
}
