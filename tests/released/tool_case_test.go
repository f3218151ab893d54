package released_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/harness"
)

// TestReleased_ToolConfigCase: fields that a release has stored in the wrong letter case keep working, and are
// now masked and checked.
func TestReleased_ToolConfigCase(t *testing.T) {
	t.Parallel()
	server := mcpserver.Start(t, mcpserver.Latest, mcpserver.Tool{
		Name: "find", Call: func(_ http.ResponseWriter, r *http.Request, _ mcpserver.Call) any {
			return mcpserver.Text(fmt.Sprint("authorized: ", r.Header.Get("X-Key") == "s3cret"))
		},
	})
	cluster := harness.NewCluster(t, harness.ReleasedBinary(t, harness.FourthRelease), &starter, 1, "--tool-networks", "127.0.0.0/8")
	node, tn := cluster.Nodes[0], harness.NewTenant(t, cluster.Admin(t, 0), nil)
	crm := harness.JSON(`{"tool":{"kind":"mcp","config":{"url":%q,"Headers":{"X-Key":"s3cret"}}}}`, server.URL)
	reserved := harness.JSON(`{"tool":{"kind":"search","config":{"Namespace":"kv"}}}`)
	tn.Want(t, 201, "PUT", "/v1/tools/tool.crm", crm)
	tn.Want(t, 201, "PUT", "/v1/tools/tool.notes", reserved)
	tn.Want(t, 201, "PUT", "/v1/agents/agt_a", harness.JSON(`{"agent":{"tool_ids":["tool.crm","tool.notes"]}}`))
	node.Kill(t)
	node.Binary = suite.Binary(t)
	node.Launch(t)
	node.AwaitReady(t)

	call := func(text string) string { return fmt.Sprint(tn.Journal(t, tn.Ask(t, "agt_a", "/call "+text))) }
	for _, c := range []struct{ got, want string }{
		{call("tool.crm.find {}"), "authorized: true"},
		{call(`tool.notes {"query":"a"}`), "reserved name"},
		{string(tn.Want(t, 200, "GET", "/v1/tools", nil).Body), `"X-Key":"********"`},
		{string(tn.Want(t, 200, "POST", "/v1/tools/tool.crm:refresh", nil).Body), `"X-Key":"********"`},
		{string(tn.Want(t, 200, "PUT", "/v1/tools/tool.crm", crm).Body), "Headers is read as headers"},
		{string(tn.Want(t, 400, "PUT", "/v1/tools/tool.notes", reserved).Body), "reserved name"},
	} {
		if !strings.Contains(c.got, c.want) || strings.Contains(c.got, "s3cret") {
			t.Errorf("got %s, want %s and no secret", c.got, c.want)
		}
	}
}
