package main

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// The node ignores an option of the tool. The put of the agent, which follows and may
// fail, must not hide that.
func TestWarnings_EveryWrite(t *testing.T) {
	for _, agentStatus := range []int{http.StatusCreated, http.StatusConflict} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method == http.MethodGet:
				w.WriteHeader(http.StatusNotFound)
				_, _ = io.WriteString(w, `{"error":{"code":"not_found","message":"There is none."}}`)
			case r.URL.Path == "/v1/tools/tool.a":
				w.Header().Set("X-AgentOS-Ignored-Fields", "tool.config.failed_is_crash")
				_, _ = io.WriteString(w, `{"tool":{"tool_id":"tool.a"},"warnings":["Of the tool.","Of both."]}`)
			default:
				w.WriteHeader(agentStatus)
				_, _ = io.WriteString(w, `{"agent":{},"error":{"code":"conflict"},"warnings":["Of both."]}`)
			}
		}))
		defer node.Close()

		a := testApp()
		a.Run(t.Context(), []string{
			"agents", "connect", "agt_a", "--a2a", "https://agent.invalid", "--max-class", "public", "--failed-is-crash",
			"--api-url", node.URL, "--key-file", someKey(t),
		})

		said := a.Err.(*bytes.Buffer).String()
		for _, want := range []string{"ignored unknown fields: tool.config.failed_is_crash", "Of the tool.", "Of both."} {
			if strings.Count(said, want) != 1 {
				t.Errorf("status %d: got\n%s\nwant %q once", agentStatus, said, want)
			}
		}
	}
}
