package anthropic_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/provider/anthropic"
	"github.com/nexixai/agentos/model/provider/transport"
)

func readAll(r *http.Request) string {
	raw, _ := io.ReadAll(r.Body)
	return string(raw)
}

// TestProvider_Conformance runs the suite that all backends pass.
//
// Requirements: A3, B2, Q2.
func TestProvider_Conformance(t *testing.T) {
	server := MustStub(t)
	modeltest.Conformance(t, func(t *testing.T) modeltest.Subject {
		return modeltest.Subject{Provider: MustProvider(t, server.URL+"/v1/"), ChatModel: "echo-1"}
	})
}

// stream writes events as the service does.
func stream(events ...string) func(http.ResponseWriter) {
	return func(w http.ResponseWriter) {
		w.Header().Set("Content-Type", "text/event-stream")
		for _, e := range events {
			fmt.Fprintf(w, "data: %s\n\n", e)
		}
	}
}

func refusal(status int, kind, message string) func(http.ResponseWriter) {
	return func(w http.ResponseWriter) { refuse(w, status, kind, message) }
}

var (
	hello = stream(
		`{"type":"message_start","message":{"usage":{"input_tokens":3,"output_tokens":1}}}`,
		`{"type":"content_block_start","index":0,"content_block":{"type":"text","text":""}}`,
		`{"type":"content_block_delta","index":0,"delta":{"type":"text_delta","text":"hello"}}`,
		`{"type":"content_block_stop","index":0}`,
		`{"type":"message_delta","delta":{"stop_reason":"end_turn"},"usage":{"output_tokens":2}}`,
		`{"type":"message_stop"}`,
	)
	// thoughtful is an answer with every kind of block, as models give them between calls of tools.
	thoughtful = stream(
		`{"type":"message_start","message":{"usage":{"input_tokens":10,"cache_creation_input_tokens":20,"cache_read_input_tokens":300,"output_tokens":1}}}`,
		`{"type":"content_block_start","index":0,"content_block":{"type":"thinking","thinking":"","signature":""}}`,
		`{"type":"content_block_delta","index":0,"delta":{"type":"thinking_delta","thinking":"Where "}}`,
		`{"type":"content_block_delta","index":0,"delta":{"type":"thinking_delta","thinking":"am I?"}}`,
		`{"type":"content_block_delta","index":0,"delta":{"type":"signature_delta","signature":"c2ln"}}`,
		`{"type":"content_block_stop","index":0}`,
		`{"type":"content_block_start","index":1,"content_block":{"type":"redacted_thinking","data":"c2VjcmV0"}}`,
		`{"type":"content_block_stop","index":1}`,
		`{"type":"content_block_start","index":2,"content_block":{"type":"text","text":""}}`,
		`{"type":"content_block_delta","index":2,"delta":{"type":"text_delta","text":"Let me look."}}`,
		`{"type":"content_block_stop","index":2}`,
		`{"type":"content_block_start","index":3,"content_block":{"type":"tool_use","id":"toolu_1","name":"place","input":{}}}`,
		`{"type":"content_block_delta","index":3,"delta":{"type":"input_json_delta","partial_json":"{\"of\":"}}`,
		`{"type":"content_block_delta","index":3,"delta":{"type":"input_json_delta","partial_json":"\"me\"}"}}`,
		`{"type":"content_block_stop","index":3}`,
		`{"type":"content_block_start","index":4,"content_block":{"type":"tool_use","id":"toolu_2","name":"now","input":{}}}`,
		`{"type":"content_block_stop","index":4}`,
		`{"type":"message_delta","delta":{"stop_reason":"tool_use"},"usage":{"output_tokens":50,"output_tokens_details":{"thinking_tokens":30}}}`,
		`{"type":"message_stop"}`,
	)
)

