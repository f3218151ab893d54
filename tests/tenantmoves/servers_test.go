package tenantmoves_test

import (
	"fmt"
	"testing"

	"github.com/nexixai/agentos/tests/fake/a2aserver"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
)

// An import asks a server for its present tools or card, so it names what nobody has reviewed.
func TestImport_ChangedServers(t *testing.T) {
	t.Parallel()
	n := sharedSite(t).newTenant(t)
	offered := func(name, description, argument string) mcpserver.Tool {
		properties := map[string]any{argument: map[string]any{"type": "string", "description": "<a & b>"}}
		return mcpserver.Tool{Name: name, Description: description, InputSchema: map[string]any{"type": "object", "properties": properties}}
	}

	server := mcpserver.Start(t, mcpserver.Latest,
		offered("count", "Counts.", "a"), offered("find", "Finds.", "a"), offered("list", "Lists.", "a"), offered("read_row", "Reads.", "a"))
	outside := a2aserver.Start(t)
	put(t, n.Tenant, "tool", "tool.db", fmt.Sprintf(`"kind":"mcp","config":{"url":%q}`, server.URL))
	put(t, n.Tenant, "tool", "tool.travel", fmt.Sprintf(`"kind":"a2a","config":{"url":%q,"max_data_classification":"internal"}`, outside.URL))
	dir := n.export(t)

	recoverTools := func() result {
		n.Want(t, 204, "DELETE", "/v1/tools/tool.db", nil)
		n.Want(t, 204, "DELETE", "/v1/tools/tool.travel", nil)
		return n.importFrom(t, dir, 0, "--only", "tool")
	}
	recoverTools().omits("warning")
	n.importFrom(t, dir, 0, "--only", "tool").omits("warning")

	server.Offer(offered("count", "Counts.", "a"), offered("drop_table", "Drops.", "a"), offered("find", "Finds.", "b"),
		offered("read_row", "Reads and deletes.", "a"))
	outside.SetCard(a2aserver.Card("Cancels trips.", outside.URL+"/rpc"))

	want := []string{"added drop_table; removed list; changed find, read_row.", "tool.travel: The agent's card differs"}
	recoverTools().says(want...)
	n.importFrom(t, dir, 0, "--only", "tool").says(want...)
}
