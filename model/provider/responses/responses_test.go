package responses_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/provider/builtin"
	"github.com/nexixai/agentos/model/provider/openai"
	"github.com/nexixai/agentos/model/provider/transport"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// provider returns a provider that calls its models through the Responses API.
func provider(tb testing.TB, o transport.Options) *openai.Provider {
	tb.Helper()
	p, err := openai.New(openai.Options{
		Options: o, APIs: map[string]string{"echo-1": openai.ResponsesAPI, "no-such-model": openai.ResponsesAPI},
	})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(p.Close)
	return p
}

// Requirements: A3, B2, Q2.
func TestConformance(t *testing.T) {
	modeltest.Conformance(t, func(t *testing.T) modeltest.Subject {
		server := httptest.NewServer(stub{builtin.New()})
		t.Cleanup(server.Close)
		return modeltest.Subject{Provider: provider(t, transport.Options{BaseURL: server.URL}), ChatModel: "echo-1"}
	})
}

// script answers every request with the same status and body, and keeps the last request.
type script struct {
	status     int
	body, sent string
}

func (s *script) RoundTrip(r *http.Request) (*http.Response, error) {
	sent, err := io.ReadAll(r.Body)
	s.sent = string(sent)
	return &http.Response{StatusCode: s.status, Body: io.NopCloser(strings.NewReader(s.body))}, err
}

func (s *script) provider(tb testing.TB) *openai.Provider {
	return provider(tb, transport.Options{BaseURL: "http://127.0.0.1", Transport: s})
}

// stream returns events, each given by its type without "response." and its other members.
func stream(events ...string) string {
	var b strings.Builder
	for _, e := range events {
		kind, members, _ := strings.Cut(e, " ")
		fmt.Fprintf(&b, "data: {\"type\":\"response.%s\",%s}\n\n", kind, members)
	}
	return b.String()
}

const (
	completed = `completed "response":{"status":"completed","output":[]}`
	textA     = `output_text.delta "output_index":0,"delta":"a"`
	messageAB = `{"type":"message","id":"msg","content":[{"type":"output_text","text":"ab"}]}`
)

// Servers differ in which events they send, and in how these name their items.
func streams() map[string]struct{ body, want string } {
	call := func(index int, id, arguments string) string {
		return fmt.Sprintf(`"output_index":%d,"item":%s`, index, callItem(id, "f", arguments))
	}
	return map[string]struct{ body, want string }{
		"only deltas":       {stream(textA, completed), "a"},
		"only the item":     {stream(`output_item.done "item":`+messageAB, completed), "ab"},
		"only the response": {stream(`completed "response":{"output":[` + messageAB + `]}`), "ab"},
		"the rest at the end": {
			stream(textA, `output_item.done "output_index":0,"item":`+messageAB, `completed "response":{"output":[`+messageAB+`]}`), "ab",
		},
		"ids without indexes": {stream(
			`output_item.added "item":{"type":"reasoning","id":"rs"}`, `reasoning_text.delta "item_id":"rs","delta":"hm"`,
			`output_text.delta "item_id":"msg","delta":"a"`, `output_item.done "item":`+messageAB, completed,
		), "hm|ab"},
		"a new id in each event": {stream(
			`output_text.delta "output_index":0,"item_id":"1","delta":"a"`, `output_item.done "output_index":0,"item":`+messageAB, completed,
		), "ab"},
		"interleaved calls": {stream(
			"output_item.added "+call(0, "1", ""), "output_item.added "+call(1, "2", ""),
			`function_call_arguments.delta "output_index":1,"delta":"{\"b\""`, `function_call_arguments.delta "output_index":0,"delta":"{}"`,
			"output_item.done "+call(1, "2", `{"b":2}`), completed,
		), ` 1:{} 2:{"b":2}`},
		"calls with one index": {stream("output_item.done "+call(0, "1", ""), "output_item.done "+call(0, "2", "{}"), completed), " 1:{} 2:{}"},
		"unknown events":       {stream(`audio.delta "delta":{"x":1}`, `output_item.done "item":{"type":"new"}`, textA, completed), "a"},
		"a large event":        {stream(`created "response":{"tools":"`+strings.Repeat("x", 1<<20)+`"}`, textA, completed), "a"},
		"odd usage":            {stream(textA, `completed "response":{"usage":{"input_tokens":"3"}}`), "a"},
	}
}

