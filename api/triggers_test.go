package api_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/drill"
)

const (
	hookSecret  = "the-secret-of-the-sender"
	triggerPath = "/v1/schedules/sch_a"
	notFromBot  = `"when":{"required":["sender"],"properties":{"sender":{"type":"object","required":["login"],` +
		`"properties":{"login":{"type":"string","not":{"const":"bot"}}}}}}`
)

// hookWorld is a world with the trigger sch_a, and its sender.
type hookWorld struct {
	*world
	verify, secret    string
	owner, ownerKeyID string
}

// withTrigger runs a test with a trigger whose event has further fields, each after a comma.
func withTrigger(t *testing.T, verify, fields string, test func(*testing.T, *hookWorld)) {
	synctest.Test(t, func(t *testing.T) {
		w := &hookWorld{world: newWorld(t, nil), verify: verify, secret: hookSecret}
		w.owner, w.ownerKeyID = w.key("tnt_a", tenancy.RoleTenantAdmin)
		w.putEvent(201, "", fmt.Sprintf(`{"verify":%q,"secret":%q%s}`, verify, hookSecret, fields))
		test(t, w)
	})
}

func triggerBody(event string) string {
	return `{"schedule":{"run_request":{"agent_id":"agt_a","input":{"type":"text","text":"Look."}},"event":` + event + `}}`
}

// expect checks a response's status, that it contains a text, and that it lacks the secret.
func (w *hookWorld) expect(status int, text string, q request) *answer {
	w.t.Helper()
	a := w.do(q)
	if a.StatusCode != status || !strings.Contains(string(a.raw), text) || strings.Contains(string(a.raw), hookSecret) {
		w.t.Errorf("%s %s %.200s: got %d %.900s, want %d with %q and no secret",
			q.method, q.path, q.body, a.StatusCode, a.raw, status, text)
	}
	return a
}

func (w *hookWorld) asOwner(method, path, body string) request {
	return request{method: method, path: path, key: w.owner, body: body}
}

func (w *hookWorld) putEvent(status int, text, event string) *answer {
	w.t.Helper()
	return w.expect(status, text, w.asOwner("PUT", triggerPath, triggerBody(event)))
}

// signed returns the delivery of body, as the trigger's sender makes it.
func (w *hookWorld) signed(body string) request {
	q := request{method: "POST", path: "/hooks/tnt_a/sch_a", body: body, header: http.Header{}}
	mac := hmac.New(sha256.New, []byte(w.secret))

	switch w.verify {
	case "bearer":
		q.header.Set("Authorization", "Bearer "+w.secret)
	case "standard":
		webhook.Sign(q.header, webhook.Key(w.secret), "msg_1", time.Now(), []byte(body))
	case "github":
		fmt.Fprint(mac, body)
		q.header.Set("X-Hub-Signature-256", fmt.Sprintf("sha256=%x", mac.Sum(nil)))
	case "slack":
		fmt.Fprintf(mac, "v0:%d:%s", time.Now().Unix(), body)
		q.header.Set("X-Slack-Request-Timestamp", fmt.Sprint(time.Now().Unix()))
		q.header.Set("X-Slack-Signature", fmt.Sprintf("v0=%x", mac.Sum(nil)))
	}
	return q
}

// started returns the new run that a delivery starts.
func (w *hookWorld) started(q request) *run.Run {
	w.t.Helper()
	runID, _ := w.expect(202, `"duplicate":false`, q).body["run_id"].(string)
	r, _, err := w.runs.Query.Get(w.t.Context(), storage.Read{}, "tnt_a", runID)
	w.must(err)
	return r
}

// withoutWrites checks that act changes neither the store nor the audit log.
func (w *hookWorld) withoutWrites(act func()) {
	w.t.Helper()
	synctest.Wait()
	before := w.store.Status().Applied

	act()
	synctest.Wait()
	if got := w.store.Status().Applied - before; got != 0 || len(w.refused) != 0 {
		w.t.Errorf("got %d writes and %d audited refusals, want none", got, len(w.refused))
	}
}

