package toolauth_test

import (
	"net/http"
	"testing"

	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
)

// Some servers answer 401 for a session that they don't know. That calls for a new session, not a login.
func TestSession_UnknownWithStatus401(t *testing.T) {
	w := newWorld(t)
	server := mcpserver.StartStateful(t, mcpserver.StatefulOptions{Unknown: http.StatusUnauthorized})
	w.Protected = mcpserver.Protect(t, server)
	w.must(w.put(byMachine))
	count, _, err := w.catalog.GetTool(t.Context(), storage.Read{}, tenantID, toolID+".count")
	w.must(err)
	for range 2 {
		in := tool.Invocation{Auth: w.admin.Auth, RunID: "run_a", Tool: count}
		if got, _, err := w.nodes[0].tools.Invoke(t.Context(), in); err != nil || string(got) != "1" {
			t.Fatalf("the first count of a session is %s, %v", got, err)
		}
		server.Restart()
	}
}
