package api_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/tenancy"
)

type a2aMessage struct {
	MessageID, Role string
	Parts           []struct{ Text string }
}

type a2aTask struct {
	ID     string
	Status struct {
		State, Timestamp string
		Message          a2aMessage
	}
	Artifacts []json.RawMessage
	History   []a2aMessage
}

type a2aList struct {
	Tasks         []a2aTask
	NextPageToken string
	TotalSize     int
}

// a2aCall calls a method of agt_a in version 1.0.
func a2aCall[T any](w *world, key, method, params string, args ...any) rpcResponse[T] {
	w.t.Helper()
	return decoded[rpcResponse[T]](w, w.want(http.StatusOK, request{
		method: "POST", path: "/a2a/agt_a", key: key, header: http.Header{"A2a-Version": {"1.0"}},
		body: fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":%q,"params":%s}`, method, fmt.Sprintf(params, args...)),
	}).raw)
}

// a2aSend sends a text a second after the last one, and returns the task when it rests.
func (w *world) a2aSend(key, messageID, contextID, taskID, text string) a2aTask {
	w.t.Helper()
	<-time.After(time.Second)
	return a2aCall[struct{ Task a2aTask }](w, key, "SendMessage",
		`{"message":{"messageId":%q,"contextId":%q,"taskId":%q,"role":"ROLE_USER","parts":[{"text":%q}]}}`,
		messageID, contextID, taskID, text).Result.Task
}

// askingWorld returns a world whose agt_a can ask, and needs an approval for tool.mine.
func askingWorld(t *testing.T) (w *world, key string) {
	w = newWorld(t, nil)
	admin, _ := w.key("tnt_a", tenancy.RoleTenantAdmin)
	w.want(200, request{method: "PUT", path: "/v1/tools/tool.mine", key: admin, body: `{"tool":
		{"kind":"http","approval":"always","config":{"url":"https://example.com/hook"}}}`})
	w.want(200, request{method: "PUT", path: "/v1/agents/agt_a", key: admin, body: `{"agent":
		{"a2a":"tenant","instructions":"A secret recipe.","tool_ids":["tool.ask","tool.mine"]}}`})
	key, _ = w.key("tnt_a", tenancy.RoleTenantUser)
	return w, key
}

// A history has what was said on both sides, in order, and is cut at its beginning.
//
// Requirements: P10.
func TestA2A_History(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, key := askingWorld(t)
		const input = "/call tool.ask {\"question\":\"Which?\"}\n/call tool.mine {}\n/say done"
		task := w.a2aSend(key, "first", "", "", input)
		history := func(members string) (lines []string) {
			for _, m := range a2aCall[a2aTask](w, key, "GetTask", `{"id":%q%s}`, task.ID, members).Result.History {
				lines = append(lines, strings.TrimPrefix(m.Role, "ROLE_")+" "+m.Parts[0].Text)
			}
			return lines
		}
		want := []string{"USER " + input, "AGENT Which?"}
		if got := history(`,"historyLength":10`); !slices.Equal(got, want) || task.History != nil {
			t.Errorf("while it asks: %q, and unasked %v", got, task.History)
		}
		denial := strings.Split(w.a2aSend(key, "second", "", task.ID, "The red one").Status.Message.Parts[0].Text, `"`)[3]
		w.a2aSend(key, "third", "", task.ID, denial)
		want = append(want, "USER The red one", "AGENT May tool.mine be called?", "USER "+denial, "AGENT done")
		for members, want := range map[string][]string{"": want, `,"historyLength":2`: want[4:], `,"history_length":0`: nil} {
			if got := history(members); !slices.Equal(got, want) {
				t.Errorf("with %q: %q, want %q", members, got, want)
			}
		}
		again := a2aCall[struct{ Task a2aTask }](w, key, "SendMessage", `{"configuration":{"historyLength":9},
			"message":{"messageId":"first","role":"ROLE_USER","parts":[{"text":%q}]}}`, input).Result.Task
		if len(again.History) != len(want) || again.History[0].MessageID != "first" {
			t.Errorf("sent again: %+v", again)
		}
		if got := a2aCall[a2aTask](w, key, "GetTask", `{"id":%q,"historyLength":-1}`, task.ID); got.Error.Code != -32602 {
			t.Errorf("a negative length: %+v", got)
		}
	})
}

