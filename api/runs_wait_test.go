package api_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/tenancy"
)

// waited is the outcome of a create with a preference.
type waited struct {
	seconds         int
	status, applied string
}

func (w *world) createPreferring(code int, key, agentID, text, prefer string) waited {
	w.t.Helper()
	began := time.Now()
	a := w.want(code, request{
		method: "POST", path: "/v1/agents/" + agentID + "/runs", key: key, body: fmt.Sprintf(`{"input":{"text":%q}}`, text),
		header: http.Header{"Prefer": {prefer}, "Idempotency-Key": {"once"}},
	})
	var body struct{ Run client.Run }
	w.must(json.Unmarshal(a.raw, &body))
	return waited{int(time.Since(began).Seconds()), string(body.Run.Status), a.Header.Get("Preference-Applied")}
}

func TestPreferWait(t *testing.T) {
	const slow, question = "/wait 5s\n/say done", "/call " + twiceTool + " {}"
	revoke := func(w *world, keyID string) {
		_, err := w.tenants.RevokeKey(w.t.Context(), actor("tnt_a"), "tnt_a", keyID)
		w.must(err)
	}
	drain := func(w *world, _ string) { w.server.Drain(w.t.Context()) }
	for name, c := range map[string]struct {
		agentID, text, prefer string
		meanwhile             func(w *world, keyID string) // after 2.5 s
		want                  waited
	}{
		"completes":              {"agt_a", slow, "wait=30", nil, waited{5, "completed", "wait=30"}},
		"fails":                  {"agt_a", "/error invalid_request", "wait=30", nil, waited{0, "failed", "wait=30"}},
		"time is over":           {"agt_a", slow, "wait=2", nil, waited{2, "running", "wait=2"}},
		"among others":           {"agt_a", slow, `respond-async, WAIT = "2"; x, wait=9`, nil, waited{2, "running", "wait=2"}},
		"too long":               {"agt_a", slow, "wait=99999999999999999999", nil, waited{5, "completed", "wait=3600"}},
		"invalid":                {"agt_a", slow, "wait=-1", nil, waited{0, "queued", ""}},
		"asks":                   {"agt_asks", question, "wait=30", nil, waited{0, "running", "wait=30"}},
		"revoked":                {"agt_a", slow, "wait=30", revoke, waited{3, "queued", ""}},
		"revoked before the end": {"agt_a", "/wait 2600ms", "wait=30", revoke, waited{2, "queued", ""}},
		"node stops":             {"agt_a", slow, "wait=30", drain, waited{2, "queued", ""}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, nil)
				w.putAsker()
				key, keyID := w.key("tnt_a", tenancy.RoleTenantUser)
				if c.meanwhile != nil {
					time.AfterFunc(2500*time.Millisecond, func() { c.meanwhile(w, keyID) })
				}
				if got := w.createPreferring(201, key, c.agentID, c.text, c.prefer); got != c.want || w.server.Streams() != 0 {
					t.Errorf("got %v, want %v; %d streams are left", got, c.want, w.server.Streams())
				}
			})
		})
	}
}

// A repeated request continues the wait, unless the caller may not read or the node has no room.
func TestPreferWait_Repeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, func(o *api.Options) { o.About.MaxEventStreams = 1 })
		key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
		creator, _ := w.key("tnt_a", tenancy.RoleTenantUser, tenancy.RunsCreate)
		check := func(code int, key, prefer string, want waited) {
			t.Helper()
			if got := w.createPreferring(code, key, "agt_a", "/wait 5s", prefer); got != want {
				t.Errorf("got %v, want %v", got, want)
			}
		}
		if got := w.createPreferring(201, creator, "agt_a", "/wait 5s", "wait=9"); got != (waited{0, "queued", ""}) {
			t.Errorf("without runs:read: %v", got)
		}
		check(200, key, "wait=2", waited{2, "running", "wait=2"})
		time.AfterFunc(time.Second, func() { check(200, key, "wait=9", waited{0, "running", ""}) })
		check(200, key, "wait=9", waited{3, "completed", "wait=9"})
		check(200, key, "wait=9", waited{0, "completed", "wait=9"})
	})
}

// The Go client asks for the wait, and adds it to its timeout.
func TestPreferWait_Client(t *testing.T) {
	both(t, func(t *testing.T, w *world, served *http.Client) {
		key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
		c, err := client.New(client.Options{BaseURL: "http://127.0.0.1", Key: key, HTTP: served, Timeout: time.Second, Retries: -1})
		w.must(err)
		slow := client.RunCreate{Input: client.Text{Text: "/wait 170s"}}
		if r, err := c.With(client.Call{Wait: time.Hour}).CreateRun(t.Context(), "agt_a", slow); err != nil || !r.Final() {
			t.Errorf("got %+v, %v", r, err)
		}
	})
}
