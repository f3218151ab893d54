package console_test

import (
	"net/url"
	"strings"
	"testing"
)

// Whoever decides reads what came of it, with a link to the run, and stays on the page of the form.
func TestCalls_Decided(t *testing.T) {
	const call = `{"tool_call_id":"tcall_1","run_id":"run_below","agent_id":"agt_b","tool_id":"tool.pay","needs":"approval"}`
	api := of(map[string]string{
		"GET /v1/calls": `{"calls":[],"next_cursor":null}`, "POST /v1/runs/run_below/calls/tcall_1:resolve": `{"call":` + call + `}`,
		"GET /v1/runs/run_above": `{"run":{"run_id":"run_above","agent_id":"agt_a","status":"completed"}}`, "GET /v1/runs/run_above/events": "event: x\n\n",
	})
	b, base := signedIn(t, api)
	secret := token(t, b.page(base+"/calls"))
	for back, title := range map[string]string{"/console/calls": "Waiting calls</h1>", "/console/runs/run_above": "<h1>agt_a"} {
		for do, want := range map[string]string{"approve": "The call of tool.pay was approved.", "deny": "The call of tool.pay was denied."} {
			status, page := b.do("POST", base+"/runs/run_below/calls/tcall_1", url.Values{"token": {secret}, "do": {do}, "back": {back}})
			if status != 200 || !strings.Contains(page, want) || !strings.Contains(page, `href="/console/runs/run_below"`) || !strings.Contains(page, title) || !strings.Contains(page, `data-address="`+back+`"`) {
				t.Errorf("%s on %s: %d\n%s", do, back, status, page)
			}
		}
	}
	api.fixed["POST /v1/runs/run_below/calls/tcall_1:resolve"] = "!409 conflict"
	if status, page := b.do("POST", base+"/runs/run_below/calls/tcall_1", url.Values{"token": {secret}, "do": {"approve"}, "back": {"/console/calls"}}); status != 409 || !strings.Contains(page, "refused: conflict") || strings.Contains(page, "was approved") {
		t.Errorf("refused: %d\n%s", status, page)
	}
}

// Approvals and questions are in one list, the one that has waited longest first.
func TestCalls_Order(t *testing.T) {
	api := newAPI()
	for _, c := range []struct{ id, needs, at string }{{"tcall_2", "approval", "02"}, {"tcall_4", "approval", "04"}, {"tcall_1", "answer", "01"}, {"tcall_3", "answer", "03"}} {
		api.calls = append(api.calls, map[string]any{"tool_call_id": c.id, "run_id": "run_1", "needs": c.needs, "requested_at": "2026-11-25T04:19:" + c.at + "Z"})
	}
	s := serve(t, api, "k")
	b := newBrowser(t)
	b.signIn(s.URL, "aos_ann")
	page, at := b.page(s.URL+"/console/calls"), 0
	for _, id := range []string{"tcall_1", "tcall_2", "tcall_3", "tcall_4"} {
		i := strings.Index(page, `id="`+id+`"`)
		if i <= at {
			t.Errorf("%s isn't where it belongs:\n%s", id, page)
		}
		at = i
	}
}
