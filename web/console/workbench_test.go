package console_test

import (
	"net/url"
	"strings"
	"testing"
)

// The chat never continues a conversation whose restrictions it doesn't know, and keeps the draft of an
// agent that was deleted meanwhile.
func TestWorkbench_Chat(t *testing.T) {
	api := of(map[string]string{"POST /v1/agents/agt_a:try": "!503 dependency_unavailable"})
	b, base := signedIn(t, api)
	status, page := b.do("POST", base+"/agents/agt_a", url.Values{
		"token": {token(t, b.page(base+"/agents/new"))}, "do": {"chat"}, "chat": {"customer-7"}, "message": {"my message"},
		"editor": {"form"}, "text": {`{"temperature":1}`}, "instructions": {"my draft"}, "ask": {"on"},
	})
	if len(api.asked) != 1 || !strings.Contains(api.asked[0], `"instructions":"my draft","temperature":1`) ||
		!strings.Contains(api.asked[0], `"approve_all":true`) ||
		!strings.Contains(api.asked[0], `"conversation":{"id":"workbench-`) {
		t.Errorf("asked %v", api.asked)
	}
	for _, want := range []string{"my draft</textarea>", "my message</textarea>", "refused:", `data-edits="unsaved"`} {
		if status != 503 || !strings.Contains(page, want) {
			t.Fatalf("%d lacks %q:\n%s", status, want, page)
		}
	}
}

// Replays leave partners' runs alone, and share the cost limit.
func TestWorkbench_Replay(t *testing.T) {
	api := of(map[string]string{
		"GET /v1/agents/agt_a": `{"agent":{"agent_id":"agt_a"}}`,
		"GET /v1/runs": `{"runs":[{"run_id":"run_a","status":"completed"},{"run_id":"run_b","status":"completed"},
			{"run_id":"run_c","status":"completed","placement":{"forwarded_from":"globex"}}],"next_cursor":null}`,
		"POST /v1/runs/run_a:replay": "!409 conflict", "POST /v1/runs/run_b:replay": `{"run":{"run_id":"run_new"}}`,
	})
	b, base := signedIn(t, api)
	form := url.Values{
		"token": {token(t, b.page(base+"/agents/new"))}, "do": {"replay"}, "text": {`{"name":"x"}`}, "last": {"5"}, "max_cost": {"1"},
	}
	_, page := b.do("POST", base+"/agents/agt_a", form)
	const want = `POST /v1/runs/run_b:replay {"replay":{"agent":{"name":"x"},"max_cost_usd":0.5}}`
	if len(api.asked) != 2 || api.asked[1] != want || !strings.Contains(page, "refused: conflict") ||
		!strings.Contains(page, `data-poll="/console/runs/run_new/comparison"`) {
		t.Errorf("asked %v\n%s", api.asked, page)
	}
	for _, limit := range []string{"", "-1", "NaN", "1,5"} {
		form.Set("max_cost", limit)
		if status, _ := b.do("POST", base+"/agents/agt_a", form); status != 400 || len(api.asked) != 2 {
			t.Errorf("the limit %q: %d, asked %v", limit, status, api.asked)
		}
	}
}

// A panel that fails or is forbidden takes no other with it, and a count at its limit says so.
func TestOverview_Panels(t *testing.T) {
	b, base := signedIn(t, of(map[string]string{
		"GET /v1/run-stats":        `{"run_stats":{"running":1000,"count_limit":1000}}`,
		"GET /v1/usage":            "!403 forbidden",
		"GET /v1/federation/peers": "!503 dependency_unavailable",
		"GET /readyz":              `{"status":"ready"}`,
		"GET /v1/admin/cluster":    `{"cluster":{"leader":"a","members":[{"status":"alive"},{"stack_id":"b","status":"dead"}]}}`,
	}))
	page := b.page(base + "/?of=tenant")
	for text, want := range map[string]bool{
		"1,000+": true, "Finished runs": false, "Spend": false, "refused: dependency_unavailable": true,
		"degraded": true, "b is dead.": true,
	} {
		if strings.Contains(page, text) != want {
			t.Errorf("has %q: want %t\n%s", text, want, page)
		}
	}
}