// An event that matches becomes a run's input, and chooses nothing but the conversation.
//
// Requirements: A1.
func TestTriggers_Input(t *testing.T) {
	t.Parallel()
	withTrigger(t, "github", `,"conversation":"/id",`+notFromBot, func(t *testing.T, w *hookWorld) {
		const body = `{"sender": {"login":"ann"},"id":9007199254740993,"agent_id":"agt_b","tenant_id":"tnt_b"}`
		first := w.started(w.signed(body))
		if want := "Look.\n\n" + body; first.Input.Text != want || first.AgentID != "agt_a" {
			t.Errorf("got %s with %q, want agt_a with %q", first.AgentID, first.Input.Text, want)
		}
		w.expect(200, first.ID, w.asOwner("GET", triggerPath, ""))

		same := w.started(w.signed(`{"sender":{"login":"bob"},"id":9007199254740993}`)).ConversationID
		other := w.started(w.signed(`{"sender":{"login":"bob"},"id":9007199254740992}`)).ConversationID
		none := w.started(w.signed(`{"sender":{"login":"bob"}}`)).ConversationID
		if same != first.ConversationID || other == same || none != "" {
			t.Errorf("got the conversations %q, %q and %q, want %q, another and none", same, other, none, first.ConversationID)
		}

		w.withoutWrites(func() {
			w.expect(204, "", w.signed(`{"sender":{"login":"bot"}}`))
			w.expect(204, "", w.signed(`{"sender":{"login":"ann"},"zen":"z","hook_id":1}`))
		})
		w.expect(400, "/sender/login", w.asOwner("POST", triggerPath+":trigger", `{"event":{"sender":{"login":"bot"}}}`))
		w.expect(201, "ann", w.asOwner("POST", triggerPath+":trigger", `{"event":`+body+`}`))
	})

	withTrigger(t, "slack", "", func(_ *testing.T, w *hookWorld) {
		w.withoutWrites(func() { w.expect(200, `"challenge":"c"`, w.signed(`{"type":"url_verification","challenge":"c"}`)) })
	})
}

// A duplicate gets the first run, even at the limit and after the agent, owner and rule have changed.
func TestTriggers_Duplicates(t *testing.T) {
	t.Parallel()
	for _, verify := range []string{"github", "standard", "slack", "bearer"} {
		withTrigger(t, verify, `,"max_per_hour":1`, func(_ *testing.T, w *hookWorld) {
			first := w.signed(`{"event_id":"Ev1"}`)
			again := w.signed(`{"event_id":"Ev1","attempt":2}`)
			if verify == "github" {
				again = w.signed(first.body)
			}
			first.header.Set("Idempotency-Key", "bearer")
			again.header.Set("Idempotency-Key", verify) // it counts only with a bearer token

			runID := w.started(first).ID
			w.withoutWrites(func() { w.expect(202, runID, again) })

			w.owner, _ = w.key("tnt_a", tenancy.RolePlatformAdmin)
			w.expect(201, "", w.asOwner("PUT", "/v1/agents/agt_b", `{"agent":{"name":"b","model_ref":"tier:fast"}}`))
			edited := strings.Replace(triggerBody(`{"verify":"`+verify+`",`+notFromBot+`}`), "agt_a", "agt_b", 1)
			w.expect(200, "", w.asOwner("PUT", triggerPath, edited))
			w.expect(202, runID, again)
		})
	}
}

// Unverified events all get the same response, write nothing, and leave the limit to the real sender.
func TestTriggers_Unverified(t *testing.T) {
	t.Parallel()
	for _, verify := range []string{"github", "standard", "slack", "bearer"} {
		withTrigger(t, verify, `,"max_per_hour":1`, func(t *testing.T, w *hookWorld) {
			w.expect(201, "", w.asOwner("PUT", "/v1/schedules/sch_cron", daily))
			want := anonymous(w.expect(401, "", request{method: "POST", path: "/hooks/tnt_a/sch_a"}))
			check := func(q request) {
				if got := anonymous(w.do(q)); got != want {
					t.Errorf("%s at %s: got %s, want %s", verify, q.path, got, want)
				}
			}

			w.withoutWrites(func() {
				for _, path := range []string{"tnt_b/sch_a", "tnt_none/sch_a", "tnt_a/sch_none", "tnt_a/sch_cron", "!/!"} {
					q := w.signed("{}")
					q.path = "/hooks/" + path
					check(q)
				}

				w.secret = w.owner // an API key doesn't replace the secret
				for i := range 100 {
					check(w.signed(strconv.Itoa(i)))
				}

				large := w.signed("{}")
				large.header.Set("Content-Type", "text/plain")
				large.reader = io.LimitReader(spaces{}, 2<<20)
				check(large)
			})

			w.secret = hookSecret
			w.started(w.signed("{}"))
		})
	}
}

