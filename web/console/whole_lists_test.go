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

// A peer's page may say that no run has failed only if it has seen the end of the list.
func TestPartner_FailuresFollowCursors(t *testing.T) {
	const failed = `{"run_id":"run_late","agent_id":"agt_x","status":"failed","error":{"code":"internal","message":"It broke."}}`
	for runs, want := range map[string]string{
		`{"runs":[` + failed + `],"next_cursor":null}`: "It broke.",
		`{"runs":[],"next_cursor":null}`:               "None of the latest runs has failed.",
		`{"runs":[],"next_cursor":"endless"}`:          "Older runs were not searched.",
	} {
		api := of(map[string]string{
			"GET /v1/federation/offers": `{"offers":[],"next_cursor":null}`,
			"GET /v1/federation/peers":  peers(peer("stk_1", "globex", "")),
		})
		b, base := signedIn(t, latePages{api, map[string]string{"/v1/runs": "runs"}})
		api.fixed["GET /v1/runs"] = runs
		contains(t, section(b.page(base+"/partners/globex"), "failures"), want)
	}
}
