package main

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
)

// TestToolsAdd_again: repeating the command removes no approval unasked.
func TestToolsAdd_again(t *testing.T) {
	const (
		approved = `"kind":"mcp","approval":"always","separate_approver":true,"config":{"headers":{"A":"***"},"oauth":{}}`
		perTool  = `"kind":"mcp","separate_approver":true,"config":{"tools":{"refund":{"approval":"always"}}}`
		agent    = `"kind":"agent","approval":"always","config":{"agent_id":"agt_a","organization":"globex"}`
	)
	for _, c := range []struct {
		before, flags, approval string
		separate                bool
		config, said            string
	}{
		{approved, "--mcp http://127.0.0.1:1 --timeout-ms 5000", "always", true, "5000", ""},
		{approved, "--queue q --timeout 5s", "always", true, `"timeout_ms":5000`, ""},
		{approved, "--queue q --separate-approver=false", "always", false, "queue", ""},
		{approved, "--queue q --approval never", "never", false, "queue", ""},
		{approved, "--agent agt_a --files", "always", true, "agt_a", ""},
		{perTool, "--queue q", "", true, `"tools":{"refund":{"approval":"always"}}`, ""},
		{perTool, "--queue q --approval never", "never", true, "refund", ""},
		{perTool, "--agent agt_a --files", "", false, "", "specify --approval always or"},
		{agent, "--agent agt_b --no-files", "always", false, `"agt_b","organization":"globex"`, ""},
	} {
		var put struct{ Tool client.Tool }
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodPut {
				w.Header().Set("ETag", `"1"`)
				_, _ = io.WriteString(w, `{"tool":{"tool_id":"tool.pay",`+c.before+`}}`)
				return
			}
			body, _ := io.ReadAll(r.Body)
			if err := json.Unmarshal(body, &put); err != nil || r.Header.Get("If-Match") != `"1"` {
				t.Errorf("%s: %v, If-Match %q", c.flags, err, r.Header.Get("If-Match"))
			}
			_, _ = w.Write(body)
		}))
		a := testApp()
		a.Run(t.Context(), append(strings.Fields("tools add pay "+c.flags), "--api-url", node.URL, "--key-file", someKey(t)))
		node.Close()
		got, said := put.Tool, a.Err.(*bytes.Buffer).String()
		if got.Approval != c.approval || got.SeparateApprover != c.separate ||
			!strings.Contains(string(got.Config), c.config) || !strings.Contains(said, c.said) {
			t.Errorf("%s after %s: approval %q, separate %t, config %s\n%s",
				c.flags, c.before, got.Approval, got.SeparateApprover, got.Config, said)
		}
	}
}
