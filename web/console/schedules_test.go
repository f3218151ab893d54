package console_test

import (
	"net/url"
	"strings"
	"testing"
)

func TestSchedules(t *testing.T) {
	const active = `{"schedule_id":"sch_a","status":"active","cron":"0 8 * * 1-5","timezone":"Europe/Berlin","run_request":{"agent_id":"agt_a"},"last_run_id":"run_last",
		"next_at":["2026-12-25T07:00:00Z"],"skips":[{"at":"2026-12-23T07:00:00Z","reason":"first reason"},{"at":"2026-12-24T07:00:00Z","reason":"second reason"}]}`
	const paused = `{"schedule_id":"sch_b","status":"paused","paused_because":"The key was revoked.","cron":"* * * * *","run_request":{},"next_at":["2026-12-25T07:00:00Z"]}`
	api := of(map[string]string{
		"GET /v1/schedules": `{"schedules":[` + active + `,` + paused + `],"next_cursor":null}`, "GET /v1/schedules/sch_a": `{"schedule":` + active + `}`, "GET /v1/schedules/sch_b": `{"schedule":` + paused + `}`,
		"POST /v1/schedules/sch_a:pause": `{"schedule":` + active + `}`, "POST /v1/schedules/sch_b:resume": `{"schedule":` + paused + `}`, "POST /v1/schedules/sch_a:trigger": `{"run":{"run_id":"run_now"}}`,
	})
	b, base := signedIn(t, api)
	list := b.page(base + "/schedules")
	for _, want := range []string{
		"agt_a · 0 8 * * 1-5 Europe/Berlin", "next: <time", "2 skipped runs", "Paused: The key was revoked.",
		"New schedule",
	} {
		if !strings.Contains(list, want) {
			t.Errorf("the list lacks %q:\n%s", want, list)
		}
	}
	if n := strings.Count(list, "next: <time"); n != 1 {
		t.Errorf("%d schedules have a next time, want only the one that isn't paused", n)
	}
	page := b.page(base + "/schedules/sch_a")
	if newest, oldest := strings.Index(page, "second reason"), strings.Index(page, "first reason"); newest < 0 || oldest < newest || !strings.Contains(page, "2026-12-25 07:00:00") || !strings.Contains(page, "/console/runs/run_last") {
		t.Errorf("the page is\n%s", page)
	}
	if page := b.page(base + "/schedules/sch_b"); !strings.Contains(page, `value="resume"`) || strings.Contains(page, `value="pause"`) {
		t.Errorf("a paused schedule has these buttons:\n%s", page)
	}
	form := url.Values{"token": {token(t, page)}, "once": {"idem_1"}}
	for _, c := range [][2]string{{"sch_a", "pause"}, {"sch_b", "resume"}, {"sch_a", "trigger"}} {
		form.Set("do", c[1])
		b.do("POST", base+"/schedules/"+c[0], form)
	}
	if got, want := strings.Join(api.asked, ";"), "POST /v1/schedules/sch_a:pause ;POST /v1/schedules/sch_b:resume ;POST /v1/schedules/sch_a:trigger "; got != want {
		t.Errorf("the buttons ask for %q, want %q", got, want)
	}
	api.fixed["PUT /v1/schedules/sch_new"] = "!404 not_found schedule.run_request.agent_id"
	unknown := url.Values{"token": {token(t, page)}, "do": {"save"}, "id": {"sch_new"}, "text": {`{"run_request":{"agent_id":"agt_none"}}`}}
	if status, page := b.do("POST", base+"/schedules/new", unknown); status != 404 || !strings.Contains(page, "<code>run_request.agent_id</code>") || !strings.Contains(page, "agt_none") {
		t.Errorf("an agent that isn't there: %d\n%s", status, page)
	}
	api.fixed["POST /v1/schedules/sch_a:trigger"] = "!429 quota_exceeded"
	if status, page := b.do("POST", base+"/schedules/sch_a", form); status != 429 || !strings.Contains(page, "refused: quota_exceeded") || !strings.Contains(page, "second reason") {
		t.Errorf("a refusal: %d\n%s", status, page)
	}
}

