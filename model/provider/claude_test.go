package provider_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/anthropic"
	"github.com/nexixai/agentos/model/provider/bedrock"
	"github.com/nexixai/agentos/model/provider/openai"
	"github.com/nexixai/agentos/model/provider/transport"
)

// claude is a service that offers one of Anthropic's models, behind a transport that records requests.
type claude struct {
	model.Provider
	service, name string
	sent          []string
	// refusals are the messages with which requests that contain a text are refused.
	refusals map[string]string
	status   int
	stop     string // the end reason of an answer with a tool call and 100 tokens written to the cache for an hour
}

func (c *claude) RoundTrip(r *http.Request) (*http.Response, error) {
	raw, err := io.ReadAll(r.Body)
	c.sent = append(c.sent, string(raw))
	answer := map[string]string{
		"anthropic": `data: {"type":"message_start","message":{"usage":{"input_tokens":1,"cache_creation_input_tokens":100,"cache_creation":{"ephemeral_1h_input_tokens":100}}}}

data: {"type":"content_block_start","content_block":{"type":"tool_use","id":"c","name":"t","input":{}}}

data: {"type":"content_block_stop"}

data: {"type":"message_delta","delta":{"stop_reason":"STOP"}}`,
		"bedrock": `{"output":{"message":{"content":[{"toolUse":{"toolUseId":"c","name":"t","input":{}}}]}},"stopReason":"STOP",
			"usage":{"inputTokens":1,"cacheWriteInputTokens":100,"cacheDetails":[{"ttl":"1h","inputTokens":100}]}}`,
		"openrouter": `{"choices":[{"message":{"tool_calls":[{"id":"c","function":{"name":"t","arguments":"{}"}}]},"finish_reason":"tool_calls",
			"native_finish_reason":"STOP"}],"usage":{"prompt_tokens":101,"prompt_tokens_details":{"cache_write_tokens":100}}}`,
	}[c.service]
	status, answer := http.StatusOK, strings.Replace(answer, "STOP", c.stop, 1)
	for text, message := range c.refusals {
		if bytes.Contains(raw, []byte(text)) {
			status, answer = c.status, fmt.Sprintf(`{"message":%[1]q,"error":{"type":"invalid_request_error","message":%[1]q}}`, message)
		}
	}
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(answer))}, err
}

