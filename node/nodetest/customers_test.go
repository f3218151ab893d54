package nodetest_test

import (
	"net/http"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
)

// shop is a tenant that sells to customers in its own cluster.
type shop struct {
	trader
	node *nodetest.Node
	// last is the latest response to the seller.
	last *client.Answer
}

func newShop(t *testing.T, configure ...func(*node.Options)) *shop {
	cluster := nodetest.NewNetwork(t).NewOrg("globex", 1, configure...)
	s := &shop{trader: traderAt(t, cluster, "globex", tenant), node: cluster.Node(0), last: new(client.Answer)}
	s.Client = s.With(client.Call{TenantID: tenant, Answer: s.last})
	return s
}

// addCustomer offers an agent to a new customer, with a full journal.
func (s *shop) addCustomer(t *testing.T, customerID, agentID string) trader {
	t.Helper()
	offer := client.NewOffer{AgentID: agentID, CustomerID: customerID, Journal: "full", Terms: &client.Terms{}}
	_, access, err := s.AddCustomerOffer(t.Context(), offer)
	if err != nil {
		t.Fatal(err)
	}

	liftRateLimits(t, s.node.Client(), customerID)
	return s.withKey(t, customerID, access.Secret)
}

// addMember creates a tenant member that may run one agent.
func (s *shop) addMember(t *testing.T, tenantID, agentID string) trader {
	t.Helper()
	key := result(s.IssueKey(t.Context(), tenantID, client.KeyCreate{
		PrincipalID: "usr_ann", PrincipalType: "user", Roles: []string{"tenant_member"}, AgentIDs: []string{agentID},
	}))(t)
	return s.withKey(t, tenantID, key.Secret)
}

func (s *shop) withKey(t *testing.T, tenantID, secret string) trader {
	transport := &http.Transport{DialContext: s.node.Network().DialContext}
	t.Cleanup(transport.CloseIdleConnections)

	options := client.Options{BaseURL: s.node.URL(), Key: secret, HTTP: &http.Client{Transport: transport}}
	return trader{result(client.New(options))(t), s.organization, tenantID}
}

// putFront stores agt_front, whose only tool is agt_clerk with these fields.
func (s *shop) putFront(t *testing.T, clerk string) {
	t.Helper()
	s.put(t, "agt_clerk", clerk)
	s.put(t, "tool.clerk", `"kind":"agent","config":{"agent_id":"agt_clerk"}`)
	s.put(t, "agt_front", `"tool_ids":["tool.clerk"]`)
}
