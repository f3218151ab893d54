package browser_test

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// This file has the steps of TestConsole_HidesNothing about what staff on call must see.

// viewer returns the key of a platform_viewer.
func (o owned) viewer(t *testing.T) string {
	return o.Root.Want(t, 201, "POST", "/v1/admin/tenants/"+o.ID+"/keys",
		`{"principal_id":"usr_on_call","roles":["platform_viewer"]}`).Str("key.secret")
}

// failingModel has a server that lists its models, but answers each call of its second model with 500.
func (o owned) failingModel(t *testing.T) {
	server := vendors.Start(t, "vllm")
	server.Add(vendors.Model{ID: "zephyr", Context: 32_000, Output: 4000})
	target, err := url.Parse(server.URL)
	if err != nil {
		t.Fatal(err)
	}

	var repaired atomic.Bool
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: target.Scheme, Host: target.Host})
	faulty := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		if !repaired.Load() && bytes.Contains(body, []byte(`"zephyr"`)) {
			http.Error(w, "out of memory", http.StatusInternalServerError)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	defer faulty.Close()

	o.Root.Want(t, 201, "PUT", "/v1/admin/backends/own",
		harness.JSON(`{"backend":{"kind":"vllm","url":%q,"key":%q},"tenants":[%q]}`, faulty.URL+target.Path, server.Key, o.ID))
	defer o.Root.Want(t, 204, "DELETE", "/v1/admin/backends/own", nil)

	const warning = "The model backend own is unhealthy"
	if !harness.Poll(soon, 50*time.Millisecond, func() bool {
		o.Do(t, "POST", "/v1/chat/completions", `{"model":"own/zephyr","messages":[{"role":"user","content":"hello"}]}`)
		return strings.Contains(string(o.Root.Want(t, 200, "GET", "/v1/admin/backends", nil).Body), `"failing_models":["own/zephyr"]`)
	}) {
		t.Fatalf("got the backends %s, want a failing model", o.Root.Want(t, 200, "GET", "/v1/admin/backends", nil).Body)
	}

	o.reloadUntil("", warning) // the overview knows a new backend after its next probe
	o.has("main", "zephyr")
	if out := o.d.CLI(t, "status"); !strings.Contains(out.Stderr, warning) {
		t.Errorf("status: got %s, want %q", out.Stderr, warning)
	}

	o.switchTo(o.viewer(t))
	o.click(`nav a[href="/console/backends"]`)
	o.has("#models-own p:has([data-status=unhealthy])", "own/zephyr")
	o.lacks("#models-own p:has([data-status=healthy])", "own/zephyr")
	o.review("viewer-models", false)
	o.open("models")
	o.has("main", "own/zephyr")

	repaired.Store(true)
	o.switchTo(o.Key)
	o.open("backends")
	o.follow("Test")
	o.has("main", "own/zephyr answered")
	o.lacks("main table", "unhealthy")
	o.open("")
	o.lacks("main", warning)
}

// records follows warnings, whose backup has failed.
func (o owned) records(t *testing.T) {
	o.open("audit?log=platform&action=backup")
	o.has("main table", "backup_target.run", "backup_target.failed", "dependency_unavailable")
	o.lacks("main table", "backend.")

	viewer := o.viewer(t)
	issued := o.Root.Want(t, 201, "POST", "/v1/admin/tenants/"+o.ID+"/keys", `{"principal_id":"usr_leaver","roles":["tenant_user"]}`)
	o.Root.Want(t, 204, "DELETE", "/v1/admin/tenants/"+o.ID+"/keys/"+issued.Str("key.key_id"), nil)
	for _, action := range []string{"key.issue", "key.revoke"} {
		o.reloadUntil("audit?action="+action, "held by usr_leaver, tenant_user")
	}
	o.review("audit-keys", false)

	o.switchTo(viewer)
	o.open("backups/nightly")
	o.has("main dl", "Directory", "Interval (hours)")
	o.lacks("main", "every_seconds")
	o.review("viewer-backup", false)
	o.switchTo(o.Key)
}

func (o owned) labels(t *testing.T) {
	o.open("backups/new")
	o.enter("id", "weekly", "directory", t.TempDir(), "at", "25:00")
	o.follow("Save")
	o.has("main", "Time of day (UTC) must be")
	o.leave()

	o.open("budgets/new")
	o.enter("budget_id", "huge", "max_cost_usd", "99999999999")
	o.follow("Save")
	o.has("main", "Budget amount (USD) must be")
}

func (o owned) pauses(t *testing.T) {
	o.open("schedules/new")
	o.enter("id", "sch_paused", "cron", "@yearly")
	o.follow("Save")
	o.follow("Pause")
	o.has("#times", "choose “Resume”.")

	var delivered atomic.Int64
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { delivered.Add(1) }))
	defer receiver.Close()
	hook := harness.JSON(`{"webhook":{"url":%q,"labels":{"pause":"yes"}}}`, receiver.URL)
	o.Want(t, 201, "PUT", "/v1/webhooks/whk_paused", hook)

	o.open("webhooks/whk_paused")
	o.follow("Pause")
	o.Complete(t, "hello", members(t, `{"context":{"labels":{"pause":"yes"}}}`))
	o.follow("Save")
	o.has("h1", "paused")
	o.awaitCount("#deliveries tbody tr", 1)
	o.review("webhook-paused-by-person", false)
	if plan := o.Want(t, 200, "POST", "/v1/webhooks/whk_paused:plan", hook); plan.Str("plan.action") != "unchanged" || delivered.Load() != 0 {
		t.Errorf("got %d deliveries and the plan %s, want none and no change", delivered.Load(), plan.Body)
	}

	plan := o.Want(t, 200, "POST", "/v1/webhooks/whk_paused:plan", harness.JSON(`{"webhook":{"url":%q}}`, receiver.URL))
	if !strings.Contains(string(plan.Body), "stays paused") {
		t.Errorf("got the plan %s of a change, want that the webhook stays paused", plan.Body)
	}

	o.follow("Resume")
	o.text(`#deliveries [data-status="delivered"]`)
}

// payment approves a changed amount in a run whose model then fails, and continues the conversation.
func (o owned) payment(t *testing.T) {
	runID := o.Create(t, `/call tool.echo {"amount":100}`+"\n/error invalid_request", members(t,
		`{"conversation":{"id":"paying"},"tooling":{"require_approval":["tool.echo"]},"run_options":{"max_wait_ms":600000}}`))

	o.reloadUntil("calls", "amount")
	o.fill(".card [name=input]", `{"amount":12.50}`)
	o.click(".card button[value=approve]")
	o.await(`document.querySelector(".card [data-given]")?.textContent.includes("12.5")`)

	o.open("runs/" + runID)
	o.await(`document.querySelector("#head .badge").dataset.status === "failed"`)
	o.has("[data-call] summary code", "12.5")

	o.open("conversations/paying")
	o.enter("text", "Was it paid?")
	o.follow("Send")
	o.awaitCount(".chat .is-assistant", 2)
	if got := o.text(".chat .is-tool ~ .is-user pre"); got != "Was it paid?" {
		t.Errorf("got the message %q, want the person's own words", got)
	}
	o.has(".chat .is-tool p.quiet + pre", "12.5")
	o.lacks(".chat .is-tool", "Left out")
	o.review("conversation-after-failure", false)
}
