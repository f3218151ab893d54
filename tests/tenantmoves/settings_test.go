package tenantmoves_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// A tenant's safeguards are shown, are named by an export that lacks them, and can be copied.
func TestTenants_CopySettings(t *testing.T) {
	t.Parallel()
	n := sharedSite(t).newTenant(t, shopSettings, `"name":"Shop","metadata":{"tags":["eu"]}`)

	n.operate(t, 0, "tenants", "get", n.ID).says("default ruleset pol_strict", "model tiers fast", "tools all")
	n.run(t, 0, "export", "files").says("the default ruleset of " + n.ID + " is pol_strict")
	n.site.newTenant(t).run(t, 0, "export", "files").omits("default ruleset")

	settings := func(tenantID string) map[string]any {
		fields := n.Root.Want(t, 200, "GET", "/v1/admin/tenants/"+tenantID, nil).At("tenant").(map[string]any)
		for _, name := range []string{"tenant_id", "created_at", "updated_at"} {
			delete(fields, name)
		}
		return fields
	}
	want := settings(n.ID)
	n.operate(t, 0, "tenants", "disable", n.ID)

	for name, printed := range map[string]string{
		"yaml":   n.operate(t, 0, "tenants", "get", n.ID, "--output", "yaml").Stdout,
		"json":   n.operate(t, 0, "tenants", "get", n.ID, "--output", "json").Stdout,
		"export": readFile(t, filepath.Join(n.export(t), "tenant.jsonl")),
	} {
		writeFile(t, filepath.Join(n.dir, name), printed)
		copyID := newID()
		n.operate(t, 2, "tenants", "create", copyID, "--file", name).says("--copy")

		out := harness.Command(t, bound, n.dir, n.environment(t, n.Root.Key),
			"sh", "-c", `cat "$1" | "$0" tenants create "$2" --copy --file -`, n.site.binary, name, copyID)
		if out.Code != 0 {
			t.Fatalf("%s: got %+v, want success", name, out)
		}
		wantEqual(t, "the copy from "+name, settings(copyID), want)
	}
}

// An export omits the limit of waiting runs if there is none. A copy must not get its plan's.
func TestTenants_CopyUnlimited(t *testing.T) {
	t.Parallel()
	n := sharedSite(t).newTenant(t)
	const quotas = `{"runs":{"max_concurrent_runs":7}}`
	n.Root.Want(t, 200, "PATCH", "/v1/admin/tenants/"+n.ID, harness.JSON(`{"tenant_update":{"plan_tier":"standard"}}`))
	writeFile(t, filepath.Join(n.dir, "quotas"), quotas)
	n.operate(t, 0, "tenants", "quotas", n.ID, "--file", "quotas")
	writeFile(t, filepath.Join(n.dir, "request"), `{"tenant_create":{"plan_tier":"standard","quotas":`+quotas+`}}`)

	for file, want := range map[string]string{filepath.Join(n.export(t), "tenant.jsonl"): "unlimited", "request": "10000"} {
		copyID := newID()
		n.operate(t, 0, "tenants", "create", copyID, "--copy", "--file", file)
		n.operate(t, 0, "tenants", "quotas", copyID).says("max_concurrent_runs 7", "max_waiting_runs "+want)
	}
}

// Enabling a tenant names what the disabling has paused, and nothing else. The long form also waits
// for a schedule's minute.
func TestTenants_Enable(t *testing.T) {
	t.Parallel()
	n := sharedSite(t).newTenant(t)
	const request = `"run_request":{"agent_id":"agt_a","input":{"type":"text","text":"Go."}}`
	put(t, n.Tenant, "agent", "agt_a", `"name":"A","model_ref":"tier:fast"`)
	secret := put(t, n.Tenant, "schedule", "sch_event", `"event":{"verify":"bearer"},`+request).Str("schedule.event.secret")
	n.Want(t, 201, "PUT", "/v1/schedules/sch_by_hand?paused=true", harness.JSON(`{"schedule":{"cron":"* * * * *",%s}}`, request))

	want := []string{"sch_event"}
	if form.Long() {
		put(t, n.Tenant, "schedule", "sch_minute", `"cron":"* * * * *",`+request)
		want = append(want, "sch_minute")
	}

	n.operate(t, 0, "tenants", "disable", n.ID)
	n.As(secret).Want(t, 409, "POST", "/hooks/"+n.ID+"/sch_event", harness.JSON(`{}`))
	harness.Poll(2*bound, time.Second/4, func() bool {
		paused := n.Root.Want(t, 200, "GET", "/v1/admin/audit?action=schedule.&tenant_id="+n.ID, nil)
		records, _ := paused.At("records").([]any)
		return len(records) > 2*len(want) // the puts, and the pauses
	})

	out := n.operate(t, 0, "tenants", "enable", n.ID).omits("sch_by_hand")
	for _, scheduleID := range want {
		out.says("agentos schedules resume " + scheduleID + " --tenant " + n.ID)
		n.run(t, 0, "schedules", "get", scheduleID).says("The tenant was disabled when a run was due.")
		n.run(t, 0, "schedules", "resume", scheduleID, "--tenant", n.ID).says("active")
	}
}

// Without a context, the commands for keys act in the tenant of the key.
func TestKeys_OwnTenant(t *testing.T) {
	t.Parallel()
	n := sharedSite(t).newTenant(t)

	created := harness.Answer{Body: []byte(n.run(t, 0, "keys", "create", "--principal", "svc_ci", "--output", "json").Stdout)}
	wantEqual(t, "the key's tenant", created.Str("key.tenant_id"), n.ID)

	keyID := created.Str("key.key_id")
	n.run(t, 0, "keys", "list").says(keyID, "usr_admin")
	for _, verb := range []string{"get", "rotate", "delete"} {
		n.run(t, 0, "keys", verb, keyID).says(keyID)
	}

	n.run(t, 3, "keys", "list", "--tenant", "tnt_demo")
	n.operate(t, 0, "keys", "list").says("tenant_user") // the demo's, as before
}