func TestStreams(t *testing.T) {
	for name, c := range streams() {
		var text, arguments string
		resp, err := (&script{status: 200, body: c.body}).provider(t).Chat(t.Context(), "echo-1", modeltest.Say("x"), func(d model.Delta) error {
			if text += d.Text; d.ToolCall != nil {
				arguments += d.ToolCall.Arguments
			}
			return nil
		})
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		got, size := strings.TrimPrefix(resp.Message.Reasoning+"|"+resp.Message.Content, "|"), 0
		for _, call := range resp.Message.ToolCalls {
			got, size = got+" "+call.ID+":"+string(call.Arguments), size+len(call.Arguments)
		}
		if got != c.want || text != resp.Message.Content || len(arguments) != size {
			t.Errorf("%s: %q; streamed %q and %q", name, got, text, arguments)
		}
	}
}

// Failures that arrive with status 200 mean what they would with their own status.
func TestFailuresInStreams(t *testing.T) {
	failed := func(code string) string {
		return stream(`failed "response":{"status":"failed","error":{"code":"` + code + `","message":"why"}}`)
	}
	const tooMany = `data: {"type":"error","error":{"type":"too_many_requests","code":"too_many_requests",` +
		`"message":"Too Many Requests"}}`
	const limited = `data: {"type":"error","error":{"code":"rate_limit_exceeded","message":"why"}}`
	unexplained := stream(`failed "response":{"status":"failed","error":null}`)

	for body, want := range map[string]struct {
		code  fault.Code
		scope model.Scope
	}{
		stream(`created "response":{}`) + tooMany: {fault.RateLimited, model.ScopeModel},
		unexplained + limited:                     {fault.RateLimited, model.ScopeModel},
		unexplained + stream(completed) + tooMany: {fault.RateLimited, model.ScopeModel},
		unexplained:                  {fault.Unavailable, model.ScopeModel},
		unexplained + "data: [DONE]": {fault.Unavailable, model.ScopeModel},
		unexplained + "data: {":      {fault.Unavailable, model.ScopeModel},

		failed("server_error"):            {fault.Unavailable, model.ScopeModel},
		failed("rate_limit_exceeded"):     {fault.RateLimited, model.ScopeModel},
		failed("context_length_exceeded"): {fault.InvalidRequest, model.ScopeRequest},
		failed("invalid_prompt"):          {fault.InvalidRequest, model.ScopeRequest},
		failed("image_too_large"):         {fault.InvalidRequest, model.ScopeRequest},

		`data: {"type":"error","code":"insufficient_quota","message":"why"}`:           {fault.Unavailable, model.ScopeBackend},
		`data: {"type":"error","error":{"type":"insufficient_quota","message":"why"}}`: {fault.Unavailable, model.ScopeBackend},

		stream(`completed "response":{"status":"cancelled"}`):      {fault.Unavailable, model.ScopeModel},
		stream(`output_item.done "item":{"type":"function_call"}`): {fault.Unavailable, model.ScopeRequest},
		stream(`created "response":{}`) + "data: [DONE]":           {fault.Unavailable, model.ScopeRequest},
	} {
		p := (&script{status: 200, body: body}).provider(t)
		resp, err := p.Chat(t.Context(), "echo-1", modeltest.Say("x"), func(model.Delta) error { return nil })
		if resp != nil || fault.CodeOf(err) != want.code || model.ScopeOf(err) != want.scope {
			t.Errorf("%s: %v with scope %d", body, err, model.ScopeOf(err))
		}
	}
}

