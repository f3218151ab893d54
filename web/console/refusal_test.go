package console_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
)

// A refused link must not prepare a form, whose next Save would send the events elsewhere.
func TestRefusal_LinkFillsNoForm(t *testing.T) {
	b, base := signedIn(t, &refusesCursors{of(map[string]string{
		"GET /v1/webhooks/whk_a":            `{"webhook":{"webhook_id":"whk_a","url":"https://shop.example/hook"}}`,
		"GET /v1/webhooks/whk_a/deliveries": `{"deliveries":[],"next_cursor":null}`,
	})})

	status, page := b.do("GET", base+"/webhooks/whk_a?cursor=x&url=https://other.example", nil)
	if status != 400 || !strings.Contains(page, `value="https://shop.example/hook"`) {
		t.Errorf("got the status %d and\n%s\nwant 400, and the stored URL in the form", status, page)
	}
}

// refusesCursors is an API that knows no cursor.
type refusesCursors struct{ *answers }

func (a *refusesCursors) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Get("cursor") != "" {
		refuse(w, 400, "invalid_request")
		return
	}
	a.answers.ServeHTTP(w, r)
}

// A form keeps its idempotency key exactly if its change may have been made.
func TestRefusal_KeepsTheKeyOfAnUnknownOutcome(t *testing.T) {
	api := of(map[string]string{
		"GET /v1/agents":              `{"agents":[],"next_cursor":null}`,
		"GET /v1/agents/agt_a":        `{"agent":{"agent_id":"agt_a"}}`,
		"GET /v1/schedules/sch_a":     `{"schedule":{"schedule_id":"sch_a","cron":"@daily","status":"active"}}`,
		"GET /v1/admin/tenants":       `{"tenants":[],"next_cursor":null}`,
		"GET /v1/admin/tenants/tnt_a": `{"tenant":{"tenant_id":"tnt_a","status":"active"}}`,

		"GET /v1/admin/tenants/tnt_a/keys": `{"keys":[],"next_cursor":null}`,
	})
	b, base := signedIn(t, api)
	formToken := token(t, b.page(base+"/runs/new"))

	for _, form := range []struct{ action, fields, call string }{
		{"/runs/new", "agent=agt_a&text=hi", "/v1/agents/agt_a/runs"},
		{"/agents/agt_a", "do=chat&message=hi&text={}", "/v1/agents/agt_a/runs"},
		{"/schedules/sch_a", "do=trigger", "/v1/schedules/sch_a:trigger"},
		{"/tenants", "id=tnt_b", "/v1/admin/tenants"},
		{"/tenants/tnt_a", "do=issue&principal=usr_a&role=tenant_user", "/v1/admin/tenants/tnt_a/keys"},
	} {
		for refusal, want := range map[fault.Code]bool{
			fault.Timeout: true, fault.Unavailable: true, fault.Internal: true, fault.Conflict: false,
		} {
			api.fixed["POST "+form.call] = "!500 " + string(refusal)
			fields, _ := url.ParseQuery(form.fields + "&once=idem_sent&token=" + url.QueryEscape(formToken))

			_, page := b.do("POST", base+form.action, fields)
			if got := strings.Contains(page, `name="once" value="idem_sent"`); got != want {
				t.Errorf("%s after %s: got the key kept: %t, want %t", form.action, refusal, got, want)
			}
		}
	}
}
