package browser_test

import (
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// TestConsole_WhoDidIt follows a person through the console: her runs, her keys and her audit records, and
// what stops when her key is revoked.
func TestConsole_WhoDidIt(t *testing.T) {
	c := openConsole(t)
	ann := *c.Tenant
	ann.Client = c.Issue(t, "usr_ann", []string{"tenant_admin"}, nil)
	ann.Want(t, 201, "POST", "/v1/admin/tenants/"+c.ID+"/keys", `{"principal_id":"svc_x"}`)
	ann.Want(t, 201, "PUT", "/v1/schedules/sch_report", harness.JSON(
		`{"schedule":{"cron":"0 9 1 1 *","run_request":{"agent_id":%q,"input":{"type":"text","text":"hello"}}}}`, c.Agent))
	ann.Want(t, 201, "PUT", "/v1/tools/tool.clerk", harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":%q}}}`, c.Agent))
	ann.Want(t, 201, "PUT", "/v1/agents/agt_front", `{"agent":{"tool_ids":["tool.clerk"]}}`)

	c.Complete(t, "/say Not hers.", nil)
	ann.Agent = "agt_front"
	parent, _ := ann.Complete(t, `/call tool.clerk {"text":"/wait 3s\n/say Done."}`+"\n/say The **refund** is on its way.", nil)

	c.open("runs/" + parent.Str("run.run_id"))
	c.has("#timeline", "waited for another run")
	c.lacks("#timeline", "is waiting")
	cost := eval[string](c.tab, `document.querySelector("#facts").innerText.match(/\$[\d.]+/)[0]`)
	c.review("run-with-child", false)

	c.click(`#facts a[href="/console/runs?principal=usr_ann"]`)
	c.awaitCount(".runs tbody tr", 2)
	c.has(".runs", "usr_ann", "The refund is on its way.", cost)
	c.review("runs-of-principal", false)

	lastDay := time.Now().UTC().AddDate(0, 0, 30)
	c.open("keys")
	c.fill("#new-key [name=principal]", "usr_temp")
	c.fill("#new-key [name=last_day]", lastDay.Format(time.DateOnly))
	c.fill("#new-key [name=role]", "tenant_user")
	c.click("#new-key button")
	c.shows("shown only once")
	expiry := c.Want(t, 200, "GET", "/v1/admin/tenants/"+c.ID+"/keys?principal_id=usr_temp", nil).Str("keys.0.expires_at")
	if want := lastDay.AddDate(0, 0, 1).Format(time.DateOnly) + "T00:00:00Z"; expiry != want {
		t.Errorf("the key expires at %s, want %s", expiry, want)
	}

	c.fill("#keys [name=of]", "usr_ann")
	c.click("#keys form.choose button")
	c.awaitCount("#keys tbody tr", 2)
	c.confirm("#keys tbody tr button[value=revoke]")
	c.shows("will stop: sch_report")
	c.shows("of svc_x")
	c.review("key-revoked", false)

	c.open("audit?action=key.&principal=usr_ann&to=" + time.Now().UTC().Format(time.DateOnly))
	c.awaitCount(".rows tbody tr", 1)
	c.review("audit-of-principal", false)
	c.open("audit?principal=usr_ann&to=2020-01-01")
	c.shows("No matching records.")
	c.check(c.base)
}