// A refusal that looked like an answer would be taken for one that misses its schema.
func TestRefusal(t *testing.T) {
	for body, sink := range map[string]func(model.Delta) error{
		`{"status":"completed","output":[{"type":"message","content":[{"type":"refusal","refusal":"no"}]}]}`: nil,
		stream(`refusal.delta "delta":"no"`, completed):                                                      func(model.Delta) error { return nil },
	} {
		resp, err := (&script{status: 200, body: body}).provider(t).Chat(t.Context(), "echo-1", modeltest.Say("x"), sink)
		if err != nil || !resp.Message.Refused || resp.Message.Content != "no" {
			t.Errorf("%s: %+v, %v", body, resp, err)
		}
	}
}

// A caller has to learn that an answer was cut off, also from a server that calls it completed.
func TestCompletedAtTheLimit(t *testing.T) {
	s := &script{status: 200, body: `{"status":"completed","output":[` + messageAB + `],"usage":{"input_tokens":1,"output_tokens":2}}`}
	for limit, want := range map[int64]string{2: "length", 3: "stop"} {
		req := modeltest.Say("x")
		req.MaxOutputTokens = &limit
		if resp, err := s.provider(t).Chat(t.Context(), "echo-1", req, nil); err != nil || resp.FinishReason != want {
			t.Errorf("limit %d: %+v, %v", limit, resp, err)
		}
	}
}

// The server refuses reasoning that it would have to look up, or that lacks its following item.
func TestReplay(t *testing.T) {
	const (
		sealed  = `{"type":"reasoning","id":"rs","status":null,"summary":[],"encrypted_content":"e"}`
		message = `{"type":"message","id":"msg","phase":"commentary","content":[{"text":"a"}]}`
		call    = `{"type":"function_call","id":"fc","call_id":"c","name":"f","arguments":"{}"}`
		content = `"phase":"commentary","content":[{"type":"output_text","text":"a","annotations":[]}]}`
		bare    = `{"type":"message","role":"assistant","phase":"commentary","content":"a"}`
	)
	for output, want := range map[string]string{
		sealed + "," + message + "," + call: `{"type":"reasoning","id":"rs","summary":[],"encrypted_content":"e"},` +
			`{"type":"message","id":"msg","role":"assistant","status":"completed",` + content + "," + call,
		`{"type":"reasoning","id":"rs","summary":[]},` + message: bare + "]",
		message + "," + sealed: bare + "]",
	} {
		s := &script{status: 200, body: `{"status":"completed","output":[` + output + `]}`}
		p, req := s.provider(t), modeltest.Say("x")
		for range 2 {
			resp, err := p.Chat(t.Context(), "echo-1", req, nil)
			if err != nil {
				t.Fatal(err)
			}
			req.Messages = append(req.Messages, resp.Message)
		}
		if !strings.Contains(s.sent, `"text":"x"}]},`+want) {
			t.Errorf("after %s\nsent %s\nwant %s", output, s.sent, want)
		}
	}
}

// Whatever a server sends, a call ends with an answer or an error, and the answer can be sent back.
func FuzzChat(f *testing.F) {
	for _, c := range streams() {
		if len(c.body) < 4<<10 {
			f.Add(200, c.body)
		}
	}
	f.Add(200, `{"output":[{"type":"reasoning","encrypted_content":"e"},`+messageAB+`],"usage":{"input_tokens":1e300}}`)
	f.Add(400, `{"error":{"param":"include","message":"unsupported"}}`)
	f.Fuzz(func(t *testing.T, status int, body string) {
		p := (&script{status: status, body: body}).provider(t)
		for _, sink := range []func(model.Delta) error{nil, func(model.Delta) error { return nil }} {
			req := modeltest.Say("x")
			resp, err := p.Chat(t.Context(), "echo-1", req, sink)
			if err != nil {
				continue
			}
			req.Messages = append(req.Messages, resp.Message)
			if _, err := p.Chat(t.Context(), "echo-1", req, sink); err != nil {
				t.Errorf("the answer %+v can't be sent back: %v", resp, err)
			}
		}
	})
}
