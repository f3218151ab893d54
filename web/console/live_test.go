package console_test

import (
	"bufio"
	"encoding/json"
	"html"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// message is one server-sent event.
type message struct{ id, event, data string }

// follow opens the stream of a run's page.
func (b *browser) follow(address string) (next func() message) {
	b.t.Helper()
	r, err := http.NewRequestWithContext(b.t.Context(), "GET", address, nil)
	if err != nil {
		b.t.Fatal(err)
	}
	answer, err := b.Do(r)
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() { answer.Body.Close() })
	if kind := answer.Header.Get("Content-Type"); kind != "text/event-stream" {
		b.t.Fatalf("%s: %d, %s", address, answer.StatusCode, kind)
	}
	lines := bufio.NewScanner(answer.Body)
	return func() (m message) {
		b.t.Helper()
		for lines.Scan() {
			name, value, _ := strings.Cut(lines.Text(), ": ")
			switch {
			case name == "id":
				m.id = value
			case name == "event":
				m.event = value
			case name == "data":
				m.data += value + "\n"
			case lines.Text() == "" && m.event != "":
				return m
			}
		}
		return m
	}
}

// A page that follows a run gets what it doesn't have yet, in the form in which it would have it after loading again.
func TestConsole_Live(t *testing.T) {
	api := newAPI()
	api.hold = make(chan struct{})
	running := map[string]any{"status": "running", "completed_at": nil}
	api.add("tnt_red", "run_red", running,
		`run.created {"status":"queued"}`, `model.requested {"model_ref":"tier:fast"}`, `model.delta {"text":"<b>He\u001bllo"}`, `hold`,
		`model.completed {"model_ref":"tier:fast","status":"ok","output":{"message":{"content":"<b>Hello</b>"}}}`, `run.completed {"status":"completed"}`)
	s := serve(t, api, "k")
	b := newBrowser(t)
	b.signIn(s.URL, "aos_ann")
	next := b.follow(s.URL + "/console/runs/run_red/live?after=1&from=0")
	var got []message
	until := func(event string) message {
		t.Helper()
		for {
			m := next()
			got = append(got, m)
			if m.event == event || m.event == "" {
				return m
			}
		}
	}
	if m := until("items"); m.id != "2" || !strings.Contains(m.data, `id="event-2"`) || strings.Contains(m.data, `id="event-1"`) || !strings.Contains(m.data, `data-status="running"`) {
		t.Errorf("first %+v", m)
	}
	if m := until("text"); !strings.Contains(m.data, `"event-2"`) || !strings.Contains(m.data, "He␛llo") {
		t.Errorf("what the model is writing: %+v", m)
	}
	close(api.hold)
	if m := until("items"); m.id != "4" || !strings.Contains(m.data, `id="event-2"`) || !strings.Contains(m.data, "&lt;b&gt;Hello&lt;/b&gt;") || !strings.Contains(m.data, `id="event-4"`) {
		t.Errorf("then %+v", m)
	}
	if m := until("end"); m.event != "end" {
		t.Errorf("the stream ends without an end: %+v", got)
	}
}

// A call is resolved as its form says, and a refusal comes back with what was typed.
func TestConsole_Calls(t *testing.T) {
	api := newAPI()
	api.add("tnt_red", "run_red", map[string]any{"status": "running", "completed_at": nil, "waiting": map[string]any{"for": "call"}}, `run.created {"status":"queued"}`)
	ask := map[string]any{"question": "Which <i>order</i>?", "schema": map[string]any{"type": "object"}}
	for id, c := range map[string]map[string]any{"tcall_1": {"needs": "approval", "input": json.RawMessage(`{"to":"M\u00fcller \u0026 S\u00f6hne \u003cx\u003e \\u0041 \u0022 \u001b \ud83d\ude00 \ud83d"}`)}, "tcall_2": {"needs": "answer", "input": ask}} {
		c["tool_call_id"], c["run_id"], c["tool_id"], c["agent_id"], c["requested_at"] = id, "run_red", "tool.x", "agt_a", "2026-11-25T04:19:53.353Z"
		c["deadline"] = "2026-11-25T05:19:53.353Z"
		api.calls = append(api.calls, c)
	}
	s := serve(t, api, "k")
	b := newBrowser(t)
	b.signIn(s.URL, "aos_ann")
	list := b.page(s.URL + "/console/calls")
	if want := html.EscapeString(`Müller & Söhne <x> \\u0041 \u0022 \u001b 😀 \ud83d`); !strings.Contains(list, want) {
		t.Errorf("an approver doesn't read %s in\n%s", want, list)
	}
	if strings.Count(list, `deadline <time datetime="2026-11-25T05:19:53.353Z">`) != 2 {
		t.Errorf("nobody sees until when the calls wait:\n%s", list)
	}
	if !strings.Contains(list, "Which &lt;i&gt;order&lt;/i&gt;?") || !strings.Contains(list, "matches this schema") || strings.Count(list, `value="approve"`) != 1 {
		t.Errorf("the list is\n%s", list)
	}
	secret := token(t, list)
	for _, c := range []struct {
		call, want string
		form       url.Values
	}{
		{"tcall_1", `{"resolve":{"decision":"approve"}}`, url.Values{"do": {"approve"}}},
		{"tcall_1", `{"resolve":{"decision":"deny","reason":"No."}}`, url.Values{"do": {"deny"}, "reason": {"No."}}},
		{"tcall_2", `{"resolve":{"output":"{}"}}`, url.Values{"do": {"answer"}, "answer": {"{}"}}},
		{"tcall_2", `{"resolve":{"output":{"usd":1}}}`, url.Values{"do": {"answer"}, "answer": {`{"usd":1}`}, "json": {"1"}}},
		{"tcall_2", "", url.Values{"do": {"answer"}, "answer": {"five dollars"}, "json": {"1"}}},
		{"tcall_2", "", url.Values{"do": {"explode"}}},
	} {
		for _, back := range []string{"/console/calls", "/console/runs/run_red"} {
			api.asked = nil
			c.form.Set("token", secret)
			c.form.Set("back", back)
			c.form.Set("call", c.call)
			status, page := b.do("POST", s.URL+"/console/runs/run_red/calls/"+c.call, c.form)
			if c.want != "" && (status != 200 || len(api.asked) != 1 || api.asked[0] != "POST /v1/runs/run_red/calls/"+c.call+":resolve "+c.want) {
				t.Errorf("%v: %d, %v", c.form, status, api.asked)
			}
			if c.want == "" && (status != 400 || len(api.asked) != 0 || !strings.Contains(page, `data-address="`+back+`"`) || !strings.Contains(page, c.form.Get("answer")+"</textarea>")) {
				t.Errorf("%v: %d, %v\n%s", c.form, status, api.asked, page)
			}
		}
	}
}
