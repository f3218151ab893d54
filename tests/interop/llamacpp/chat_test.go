package llamacpp_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// failuresToOpen is more than the number of failures after which a node spares a model.
const failuresToOpen = 6

type chatRequest struct {
	Model          string            `json:"model"`
	Messages       []message         `json:"messages"`
	Tools          []json.RawMessage `json:"tools,omitempty"`
	ToolChoice     json.RawMessage   `json:"tool_choice,omitempty"`
	ResponseFormat json.RawMessage   `json:"response_format,omitempty"`
	MaxTokens      int               `json:"max_tokens"`
	Stream         bool              `json:"stream"`
}

type message struct {
	Role       string     `json:"role"`
	Content    string     `json:"content"`
	ToolCalls  []toolCall `json:"tool_calls,omitempty"`
	ToolCallID string     `json:"tool_call_id,omitempty"`
}

type toolCall struct {
	ID       string `json:"id"`
	Type     string `json:"type"`
	Function struct {
		Name      string `json:"name"`
		Arguments string `json:"arguments"`
	} `json:"function"`
}

// completion is a whole answer, or a chunk of a stream.
type completion struct {
	Choices []struct{ Message, Delta message }
}

func ask(text string) chatRequest {
	return chatRequest{Model: "local/tiny", Messages: []message{{Role: "user", Content: text}}, MaxTokens: 200}
}

// objectWith returns the schema of an object whose only property, a, has the given schema.
func objectWith(property string) string {
	return `{"type":"object","properties":{"a":` + property + `},"required":["a"],"additionalProperties":false}`
}

func tool(name, property string) json.RawMessage {
	return harness.JSON(`{"type":"function","function":{"name":%q,"parameters":%s}}`, name, objectWith(property))
}

// chat returns the answer to a call that has to succeed, assembled from its chunks if it is streamed.
func (w *world) chat(t *testing.T, req chatRequest) message {
	t.Helper()
	body := w.Want(t, 200, "POST", "/v1/chat/completions", req).Body
	if !req.Stream {
		return decode[completion](t, body).Choices[0].Message
	}
	chunks, complete := bytes.CutSuffix(body, []byte("data: [DONE]\n\n"))
	if !complete {
		t.Fatalf("the stream broke off: %s", body)
	}
	whole := message{Role: "assistant"}
	for line := range bytes.Lines(chunks) {
		data, isData := bytes.CutPrefix(line, []byte("data: "))
		if !isData {
			continue
		}
		for _, choice := range decode[completion](t, data).Choices {
			whole.Content += choice.Delta.Content
			for _, call := range choice.Delta.ToolCalls {
				if call.ID != "" {
					whole.ToolCalls = append(whole.ToolCalls, call)
				} else {
					whole.ToolCalls[len(whole.ToolCalls)-1].Function.Arguments += call.Function.Arguments
				}
			}
		}
	}
	return whole
}

// calls returns the tool calls of a message as text.
func (m message) calls() string {
	var text strings.Builder
	for _, call := range m.ToolCalls {
		text.WriteString(call.Function.Name + call.Function.Arguments)
	}
	return text.String()
}

// variants runs a test streamed and not, with the server connected by its own kind and the generic one.
func variants(t *testing.T, test func(t *testing.T, req chatRequest)) {
	for _, model := range []string{"local/tiny", "generic/tiny"} {
		for _, stream := range []bool{false, true} {
			req := ask("hi")
			req.Model, req.Stream = model, stream
			t.Run(fmt.Sprintf("%s,stream=%v", model, stream), func(t *testing.T) { test(t, req) })
		}
	}
}

// testChat checks text, several system messages, and a tool call with its result.
func (w *world) testChat(t *testing.T) {
	if a := w.Want(t, 200, "POST", "/v1/chat/completions", ask("hi")); a.Int("usage.completion_tokens") != 3 {
		t.Errorf("the usage isn't the server's, two words and the end: %s", a.Body)
	}
	variants(t, func(t *testing.T, req chatRequest) {
		req.Messages = []message{
			{Role: "system", Content: "Be brief."},
			{Role: "developer", Content: "Be kind."},
			{Role: "user", Content: "hi"},
			{Role: "system", Content: "It is late."},
		}
		if got := w.chat(t, req); got.Content != greeting {
			t.Errorf("text: %+v", got)
		}
		req.Tools = []json.RawMessage{tool("f", `{"type":"integer"}`)}
		called := w.chat(t, req)
		if called.calls() != `f{"a":1}` {
			t.Fatalf("tool call: %+v", called)
		}
		req.Messages = append(req.Messages, called, message{Role: "tool", ToolCallID: called.ToolCalls[0].ID, Content: "done"})
		if got := w.chat(t, req); got.Content != greeting || got.calls() != "" {
			t.Errorf("after the result: %+v", got)
		}
	})
}

