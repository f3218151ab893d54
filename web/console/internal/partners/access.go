package partners

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// accessView says how a customer calls an agent. It is the view of access.html and of "access".
type accessView struct {
	*client.CustomerAccess
	AgentID      string
	BoundPartner string
	Warnings     []string
}

// Model returns the name under which an OpenAI client calls the agent.
func (v accessView) Model() string { return "agent/" + v.AgentID }

// HTTPS reports whether the customer may need the API's certificate.
func (v accessView) HTTPS() bool { return strings.HasPrefix(v.OpenAIURL, "https:") }

// ExampleBody returns the body of a chat completion request for the agent.
func (v accessView) ExampleBody() string {
	return fmt.Sprintf(`{"model":%s,"messages":[{"role":"user","content":"Hello"}]}`, rawjson.MustMarshal(v.Model()))
}

// readAccess reads the URLs of the first agent that the customer may run. They are based on the
// node's advertised address, because the console may be open on the admin listener.
func (v *partnerView) readAccess(q *ui.Request) {
	i := slices.IndexFunc(v.Sold, func(o offer) bool { return o.Granted })
	if i < 0 || !q.May("peers:read") {
		return
	}

	node, err := q.API.PeerInfo(q.Context())
	if !v.ok("the API’s address", err) {
		return
	}

	base := node.Endpoints.StackA
	agentID := v.Sold[i].AgentID
	a2a := base + "/a2a/" + agentID

	urls := &client.CustomerAccess{
		OpenAIURL: base + "/v1", MCPURL: base + "/mcp", A2AURL: a2a + "/", A2AWholeURL: a2a + ":whole/",
	}
	v.Access = &accessView{CustomerAccess: urls, AgentID: agentID, BoundPartner: v.Sold[i].BoundPartner}
}