func TestWebhooks(t *testing.T) {
	api := of(map[string]string{
		"GET /v1/webhooks":       `{"webhooks":[{"webhook_id":"whk_a","url":"https://shop.example/hook","status":"active"}],"next_cursor":null}`,
		"GET /v1/webhooks/whk_a": `{"webhook":{"webhook_id":"whk_a","url":"https://shop.example/hook","status":"paused","paused_because":"Nobody answers."}}`,
		"PUT /v1/webhooks/whk_b": `{"webhook":{"webhook_id":"whk_b","url":"https://shop.example/hook","status":"active","secret":"whsec_once"}}`,
		"GET /v1/webhooks/whk_a/deliveries": `{"deliveries":[
			{"delivery_id":"evt_1","type":"run.failed","status":"failed","data":{"run_id":"run_x","agent_id":"agt_a"},"attempts":[{"status_code":0,"error":"no answer"},{"status_code":503,"duration_ms":1200}]},
			{"delivery_id":"evt_2","type":"run.completed","status":"pending","attempts":[],"next_at":"2026-12-25T07:00:00Z"}],"next_cursor":"c2"}`,
		"POST /v1/webhooks/whk_a/deliveries/evt_1:redeliver": `{"delivery":{"delivery_id":"evt_1"}}`,
	})
	b, base := signedIn(t, api)
	if page := b.page(base + "/webhooks"); !strings.Contains(page, "https://shop.example/hook") {
		t.Errorf("the list is\n%s", page)
	}
	page := b.page(base + "/webhooks/whk_a")
	for _, want := range []string{
		"Nobody answers.", "run.failed", "/console/runs/run_x", "503", "1.2 s, attempt 2", "next attempt: <time",
		"/console/webhooks/whk_a?cursor=c2",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
	if n := strings.Count(page, "Redeliver"); n != 1 {
		t.Errorf("%d deliveries can be repeated, want only the one that isn't under way", n)
	}
	form := url.Values{"token": {token(t, page)}, "do": {"redeliver"}, "delivery": {"evt_1"}}
	if status, _ := b.do("POST", base+"/webhooks/whk_a", form); status != 200 || strings.Join(api.asked, ";") != "POST /v1/webhooks/whk_a/deliveries/evt_1:redeliver " {
		t.Errorf("delivered again: %d, asked %q", status, api.asked)
	}
	form = url.Values{"token": form["token"], "do": {"save"}, "id": {"whk_b"}, "text": {`{"url":"https://shop.example/hook"}`}}
	if _, page := b.do("POST", base+"/webhooks/new", form); !strings.Contains(page, "<code>whsec_once</code>") || strings.Count(page, "whsec_once") != 1 {
		t.Errorf("a new webhook has to show its key once:\n%s", page)
	}
}

// The page says what becomes of a paused webhook's events.
func TestWebhooks_LostEvents(t *testing.T) {
	api := of(map[string]string{"GET /v1/webhooks/whk_a/deliveries": `{"deliveries":[],"next_cursor":null}`})
	b, base := signedIn(t, api)

	const dropped = `"dropped_events":3,"dropped_since":"2026-12-25T07:00:00Z"`
	for members, wants := range map[string]map[string]bool{
		`"dropped_events":0`: {"events are held": true, "dropped since": false},
		dropped:              {"3 events dropped since": true, "2026-12-25 07:00:00": true},
	} {
		api.fixed["GET /v1/webhooks/whk_a"] = `{"webhook":{"webhook_id":"whk_a","status":"paused","paused_because":"Gone.",` + members + `}}`
		page := b.page(base + "/webhooks/whk_a")
		for text, want := range wants {
			if got := strings.Contains(page, text); got != want {
				t.Errorf("with %s: got %q shown: %t, want %t", members, text, got, want)
			}
		}
	}
}

// A tool is tried by a run of an agent that has it.
func TestTools_Try(t *testing.T) {
	api := of(map[string]string{
		"GET /v1/tools/tool.x": `{"tool":{"tool_id":"tool.x","kind":"http"}}`, "GET /v1/tools/tool.y": `{"tool":{"tool_id":"tool.y","kind":"http"}}`,
		"GET /v1/agents": `{"agents":[{"agent_id":"agt_a","tool_ids":["tool.x"]},{"agent_id":"agt_b","tool_ids":[]}],"next_cursor":null}`,
	})
	b, base := signedIn(t, api)
	if page := b.page(base + "/tools/tool.x"); !strings.Contains(page, "<option>agt_a</option>") || strings.Contains(page, "agt_b") {
		t.Errorf("a tool that an agent has:\n%s", page)
	}
	if page := b.page(base + "/tools/tool.y"); strings.Contains(page, "<option>") || !strings.Contains(page, "No agent uses this tool") {
		t.Errorf("a tool that no agent has:\n%s", page)
	}
	if page := b.page(base + "/runs/new?agent=agt_a&text=Call+it"); !strings.Contains(page, "\nCall it</textarea>") || !strings.Contains(page, `value="agt_a"`) {
		t.Errorf("the form isn't filled:\n%s", page)
	}
}
