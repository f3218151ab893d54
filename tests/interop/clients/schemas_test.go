package clients_test

import "testing"

// Without it, one agent's output schema could hide all agents from an MCP client.
func TestMCP_OutputSchemas(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	node(t, "@modelcontextprotocol/sdk", "schemas.test.mjs", "BASE_URL="+tn.Base, "KEY="+tn.Key)
}