// What the vendor wants back returns unchanged and in its place; what it counts is counted as the gateway means it.
func TestChat_Reasoning(t *testing.T) {
	server, bodies := scripted(t, thoughtful, hello)
	p := MustProvider(t, server.URL)
	req := modeltest.Say("where?")
	req.Tools = []model.Tool{{Name: "place"}, {Name: "now"}}
	var thought string
	got, err := p.Chat(t.Context(), "m", req, func(d model.Delta) error { thought += d.Reasoning; return nil })
	if err != nil {
		t.Fatal(err)
	}
	if thought != "Where am I?" || got.Message.Reasoning != thought || got.FinishReason != "tool_calls" {
		t.Errorf("reasoning %q, answer %+v", thought, got)
	}
	want := &model.Usage{InputTokens: 330, CachedInputTokens: 300, CacheWriteTokens: 20, OutputTokens: 50, ReasoningTokens: 30, TotalTokens: 380}
	if diff := cmp.Diff(want, got.Usage); diff != "" {
		t.Error(diff)
	}
	// The run stores the message, and continues later.
	raw, err := json.Marshal(got.Message)
	if err != nil {
		t.Fatal(err)
	}
	var stored model.Message
	if err := json.Unmarshal(raw, &stored); err != nil {
		t.Fatal(err)
	}
	req.Messages = append(req.Messages, stored, model.Message{Role: "tool", ToolCallID: "toolu_2", Content: "noon"}, model.Message{Role: "tool", ToolCallID: "toolu_1", Content: "home"})
	if _, err := p.Chat(t.Context(), "m", req, nil); err != nil {
		t.Fatal(err)
	}
	same(t, `[{"role":"user","content":[{"type":"text","text":"where?"}]},
		{"role":"assistant","content":[{"type":"thinking","thinking":"Where am I?","signature":"c2ln"},{"type":"redacted_thinking","data":"c2VjcmV0"},
			{"type":"text","text":"Let me look."},{"type":"tool_use","id":"toolu_1","name":"place","input":{"of":"me"}},{"type":"tool_use","id":"toolu_2","name":"now","input":{}}]},
		{"role":"user","content":[{"type":"tool_result","tool_use_id":"toolu_1","content":"home"},{"type":"tool_result","tool_use_id":"toolu_2","content":"noon","cache_control":{"type":"ephemeral"}}]}]`,
		field(t, bodies()[1], "messages"))
}

func field(t *testing.T, body, name string) string {
	t.Helper()
	var fields map[string]json.RawMessage
	if err := json.Unmarshal([]byte(body), &fields); err != nil {
		t.Fatalf("%v: %s", err, body)
	}
	return string(fields[name])
}

// same compares JSON without regard to the order of members.
func same(t *testing.T, want, got string) {
	t.Helper()
	var w, g any
	if err := json.Unmarshal([]byte(want), &w); err != nil {
		t.Fatal(err)
	}
	_ = json.Unmarshal([]byte(got), &g)
	if diff := cmp.Diff(w, g); diff != "" {
		t.Error(diff)
	}
}

