package onenode_test

import (
	"net/http"
	"slices"
	"testing"

	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/harness"
)

// The first request of a call has the headers that the tool's schema asks for, because a gateway may
// refuse it without an error of the protocol.
func TestMCP_ParameterHeaders(t *testing.T) {
	t.Parallel()
	server := mcpserver.Start(t, mcpserver.Latest, mcpserver.Tool{
		Name: "query",
		InputSchema: map[string]any{"type": "object", "properties": map[string]any{
			"region": map[string]any{"type": "string", "x-mcp-header": "Region"},
		}},
		Call: func(_ http.ResponseWriter, r *http.Request, _ mcpserver.Call) any {
			return mcpserver.Text("in " + r.Header.Get("Mcp-Param-Region"))
		},
	})

	tn := suite.Tenant(t, nil)
	tn.Want(t, 201, "PUT", "/v1/tools/tool.db", harness.JSON(`{"tool":{"kind":"mcp","config":{"url":%q}}}`, server.URL))
	tn.Want(t, 201, "PUT", "/v1/agents/agt_db", `{"agent":{"only_tool":"tool.db.query"}}`)
	before := len(server.Methods())

	for region, want := range map[string]string{"eu-west": "in eu-west", "Köln": "in =?base64?S8O2bG4=?="} {
		runID := tn.Ask(t, "agt_db", `{"region":"`+region+`"}`)
		if got := outcomeOf(t, tn.Journal(t, runID)); got.Str("output") != want {
			t.Errorf("got %v, want %q", got.Payload, want)
		}
	}
	if methods := server.Methods()[before:]; server.Calls() != 2 || slices.Contains(methods, "tools/list") {
		t.Errorf("got %v, want one request for each call", methods)
	}
}