// testToolChoice checks a choice by name, which the server ignores.
func (w *world) testToolChoice(t *testing.T) {
	variants(t, func(t *testing.T, req chatRequest) {
		req.Tools = []json.RawMessage{tool("f", `{"type":"integer"}`), tool("g", `{"type":"integer"}`)}
		for _, name := range []string{"f", "g"} {
			req.ToolChoice = harness.JSON(`{"type":"function","function":{"name":%q}}`, name)
			if got := w.chat(t, req); got.calls() != name+`{"a":1}` {
				t.Errorf("the choice is %s: %+v", name, got)
			}
		}
	})
}

// testToolSchemas checks schemas that the server refuses, ignores or hangs on, and ones that it follows.
func (w *world) testToolSchemas(t *testing.T) {
	for property, want := range map[string]string{
		`{"type":"string","pattern":"^\\d+$"}`:                     `""`,
		`{"type":"string","pattern":"[0-9]+"}`:                     `""`,
		`{"type":"string","pattern":"^.+$"}`:                       `""`,
		`{"type":"string","pattern":"^[a\\-z]$"}`:                  `""`,
		`{"type":"string","pattern":"^a}$"}`:                       `""`,
		`{"type":"string","maxLength":100000}`:                     `""`,
		`{"anyOf":[{"type":"string","pattern":"^\\w+$"}]}`:         `""`,
		`{"type":"array","items":{"const":1},"maxItems":5000}`:     `[]`,
		`{"type":"string","pattern":"^[0-9]{3}\\.(?:x|x)[A-A]+$"}`: `"111.xA"`,
		`true`: `{"":""}`,
	} {
		req := ask("hi")
		req.Tools = []json.RawMessage{tool("f", property)}
		if got := w.chat(t, req); got.calls() != `f{"a":`+want+`}` {
			t.Errorf("%s: %+v", property, got)
		}
	}
}

// testGarbledCall checks that calls which the server can't parse are no outage. Connected by a wrong
// kind, the server gets a pattern that lets the model write invalid JSON.
func (w *world) testGarbledCall(t *testing.T) {
	w.connect(t, "mistaken", "vllm", w.chatURL)
	req := ask("hi")
	req.MaxTokens = 60
	req.Model, req.Tools = "mistaken/tiny", []json.RawMessage{tool("f", `{"type":"string","pattern":"^.*$"}`)}
	for range failuresToOpen {
		a := w.Want(t, 503, "POST", "/v1/chat/completions", req)
		if a.Str("error.details.reason") != "answer" || bytes.Contains(a.Body, []byte("tool_call")) {
			t.Fatalf("not a garbled answer, or one that quotes the model: %s", a.Body)
		}
	}
	req.Tools = nil
	w.chat(t, req)
}

func (w *world) testResponseFormat(t *testing.T) {
	withSchema := func(property string) string {
		return `{"type":"json_schema","json_schema":{"name":"answer","schema":` + objectWith(property) + `}}`
	}
	variants(t, func(t *testing.T, req chatRequest) {
		for format, want := range map[string]string{
			`{"type":"text"}`:                                  greeting,
			`{"type":"json_object"}`:                           `{"":""}`,
			withSchema(`{"enum":["yes"]}`):                     `{"a":"yes"}`,
			withSchema(`{"type":"string","pattern":"^\\d*$"}`): `{"a":""}`,
		} {
			req.ResponseFormat = json.RawMessage(format)
			if got := w.chat(t, req); got.Content != want {
				t.Errorf("%s: %+v", format, got)
			}
		}
	})
}

// testOverflow checks inputs that the server finds too long, and those that the node does.
func (w *world) testOverflow(t *testing.T) {
	variants(t, func(t *testing.T, req chatRequest) {
		long := req
		for _, size := range slices.Repeat([]int{contextTokens + 1, 20 * contextTokens}, failuresToOpen) {
			long.Messages = []message{{Role: "user", Content: strings.Repeat("x", size)}}
			a := w.Want(t, 400, "POST", "/v1/chat/completions", long)
			if a.Str("error.details.reason") != "context_length_exceeded" {
				t.Fatalf("%d bytes: %s", size, a.Body)
			}
		}
		w.chat(t, req)
	})
}