// Only new runs count towards the hourly limit, and refusals are recorded at most once a second.
func TestTriggers_Limit(t *testing.T) {
	t.Parallel()
	withTrigger(t, "bearer", `,"max_per_hour":2`, func(t *testing.T, w *hookWorld) {
		for _, body := range []string{"1", "2"} {
			var senders sync.WaitGroup
			for range 10 {
				senders.Go(func() { w.expect(202, "run_", w.signed(body)) })
			}
			senders.Wait()
		}

		if got := w.expect(503, "rate_limited", w.signed("3")).Header.Get("Retry-After"); got != "3600" {
			t.Errorf("got Retry-After %q, want 3600", got)
		}
		w.expect(200, "max_per_hour of 2", w.asOwner("GET", triggerPath, ""))
		w.withoutWrites(func() { w.expect(503, "", w.signed("4")) })

		<-time.After(time.Hour)
		w.expect(201, "", w.asOwner("PUT", "/v1/budgets/single", `{"budget":{"per":"principal","max_concurrent_runs":1}}`))
		w.expect(201, "", w.asOwner("POST", "/v1/agents/agt_a/runs", `{"input":{"type":"text","text":"/wait 10m"}}`))
		for _, body := range []string{"3", "4", "5"} {
			w.expect(503, "rate_limited", w.signed(body))
		}

		w.expect(204, "", w.asOwner("DELETE", "/v1/budgets/single", ""))
		w.started(w.signed("3"))
	})
}

// The real sender learns why its event is refused, and a trigger ends with its owner's rights.
func TestTriggers_Refusals(t *testing.T) {
	t.Parallel()
	withTrigger(t, "github", "", func(t *testing.T, w *hookWorld) {
		for _, size := range []int{run.MaxInput - 2, 2 << 20} {
			w.expect(413, "262144", w.signed("{}"+strings.Repeat(" ", size)))
		}
		w.expect(200, "must total at most", w.asOwner("GET", triggerPath, ""))

		form := w.signed("payload=%7B%7D")
		w.expect(400, "JSON", form)
		form.header.Set("Content-Type", "application/x-www-form-urlencoded")
		w.expect(415, "settings at GitHub", form)

		w.expect(200, "", w.asOwner("POST", triggerPath+":pause", ""))
		w.expect(409, "paused", w.signed("{}"))
		w.expect(200, "", w.asOwner("POST", triggerPath+":resume", ""))

		for _, status := range []tenancy.TenantStatus{tenancy.Disabled, tenancy.Active} {
			_, _, _, err := w.tenants.SetTenantStatus(t.Context(), actor("tnt_b"), "tnt_a", status)
			w.must(err)
			w.expect(409, "paused", w.signed("{}"))
		}
		w.expect(200, "", w.asOwner("POST", triggerPath+":resume", ""))
		w.started(w.signed("{}"))

		w.owner, _ = w.key("tnt_a", tenancy.RoleTenantAdmin, tenancy.RunsCreate)
		_, err := w.tenants.RevokeKey(t.Context(), actor("tnt_a"), "tnt_a", w.ownerKeyID)
		w.must(err)
		w.expect(409, "paused", w.signed("[]"))
		w.expect(200, "lacks the scope tenants:admin", w.asOwner("GET", triggerPath, ""))
	})

	inDrill := &hookWorld{world: newWorld(t, func(o *api.Options) { o.Drill = &drill.State{Allow: drill.Permissions()} })}
	inDrill.expect(403, "drill", inDrill.signed("{}"))
}