// A parameter that a model refuses is left out, and from then on at once; what only one conversation lacks is not remembered.
func TestChat_Refused(t *testing.T) {
	half, two := 0.5, int64(200_000)
	for name, c := range map[string]struct {
		message    string
		change     func(*model.ChatRequest)
		gone, stay string // in the second request
		once       bool
	}{
		"temperature":        {"`temperature` is deprecated for this model.", func(r *model.ChatRequest) { r.Temperature = &half }, `"temperature"`, `"model"`, false},
		"both":               {"`temperature` and `top_p` cannot both be specified for this model. Please use only one.", func(r *model.ChatRequest) { r.Temperature, r.TopP = &half, &half }, `"top_p"`, `"temperature"`, false},
		"too long an answer": {"max_tokens: 200000 > 64000, which is the maximum allowed number of output tokens for m", func(r *model.ChatRequest) { r.MaxOutputTokens = &two }, `200000`, `"max_tokens":64000`, false},
		"no room":            {"input length and `max_tokens` exceed context limit: 190000 + 200000 > 200000, decrease input length or `max_tokens` and try again", func(r *model.ChatRequest) { r.MaxOutputTokens = &two }, `200000`, `"max_tokens":10000`, true},
		"caching":            {"messages.0.content.0.text.cache_control: Extra inputs are not permitted", func(r *model.ChatRequest) { r.Tools = []model.Tool{{Name: "t"}} }, `cache_control`, `"tools"`, false},
		"effort":             {"adaptive thinking is not supported on this model", func(r *model.ChatRequest) { r.ReasoningEffort = "high" }, `"effort"`, `"model"`, false},
		"no thinking":        {"\"thinking.type.disabled\" is not supported for this model.", func(r *model.ChatRequest) { r.ReasoningEffort = "none" }, `"disabled"`, `"model"`, false},
		"forced tool":        {"tool_choice: type \"any\" is not supported for this model", func(r *model.ChatRequest) { r.Tools, r.ToolChoice = []model.Tool{{Name: "t"}}, "required" }, `"tool_choice"`, `"tools"`, false},
		"prefill": {"This model does not support assistant message prefill. The conversation must end with a user message.", func(r *model.ChatRequest) {
			r.Messages = append(r.Messages, model.Message{Role: "assistant", Content: "Yes, "})
		}, `"Yes,"`, `"Yes, "`, false},
		"format": {"output_config: Extra inputs are not permitted", func(r *model.ChatRequest) {
			r.ResponseFormat = json.RawMessage(`{"type":"json_schema","json_schema":{"schema":{"type":"object","properties":{"a":{}}}}}`)
		}, `output_config`, `JSON Schema:`, false},
		"schema": {"output_config.format.schema: too complex", func(r *model.ChatRequest) {
			r.ResponseFormat = json.RawMessage(`{"type":"json_schema","json_schema":{"schema":{"type":"object","properties":{"a":{}}}}}`)
		}, `output_config`, `JSON Schema:`, true},
		"signature": {"messages.1.content.0: Invalid `signature` in `thinking` block. The block is bound to a different conversation.", func(r *model.ChatRequest) {
			r.Messages = append(r.Messages, model.Message{Role: "assistant", Content: "a", Vendor: &model.VendorState{Dialect: "anthropic", Data: json.RawMessage(`[{"own":{"type":"thinking"}},{"text":1}]`)}}, r.Messages[0])
		}, `"thinking"`, `"a"`, true},
	} {
		t.Run(name, func(t *testing.T) {
			server, bodies := scripted(t, refusal(400, "invalid_request_error", c.message), hello)
			p := MustProvider(t, server.URL)
			req := modeltest.Say("hi")
			c.change(req)
			for range 2 {
				if _, err := p.Chat(t.Context(), "m", req, nil); err != nil {
					t.Fatal(err)
				}
			}
			sent := bodies()
			if len(sent) != 3 || !strings.Contains(sent[0], c.gone) || strings.Contains(sent[1], c.gone) || !strings.Contains(sent[1], c.stay) {
				t.Fatalf("sent %s", strings.Join(sent, "\n"))
			}
			if strings.Contains(sent[2], c.gone) != c.once {
				t.Errorf("later sent %s", sent[2])
			}
		})
	}
}

// A refusal that can't be helped is reported after one call, with its class and what it concerns.
func TestChat_Errors(t *testing.T) {
	for name, c := range map[string]struct {
		answer func(http.ResponseWriter)
		code   fault.Code
		scope  model.Scope
		says   string
	}{
		"too long":      {refusal(400, "invalid_request_error", "prompt is too long: 210000 tokens > 200000 maximum"), fault.InvalidRequest, model.ScopeRequest, "210000"},
		"too large":     {refusal(413, "request_too_large", "Request exceeds the maximum size"), fault.InvalidRequest, model.ScopeRequest, "maximum size"},
		"key":           {refusal(401, "authentication_error", "invalid x-api-key"), fault.Unavailable, model.ScopeBackend, "key"},
		"credit":        {refusal(402, "billing_error", "x"), fault.Unavailable, model.ScopeBackend, "credit"},
		"old credit":    {refusal(400, "invalid_request_error", "Your credit balance is too low to access the Anthropic API."), fault.Unavailable, model.ScopeBackend, "credit"},
		"rate":          {refusal(429, "rate_limit_error", "x"), fault.RateLimited, model.ScopeModel, ""},
		"overload":      {refusal(529, "overloaded_error", "Overloaded"), fault.Unavailable, model.ScopeModel, "Overloaded"},
		"unknown model": {refusal(404, "not_found_error", "model: m"), fault.NotFound, model.ScopeModel, ""},
		"wrong URL":     {func(w http.ResponseWriter) { http.Error(w, "<html>", 404) }, fault.Unavailable, model.ScopeModel, "URL"},
		"late overload": {stream(`{"type":"error","error":{"type":"overloaded_error","message":"Overloaded"}}`), fault.Unavailable, model.ScopeModel, "Overloaded"},
		"interrupted":   {stream(`{"type":"message_delta","delta":{"stop_reason":"pause_turn"}}`), fault.Unavailable, model.ScopeModel, "interrupted"},
		"broken off":    {stream(`{"type":"message_start"}`), fault.Unavailable, model.ScopeRequest, "truncated response"},
		"nonsense":      {stream(`{"type":"content_block_delta","delta":{"text":"x"}}`), fault.Unavailable, model.ScopeRequest, "without a start event"},
		"no JSON":       {stream(`<html>`), fault.Unavailable, model.ScopeRequest, "JSON"},
	} {
		t.Run(name, func(t *testing.T) {
			server, bodies := scripted(t, c.answer)
			resp, err := MustProvider(t, server.URL).Chat(t.Context(), "m", modeltest.Say("hi"), nil)
			if fault.CodeOf(err) != c.code || model.ScopeOf(err) != c.scope || !strings.Contains(fault.Of(err).Message, c.says) || resp != nil {
				t.Errorf("%v, scope %d, %+v", err, model.ScopeOf(err), resp)
			}
			if n := len(bodies()); n != 1 {
				t.Errorf("%d calls", n)
			}
		})
	}
}

