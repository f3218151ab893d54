package nodetest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
)

// rawClient sends the requests of other protocols than /v1 to a node.
type rawClient struct {
	base, key string
	http      *http.Client
}

func newRawClient(t *testing.T, at *nodetest.Node, key string) rawClient {
	transport := &http.Transport{DialContext: at.Network().DialContext}
	t.Cleanup(transport.CloseIdleConnections)

	return rawClient{base: at.URL(), key: key, http: &http.Client{Transport: transport}}
}

// rawResponse is a response that was read to its end.
type rawResponse struct {
	status int
	header http.Header
	body   string
}

// send makes a GET request, or a POST request if there is a body. header may be nil.
func (c rawClient) send(t *testing.T, path string, header map[string]string, body string) rawResponse {
	t.Helper()
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}

	request := result(http.NewRequestWithContext(t.Context(), method, c.base+path, strings.NewReader(body)))(t)
	request.Header.Set("Content-Type", "application/json")
	if c.key != "" {
		request.Header.Set("Authorization", "Bearer "+c.key)
	}
	for name, value := range header {
		request.Header.Set(name, value)
	}

	response := result(c.http.Do(request))(t)
	defer response.Body.Close()

	return rawResponse{response.StatusCode, response.Header, string(result(io.ReadAll(response.Body))(t))}
}

// clientMarket is a market whose tenants also have users with a rawClient.
type clientMarket struct {
	*market
	atBuyer, atSeller rawClient
	sellerNode        *nodetest.Node
}

// newClientMarket starts and pairs both organisations. configure changes the options of both.
func newClientMarket(t *testing.T, configure ...func(*node.Options)) *clientMarket {
	t.Helper()
	network := nodetest.NewNetwork(t)
	acme := network.NewOrg("acme", 1, configure...)
	globex := network.NewOrg("globex", 1, configure...)

	m := &clientMarket{sellerNode: globex.Node(0), market: &market{
		buyer:     traderAt(t, acme, "acme", tenant).Client,
		seller:    traderAt(t, globex, "globex", tenant).Client,
		peeringID: pair(t, acme.Node(0), globex.Node(0)),
	}}

	user := client.KeyCreate{PrincipalID: "usr_ann", PrincipalType: "user", Roles: []string{"tenant_user"}}
	m.atBuyer = newRawClient(t, acme.Node(0), result(m.buyer.IssueKey(t.Context(), tenant, user))(t).Secret)
	m.atSeller = newRawClient(t, globex.Node(0), result(m.seller.IssueKey(t.Context(), tenant, user))(t).Secret)
	return m
}

// sellKnown is sell, and waits until the buyer can create runs of the agent.
func (m *clientMarket) sellKnown(t *testing.T, o client.NewOffer) {
	t.Helper()
	m.sell(t, o)

	eventually(t, time.Minute, func(ctx context.Context) error {
		_, err := m.buyer.GetAgent(ctx, o.AgentID)
		return err
	})
}

// A turn that the user has abandoned ends at the seller too, whoever it waits for, and both sides
// agree on its bill.
//
// Requirements: P11.
func TestChatClient_AbandonedBoughtTurn(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	m := newClientMarket(t)

	guarded := client.Tool{Kind: "http", Approval: "always", Config: json.RawMessage(`{"url":"https://example.com/hook"}`)}
	result(m.seller.PutTool(ctx, "tool.cancel", guarded))(t)
	result(m.seller.PutAgent(ctx, "agt_shop", client.Agent{ToolIDs: []string{"tool.ask", "tool.cancel"}}))(t)
	m.sellKnown(t, client.NewOffer{AgentID: "agt_shop", Terms: &client.Terms{PerRunUSD: 0.02}})

	say := func(chatID, text string) (runID string) {
		body := fmt.Sprintf(`{"model":"agent/agt_shop","stream":true,"messages":[{"role":"user","content":%q}]}`, text)
		response := m.atBuyer.send(t, "/v1/chat/completions", map[string]string{"X-OpenWebUI-Chat-Id": chatID}, body)
		return response.header.Get("X-AgentOS-Run-Id")
	}

	for chatID, text := range map[string]string{
		"question": `/call tool.ask {"question":"Which order?"}`,
		"approval": `/call tool.cancel {"order":13}`,
	} {
		abandoned := say(chatID, text)
		if r := result(m.buyer.GetRun(ctx, abandoned))(t); r.Waiting == nil {
			t.Fatalf("%s: got a run that is %s with the output %+v, want it to wait", chatID, r.Status, r.Output)
		}

		say(chatID, "never mind")
		if r := awaitRun(t, m.buyer, abandoned, ended); r.Status != "canceled" {
			t.Fatalf("%s: got a run that is %s, want it canceled", chatID, r.Status)
		}

		if r := awaitRun(t, m.seller, abandoned, ended); r.Status != "canceled" {
			t.Errorf("%s: the seller's run is %s, want canceled", chatID, r.Status)
		}
		if line := m.signedLine(t, abandoned); line.State != "agreed" {
			t.Errorf("%s: the receipt is %s, want agreed", chatID, line.State)
		}
	}
}