// A secret is kept until it is replaced, and only a generated secret is ever shown.
func TestTriggers_Secret(t *testing.T) {
	t.Parallel()
	withTrigger(t, "bearer", "", func(t *testing.T, w *hookWorld) {
		for secret, want := range map[string]string{"": "unchanged", hookSecret: "unchanged", hookSecret + "2": `"secret":true`} {
			w.expect(200, want, w.asOwner("POST", triggerPath+":plan", triggerBody(`{"verify":"bearer","secret":"`+secret+`"}`)))
		}

		const shown = `"event":{"verify":"bearer","max_per_hour":60}`
		w.putEvent(200, shown, `null,"cron":""`) // as an older client puts what it has read
		w.started(w.signed("1"))

		w.owner, _ = w.key("tnt_a", tenancy.RolePlatformAdmin)
		export := w.expect(200, shown, w.asOwner("GET", "/v1/admin/tenants/tnt_a/export", ""))
		if strings.Contains(string(export.raw), "sealed_") {
			t.Errorf("got the export %s, want no sealed secret", export.raw)
		}

		w.putEvent(200, shown, `{"verify":"bearer","secret":"`+hookSecret+`2"}`)
		w.expect(401, "", w.signed("2"))

		w.putEvent(200, "event is ignored", `{"verify":"nonsense"},"cron":"@daily"`)
		w.expect(201, "", w.asOwner("POST", triggerPath+":trigger", "any body is ignored"))

		generated := w.putEvent(200, "/hooks/tnt_a/sch_a", `{"verify":"bearer"}`)
		w.secret = decoded[struct{ Schedule client.Schedule }](w.world, generated.raw).Schedule.Event.Secret
		w.started(w.signed("2"))
		w.expect(200, shown, w.asOwner("GET", "/v1/schedules", ""))
	})
}

// A put needs valid fields and an administrator, and warns about exposed tools.
func TestTriggers_Put(t *testing.T) {
	t.Parallel()
	withTrigger(t, "bearer", "", func(t *testing.T, w *hookWorld) {
		for event, field := range map[string]string{
			`{}`:                                    "verify",
			`{"verify":"slack"}`:                    "secret",
			`{"verify":"stripe"}`:                   "secret",
			`{"verify":"hmac"}`:                     "header",
			`{"verify":"hmac","header":"X-Sig: a"}`: "header",
			`{"verify":"github","header":"X-Sig"}`:  "header",
			`{"verify":"github","secret":"short"}`:  "secret",
			`{"verify":"github","secret":"${GITHUB_HOOK_SECRET}"}`:   "secret",
			`{"verify":"standard","secret":"v1,whsec_AAAAAAAAAAAA"}`: "secret",
			`{"verify":"github","when":{}}`:                          "when",
			`{"verify":"github","conversation":"issue.id"}`:          "conversation",
			`{"verify":"github","max_per_hour":-1}`:                  "max_per_hour",
		} {
			w.putEvent(400, `"schedule.event.`+field+`"`, event)
		}

		user, _ := w.key("tnt_a", tenancy.RoleTenantUser)
		body := triggerBody(`{"verify":"bearer"}`)
		for _, q := range []request{
			{method: "PUT", path: triggerPath + "2", body: body},
			{method: "PUT", path: triggerPath, body: daily},
			{method: "POST", path: triggerPath + ":plan", body: body},
			{method: "POST", path: triggerPath + ":resume"},
			{method: "DELETE", path: triggerPath},
		} {
			q.key = user
			w.expect(403, "tenants:admin", q)
		}

		w.expect(200, "", w.asOwner("PUT", "/v1/agents/agt_a",
			`{"agent":{"name":"a","model_ref":"tier:fast","tool_ids":["tool.echo","tool.mine"]}}`))
		w.expect(200, "call tool.mine without approval", w.asOwner("PUT", triggerPath, body))

		approved := strings.Replace(body, `"input"`, `"tooling":{"require_approval":["tool.mine"]},"input"`, 1)
		w.putEvent(200, "has no effect", `{"verify":"standard","retry_failed":true}`)

		if got := w.expect(200, "", w.asOwner("PUT", triggerPath, approved)).body["warnings"]; got != nil {
			t.Errorf("got the warnings %v, want none", got)
		}
	})
}