// An answer that reaches its bound in the middle of a tool call shows the call as far as it was written.
func TestChat_CutCall(t *testing.T) {
	server, _ := scripted(t, stream(
		`{"type":"content_block_start","index":0,"content_block":{"type":"tool_use","id":"toolu_1","name":"write","input":{}}}`,
		`{"type":"content_block_delta","index":0,"delta":{"type":"input_json_delta","partial_json":"{\"text\":\"Once"}}`,
		`{"type":"content_block_stop","index":0}`,
		`{"type":"message_delta","delta":{"stop_reason":"max_tokens"},"usage":{"output_tokens":9}}`,
		`{"type":"message_stop"}`,
	))
	got, err := MustProvider(t, server.URL).Chat(t.Context(), "m", modeltest.Say("hi"), nil)
	if err != nil || got.FinishReason != "length" || string(got.Message.ToolCalls[0].Arguments) != `{"text":"Once` {
		t.Errorf("%+v, %v", got, err)
	}
}

// A conversation that began elsewhere is sent as the service wants it.
func TestChat_ForeignHistory(t *testing.T) {
	server, bodies := scripted(t, hello)
	req := &model.ChatRequest{Messages: []model.Message{
		{Role: "system", Content: "Be kind."},
		{Role: "user", Content: "q"},
		{Role: "assistant", Reasoning: "hm", ToolCalls: []model.ToolCall{{ID: "functions.x:0", Name: "files.read", Arguments: json.RawMessage(`[1`)}}, Vendor: &model.VendorState{Dialect: "openai", Data: json.RawMessage(`{"a":1}`)}},
		{Role: "tool", ToolCallID: "functions.x:0"},
	}}
	if _, err := MustProvider(t, server.URL).Chat(t.Context(), "m", req, nil); err != nil {
		t.Fatal(err)
	}
	const id, name = "call_94032f1bc1e9cf901ccd", "files_read_"
	sent := bodies()[0]
	if !strings.Contains(sent, `"input":{"invalid_arguments":"[1"}`) || strings.Count(sent, name) != 2 || strings.Contains(sent, "hm") || strings.Contains(sent, "functions.x") ||
		field(t, sent, "system") != `[{"type":"text","text":"Be kind.","cache_control":{"type":"ephemeral"}}]` || field(t, sent, "max_tokens") != "4096" || field(t, sent, "tool_choice") != `{"type":"none"}` {
		t.Errorf("sent %s", sent)
	}
}

func FuzzChat(f *testing.F) {
	f.Add("data: {\"type\":\"content_block_start\",\"content_block\":{\"type\":\"x\"}}\n\ndata: {\"type\":\"content_block_stop\"}\n\ndata: {\"type\":\"message_stop\"}\n\n")
	f.Add("data: {\"type\":\"content_block_start\",\"content_block\":{\"type\":\"text\",\"text\":\"a\"}}\n\ndata: {\"type\":\"message_delta\",\"delta\":{\"stop_reason\":\"x\"},\"usage\":{\"input_tokens\":-1}}\n\n")
	f.Add("data: {\"type\":\"content_block_start\",\"content_block\":null}\n\ndata: {\"type\":\"content_block_stop\"}\n\n")
	f.Fuzz(func(t *testing.T, text string) {
		p, err := anthropic.New(anthropic.Options{Options: transport.Options{Transport: reply(text)}})
		if err != nil {
			t.Fatal(err)
		}
		resp, err := p.Chat(t.Context(), "m", modeltest.Say("hi"), func(model.Delta) error { return nil })
		if err == nil && (resp.FinishReason == "" || resp.Usage != nil && resp.Usage.InputTokens < 0) {
			t.Errorf("%+v", resp)
		}
	})
}

// reply is the transport of a server that always answers the same.
type reply string

func (r reply) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(string(r)))}, nil
}
