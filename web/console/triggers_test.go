package console_test

import (
	"net/url"
	"strings"
	"testing"
)

// A new trigger's page shows its URL and its secret, which must not stay in the form, and tries events.
func TestTriggers(t *testing.T) {
	const stored = `{"schedule":{"schedule_id":"sch_a","status":"active","cron":"","run_request":{"agent_id":"agt_a"},
		"hook_url":"https://node.example/hooks/tnt_a/sch_a","event":{"verify":"bearer","secret":"whsec_once"}}}`
	api := of(map[string]string{"PUT /v1/schedules/sch_a": stored, "POST /v1/schedules/sch_a:trigger": "!400 invalid_request event"})
	b, base := signedIn(t, api)

	wantOnce := func(page string, texts ...string) {
		t.Helper()
		for _, text := range texts {
			if got := strings.Count(page, text); got != 1 {
				t.Errorf("the page has %q %d times, want once:\n%s", text, got, page)
			}
		}
	}

	page := b.page(base + "/schedules/new?kind=event")
	wantOnce(page, "Maximum runs per hour", `name="event.header"`, `name="event.retry_failed"`, `value="stripe"`, `value="hmac"`)

	form := url.Values{"token": {token(t, page)}, "do": {"save"}, "id": {"sch_a"}, "text": {`{"event":{"verify":"bearer"}}`}}
	_, page = b.do("POST", base+"/schedules/new", form)
	wantOnce(page, "whsec_once", "/hooks/tnt_a/sch_a")

	api.fixed["GET /v1/schedules/sch_a"] = stored
	form.Set("do", "event")
	form.Set("event", `{"action":"reopened"}`)
	_, page = b.do("POST", base+"/schedules/sch_a", form)
	wantOnce(page, "refused: invalid_request", "reopened")

	api.fixed["POST /v1/schedules/sch_a:resume"] = `{"warnings":["The next event will pause the trigger again."],` + stored[1:]
	form.Set("do", "resume")
	_, page = b.do("POST", base+"/schedules/sch_a", form)
	wantOnce(page, "will pause the trigger again")
}