// Tasks are listed by their last change, with every filter and in pages of every size.
//
// Requirements: P10.
func TestA2A_ListTasks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, key := askingWorld(t)
		const ask = `/call tool.ask {"question":"Well?"}`
		late, early := w.a2aSend(key, "1", "one", "", ask), w.a2aSend(key, "2", "two", "", "hello")
		asking := w.a2aSend(key, "3", "two", "", ask)
		<-time.After(time.Second)
		working := w.create("/wait 2m")
		w.a2aSend(key, "4", "", late.ID, "yes")
		for filter, want := range map[string][]string{
			`"status":"TASK_STATE_UNSPECIFIED"`:    {late.ID, working, asking.ID, early.ID},
			`"status":"TASK_STATE_COMPLETED"`:      {late.ID, early.ID},
			`"status":"TASK_STATE_WORKING"`:        {working},
			`"status":"TASK_STATE_INPUT_REQUIRED"`: {asking.ID},
			`"status":"TASK_STATE_REJECTED"`:       nil,
			`"contextId":"two"`:                    {asking.ID, early.ID},
			`"contextId":"` + working + `"`:        {working},
			`"context_id":"one"`:                   {late.ID},
			`"contextId":"no such"`:                nil,

			`"statusTimestampAfter":"` + asking.Status.Timestamp + `"`: {late.ID, working, asking.ID},
		} {
			for _, size := range []int{1, 3} {
				var got []string
				for token, more := "", true; more; more = token != "" {
					page := a2aCall[a2aList](w, key, "ListTasks", `{%s,"pageSize":%d,"pageToken":%q}`, filter, size, token).Result
					if token = page.NextPageToken; page.Tasks == nil || len(page.Tasks) > size || page.TotalSize != len(want) {
						t.Fatalf("%s: %+v", filter, page)
					}
					for _, task := range page.Tasks {
						if got = append(got, task.ID); task.Artifacts != nil || task.History != nil {
							t.Errorf("%s: unasked details in %+v", filter, task)
						}
					}
				}
				if !slices.Equal(got, want) {
					t.Errorf("%s in pages of %d: %v, want %v", filter, size, got, want)
				}
			}
		}
		page := a2aCall[a2aList](w, key, "ListTasks", `{"pageSize":1,"includeArtifacts":true,"historyLength":3}`).Result
		if task := page.Tasks[0]; len(task.Artifacts) != 1 || len(task.History) != 3 {
			t.Errorf("with details: %+v", task)
		}
		for _, wrong := range []string{
			`"pageSize":0`, `"pageSize":101`, `"status":"done"`, `"statusTimestampAfter":"today"`, `"historyLength":-1`,
			`"pageToken":"x"`, `"contextId":"two","pageToken":"` + page.NextPageToken + `"`,
		} {
			if got := a2aCall[a2aList](w, key, "ListTasks", `{%s}`, wrong); got.Error.Code != -32602 {
				t.Errorf("%s: %+v", wrong, got)
			}
		}
		_, _, _, err := w.catalog.PutAgent(t.Context(), actor("tnt_b"), agent.Agent{ID: "agt_a", A2A: agent.Tenant})
		w.must(err)
		other, _ := w.key("tnt_b", tenancy.RoleTenantUser)
		if got := a2aCall[a2aList](w, other, "ListTasks", `null`).Result; got.Tasks == nil || got.TotalSize != 0 {
			t.Errorf("another tenant lists %+v", got)
		}
	})
}

// A public card is below a base URL, and may be cached until it changes.
//
// Requirements: P10, T2.
func TestA2A_CardByPath(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil)
		const short, long = "/a2a/agt_a/.well-known/agent-card.json", "/a2a/tnt_a/agt_a/.well-known/agent-card.json"
		publish := func(tenantID, name string) {
			<-time.After(time.Second)
			_, _, _, err := w.catalog.PutAgent(t.Context(), actor(tenantID), agent.Agent{ID: "agt_a", Name: name, A2A: agent.Public})
			w.must(err)
		}
		w.want(401, request{method: "GET", path: short})
		w.want(404, request{method: "GET", path: long})
		publish("tnt_a", "First")
		key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
		var conditions []http.Header
		for q, control := range map[*request]string{
			{method: "GET", path: short}:           "public, max-age=60",
			{method: "GET", path: long}:            "public, max-age=60",
			{method: "GET", path: short, key: key}: "private, max-age=60",
		} {
			h := w.want(200, *q).Header
			if h.Get("Cache-Control") != control || !strings.Contains(h.Get("Vary"), "Authorization") {
				t.Errorf("%+v: %v", q, h)
			}
			conditions = []http.Header{{"If-None-Match": h["Etag"]}, {"If-Modified-Since": h["Last-Modified"]}}
			for _, q.header = range conditions {
				w.want(304, *q)
			}
		}
		w.want(200, request{method: "GET", path: "/a2a/tnt_a/agt_a//.well-known/agent-card.json"})
		publish("tnt_a", "Second")
		publish("tnt_b", "Other")
		for _, header := range conditions {
			if a := w.want(200, request{method: "GET", path: long, header: header}); a.body["name"] != "Second" {
				t.Errorf("after a change: %s", a.raw)
			}
		}
		w.want(401, request{method: "GET", path: short}) // it is unclear whose is meant
	})
}

// Strands and CrewAI read only text parts, so an answer by a schema would be empty for them.
//
// Requirements: P10.
func TestA2A_WholeAnswerBySchema(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	key, _ := w.key("tnt_a", tenancy.RoleTenantAdmin)
	w.want(200, request{method: "PUT", path: "/v1/agents/agt_a", key: key, body: `{"agent":
		{"a2a":"tenant","output_schema":{"type":"object"}}}`})

	const body = `{"jsonrpc":"2.0","id":1,"method":"SendMessage","params":
		{"message":{"messageId":"m","role":"ROLE_USER","parts":[{"text":"/say {\"a\":1}"}]}}}`

	for path, want := range map[string]string{
		"/a2a/agt_a":       `"parts":[{"data":{"a":1}}]`,
		"/a2a/agt_a:whole": `"parts":[{"text":"{\"a\":1}"}]`,
	} {
		a := w.want(200, request{method: "POST", path: path, key: key, header: http.Header{"A2a-Version": {"1.0"}}, body: body})
		if !strings.Contains(string(a.raw), want) {
			t.Errorf("%s: got %s, want %s", path, a.raw, want)
		}
	}
}