func newClaude(t *testing.T, service string) *claude {
	c := &claude{service: service, name: "us.anthropic.claude-x", status: http.StatusBadRequest, stop: "tool_use"}
	o := transport.Options{BaseURL: "http://127.0.0.1", Transport: c}
	limit := func(name string) int64 { return map[string]int64{"us.anthropic.claude-x": 32_000}[name] }
	var err error
	switch service {
	case "anthropic":
		c.Provider, err = anthropic.New(anthropic.Options{Options: o, MaxOutput: limit})
	case "bedrock":
		c.Provider, err = bedrock.New(bedrock.Options{Options: o, MaxOutput: limit})
	default:
		c.Provider, err = openai.New(openai.Options{Options: o, Dialect: service})
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func eachClaude(t *testing.T, test func(*testing.T, *claude)) {
	for _, service := range []string{"anthropic", "bedrock", "openrouter"} {
		t.Run(service, func(t *testing.T) { test(t, newClaude(t, service)) })
	}
}

// send makes a call that has to succeed, and returns the last request of it.
func (c *claude) send(t *testing.T, req *model.ChatRequest) string {
	t.Helper()
	if _, err := c.Chat(t.Context(), c.name, req, nil); err != nil {
		t.Fatal(err)
	}
	return c.sent[len(c.sent)-1]
}

var wordOrMark = regexp.MustCompile(`w_\w+|"(cache_control|cachePoint)":\{[^}]*\}`)

// marked returns the word before each cache mark of a request, sorted, with "+" for the long lifetime.
func marked(body string) string {
	var words []string
	last := ""
	for _, found := range wordOrMark.FindAllString(body, -1) {
		if word, ok := strings.CutPrefix(found, "w_"); ok {
			last = word
		} else {
			words = append(words, last+strings.Repeat("+", strings.Count(found, "1h")))
		}
	}
	slices.Sort(words)
	return strings.Join(words, " ")
}

func says(role, text string, marks ...model.CacheMark) model.Message {
	return model.Message{Role: role, Content: text, Cache: marks}
}

// toolStep returns an answer with n calls, and their results.
func toolStep(n int) []model.Message {
	step := []model.Message{{Role: "assistant"}}
	for i := range n {
		id := fmt.Sprint("call", i)
		step[0].ToolCalls = append(step[0].ToolCalls, model.ToolCall{ID: id, Name: "t", Arguments: json.RawMessage(`{}`)})
		step = append(step, model.Message{Role: "tool", ToolCallID: id, Content: fmt.Sprint("w_result", i)})
	}
	return step
}

// Without marks, Claude charges every step of an agent and every turn of a conversation in full.
func TestClaude_CacheMarks(t *testing.T) {
	short, long := model.CacheMark{TTL: model.CacheShort}, model.CacheMark{TTL: model.CacheLong}
	within := func(offset int) model.CacheMark {
		return model.CacheMark{TTL: model.CacheShort, Offset: offset, Before: "w_ask"}
	}
	start := []model.Message{says("system", "w_rules"), says("user", "w_ask")}
	after := func(more ...model.Message) []model.Message { return slices.Concat(start, more) }
	list := func(m ...model.Message) []model.Message { return m }
	offered := []model.Tool{{Name: "t"}}
	picture := says("user", "w_look")
	picture.Files = []model.File{{MediaType: "image/png", Data: []byte("png")}}
	cases := map[string]struct {
		req  model.ChatRequest
		want string
	}{
		"one question":     {model.ChatRequest{Messages: start}, ""},
		"a run":            {model.ChatRequest{Messages: start, Recurring: true}, "rules"},
		"a conversation":   {model.ChatRequest{Messages: after(says("assistant", "w_said"), says("user", "w_more"))}, "more rules"},
		"an image":         {model.ChatRequest{Messages: after(says("assistant", "w_said"), picture)}, "look rules"},
		"tools":            {model.ChatRequest{Messages: start, Tools: offered}, "ask rules"},
		"tool results":     {model.ChatRequest{Messages: after(toolStep(2)...), Tools: offered}, "result1 rules"},
		"many results":     {model.ChatRequest{Messages: after(toolStep(15)...), Tools: offered}, "ask result14 rules"},
		"a prefill":        {model.ChatRequest{Messages: after(says("assistant", "w_yes ")), Tools: offered}, "ask rules"},
		"the caller's":     {model.ChatRequest{Messages: list(says("system", "w_rules", long), says("system", "w_date"), start[1]), Tools: offered}, "rules+"},
		"on a tool":        {model.ChatRequest{Messages: start, Tools: []model.Tool{{Name: "w_one", Cache: model.CacheShort}, {Name: "w_two"}}}, "one"},
		"within a message": {model.ChatRequest{Messages: list(says("user", "w_book w_ask", within(7)))}, "book"},
		"moved by policy":  {model.ChatRequest{Messages: list(says("user", "w_book w_ask", within(40)))}, "book"},
		"lost by policy":   {model.ChatRequest{Messages: list(says("user", "w_book w_other", within(7)))}, "other"},
		"too many, in the wrong order": {model.ChatRequest{Messages: list(
			says("system", "w_a", short), says("user", "w_b", short), says("assistant", "w_c", short),
			says("user", "w_d", long), says("assistant", "w_e", short), says("user", "w_f", short),
		)}, "a+ d+ e f"},
	}
	eachClaude(t, func(t *testing.T, c *claude) {
		for name, k := range cases {
			if body := c.send(t, &k.req); marked(body) != k.want {
				t.Errorf("%s: marks after %q, want %q: %s", name, marked(body), k.want, body)
			}
		}
		resp, err := c.Chat(t.Context(), c.name, &model.ChatRequest{Messages: list(says("user", "w_a", long))}, nil)
		if err != nil || resp.Usage.InputTokens != 101 || resp.Usage.LongCacheWriteTokens != 100 {
			t.Errorf("usage of a long write: %+v, %v", resp, err)
		}
		if c.name = "meta.llama"; c.service != "anthropic" && marked(c.send(t, &model.ChatRequest{Messages: start, Tools: offered})) != "" {
			t.Error("a model without explicit caching got marks")
		}
	})
}

// A service that refuses marks, or their lifetime, still answers.
func TestClaude_CacheRefused(t *testing.T) {
	req := &model.ChatRequest{Messages: []model.Message{says("user", "w_a", model.CacheMark{TTL: model.CacheLong})}}
	eachClaude(t, func(t *testing.T, c *claude) {
		if c.service != "openrouter" {
			c.refusals = map[string]string{`"ttl"`: "cache_control.ephemeral.ttl: Extra inputs are not permitted"}
			if got := marked(c.send(t, req)); got != "a" {
				t.Errorf("without the lifetime: %q", got)
			}
		}
		c.refusals = map[string]string{
			"cache_control": "messages.0.content.0.cache_control: Extra inputs are not permitted",
			"cachePoint":    "You invoked an unsupported model or your request did not allow prompt caching.",
		}
		if c.service == "bedrock" {
			c.status = http.StatusForbidden
		}
		c.send(t, req)
		if before := len(c.sent); marked(c.send(t, req)) != "" || len(c.sent) != before+1 {
			t.Errorf("the refusal was not remembered: %v", c.sent)
		}
	})
}

// Without a bound, answers would end after 4,096 tokens.
func TestClaude_OutputLimit(t *testing.T) {
	req := &model.ChatRequest{Messages: []model.Message{says("user", "hi")}}
	if body := newClaude(t, "anthropic").send(t, req); !strings.Contains(body, `"max_tokens":32000`) {
		t.Errorf("sent %s", body)
	}
	c := newClaude(t, "bedrock")
	c.refusals = map[string]string{"64000": "The maximum tokens you requested exceeds the model limit of 8192."}
	for name, want := range map[string]string{c.name: `{"maxTokens":32000}`, "anthropic.claude-unlisted": `{"maxTokens":8192}`, "meta.llama": `{}`} {
		if c.name = name; !strings.Contains(c.send(t, req), `"inferenceConfig":`+want) {
			t.Errorf("%s: sent %s", name, c.sent[len(c.sent)-1])
		}
	}
}

// A model that refuses adaptive thinking thinks with a budget that fits into the answer.
func TestClaude_ThinkingBudget(t *testing.T) {
	for _, service := range []string{"anthropic", "bedrock"} {
		for _, k := range []struct {
			effort string
			bound  int64
			want   string
		}{
			{"high", 32_000, `{"type":"enabled","budget_tokens":16384}`},
			{"minimal", 32_000, `{"type":"enabled","budget_tokens":2048}`},
			{"high", 4000, `{"type":"enabled","budget_tokens":3000}`},
			{"high", 1000, ""},
		} {
			c := newClaude(t, service)
			c.refusals = map[string]string{"adaptive": "adaptive thinking is not supported on this model"}
			req := &model.ChatRequest{Messages: []model.Message{says("user", "hi")}, ReasoningEffort: k.effort, MaxOutputTokens: &k.bound, Temperature: new(0.5)}
			body := c.send(t, req)
			if strings.Contains(body, `"thinking":`+k.want) == (k.want == "") || strings.Contains(body, "effort") || strings.Contains(body, "temperature") != (k.want == "") {
				t.Errorf("%s, %+v: sent %s", service, k, body)
			}
			c.refusals["enabled"] = "thinking.type: this model does not support thinking"
			if body := c.send(t, req); strings.Contains(body, "thinking") {
				t.Errorf("%s, a model that can't think: sent %s", service, body)
			}
		}
	}
}

// A tool call that the vendor itself has rejected is not delivered, and says nothing about the model's health.
func TestClaude_RejectedCall(t *testing.T) {
	req := &model.ChatRequest{Messages: []model.Message{says("user", "hi")}, Tools: []model.Tool{{Name: "t"}}}
	eachClaude(t, func(t *testing.T, c *claude) {
		for _, c.stop = range []string{"schema_enforcement_failed", "malformed_tool_use"} {
			_, err := c.Chat(t.Context(), c.name, req, nil)
			if !fault.Is(err, fault.Unavailable) || fault.Of(err).Details["reason"] != "answer" || model.ScopeOf(err) != model.ScopeRequest {
				t.Errorf("%s: %v", c.stop, err)
			}
		}
		if c.stop = "refusal"; c.service != "openrouter" {
			if resp, err := c.Chat(t.Context(), c.name, req, nil); err != nil || resp.FinishReason != "content_filter" || resp.Message.ToolCalls != nil {
				t.Errorf("a refusal within a call: %+v, %v", resp, err)
			}
		}
	})
}
