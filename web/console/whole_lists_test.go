package console_test

import (
	"net/http"
	"strings"
	"testing"
)

// latePages begins some lists with two pages that are empty but have a cursor, as a node's are once it
// has examined many records.
type latePages struct {
	http.Handler
	plurals map[string]string // by path
}

func (l latePages) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	plural := l.plurals[r.URL.Path]
	cursor := r.URL.Query().Get("cursor")
	if plural == "" || cursor == "xx" {
		l.Handler.ServeHTTP(w, r)
		return
	}

	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write([]byte(`{"` + plural + `":[],"next_cursor":"` + cursor + `x"}`))
}

// No page may take the first page of a list for the whole.
func TestPages_FollowCursors(t *testing.T) {
	const call = `{"tool_call_id":"tcall_late","run_id":"run_1","agent_id":"agt_late","tool_id":"tool.x","needs":"approval"}`
	api := of(map[string]string{
		"GET /v1/calls":        `{"calls":[` + call + `],"next_cursor":null}`,
		"GET /v1/agents":       `{"agents":[{"agent_id":"agt_late","tool_ids":["tool.x"]}],"next_cursor":null}`,
		"GET /v1/tools/tool.x": `{"tool":{"tool_id":"tool.x","kind":"http"}}`,
		"GET /v1/tools":        `{"tools":[{"tool_id":"tool.late","kind":"http"}],"next_cursor":null}`,
	})
	b, base := signedIn(t, latePages{api, map[string]string{"/v1/calls": "calls", "/v1/agents": "agents", "/v1/tools": "tools"}})

	for path, want := range map[string]string{
		"/calls":        "tcall_late",
		"/tools/tool.x": "<option>agt_late</option>",
		"/runs/new":     "agt_late",
		"/agents/new":   "tool.late",
	} {
		if page := b.page(base + path); !strings.Contains(page, want) {
			t.Errorf("%s: got a page without %q:\n%s", path, want, page)
		}
	}
}
