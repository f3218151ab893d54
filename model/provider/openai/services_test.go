package openai_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/provider/openai"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/tests/fake/vendors"
)

// service is a running fake and a provider for it.
type service struct {
	*vendors.Server
	*openai.Provider
}

func MustService(t *testing.T, name string) service {
	t.Helper()
	s := vendors.Start(t, name)
	dialect := s.Service().Dialect
	if dialect != name {
		dialect = "" // a server that is only known to have OpenAI's format
	}
	return service{s, MustProvider(t, openai.Options{
		Options: transport.Options{Name: name, BaseURL: s.URL, Key: transport.FixedKey(s.Key)}, Dialect: dialect,
	})}
}

// eachService runs a test on every service that speaks OpenAI's format, with whole and with streamed answers.
func eachService(t *testing.T, test func(t *testing.T, s service, ask func(*model.ChatRequest) (*model.ChatResponse, error))) {
	for _, row := range vendors.Services() {
		for _, streamed := range []bool{false, true} {
			if row.Kind != "openai" {
				continue
			}
			t.Run(fmt.Sprintf("%s streamed=%v", row.Name, streamed), func(t *testing.T) {
				t.Parallel()
				s := MustService(t, row.Name)
				test(t, s, func(req *model.ChatRequest) (*model.ChatResponse, error) {
					if !streamed {
						return s.Chat(t.Context(), s.Model, req, nil)
					}
					text := ""
					resp, err := s.Chat(t.Context(), s.Model, req, func(d model.Delta) error { text += d.Text; return nil })
					if err == nil && resp.Message.Content != text {
						t.Errorf("the pieces are %q, the answer is %q", text, resp.Message.Content)
					}
					return resp, err
				})
			})
		}
	}
}

func twoTools() []model.Tool {
	return []model.Tool{
		{ID: "tool.first", Name: "first", InputSchema: json.RawMessage(`{"type":"object","properties":{"city":{"type":"string"}},"required":["city"]}`)},
		{ID: "tool.second", Name: "second", InputSchema: json.RawMessage(`{"type":"object"}`)},
	}
}

// finish leads a conversation to its end, and returns the last answer.
func finish(t *testing.T, req *model.ChatRequest, ask func(*model.ChatRequest) (*model.ChatResponse, error)) *model.ChatResponse {
	t.Helper()
	for range 5 {
		resp, err := ask(req)
		if err != nil {
			t.Fatal(err)
		}
		req.Messages = append(req.Messages, resp.Message)
		if len(resp.Message.ToolCalls) == 0 {
			return resp
		}
		if resp.FinishReason != "tool_calls" {
			t.Errorf("a tool call ended with %q", resp.FinishReason)
		}
		for _, c := range resp.Message.ToolCalls {
			req.Messages = append(req.Messages, model.Message{Role: "tool", Content: "sunny", ToolCallID: c.ID})
		}
	}
	t.Fatal("the conversation doesn't end")
	return nil
}

// Each service gets its own requests and leads a tool loop to the end; what is counted is what it says it used.
func TestServices_ToolLoop(t *testing.T) {
	t.Parallel()
	eachService(t, func(t *testing.T, s service, ask func(*model.ChatRequest) (*model.ChatResponse, error)) {
		var sum model.Usage
		counted := func(req *model.ChatRequest) (*model.ChatResponse, error) {
			resp, err := ask(req)
			if err == nil && resp.Usage != nil {
				sum.InputTokens += resp.Usage.InputTokens
				sum.OutputTokens += resp.Usage.OutputTokens
				sum.CachedInputTokens += resp.Usage.CachedInputTokens
				sum.ReasoningTokens += resp.Usage.ReasoningTokens
			}
			return resp, err
		}
		for _, prompt := range []string{"/tools", "/parallel"} {
			req := modeltest.Say(prompt)
			req.Tools = twoTools()
			if end := finish(t, req, counted); end.Message.Content != "done: sunny; sunny" {
				t.Errorf("%s ended with %q", prompt, end.Message.Content)
			}
		}
		if got, want := (vendors.Usage{Input: sum.InputTokens, Output: sum.OutputTokens, Cached: sum.CachedInputTokens, Thoughts: sum.ReasoningTokens}), s.Spent(); got != want {
			t.Errorf("counted %+v, the service %+v", got, want)
		}
		for _, c := range s.Calls() {
			if c.Refused != "" {
				t.Errorf("refused: %s", c.Refused)
			}
		}
	})
}

// A conversation goes on with another vendor's model, whatever the first one wanted back.
func TestServices_Continue(t *testing.T) {
	t.Parallel()
	eachService(t, func(t *testing.T, s service, ask func(*model.ChatRequest) (*model.ChatResponse, error)) {
		for _, before := range []string{"gemini", "mistral", "openrouter"} {
			other := MustService(t, before)
			req := modeltest.Say("/tools")
			req.Tools = twoTools()
			finish(t, req, func(req *model.ChatRequest) (*model.ChatResponse, error) {
				return other.Chat(t.Context(), other.Model, req, nil)
			})
			req.Messages = append(req.Messages, model.Message{Role: "user", Content: "/parallel"})
			if end := finish(t, req, ask); end.Message.Content != "done: sunny; sunny" {
				t.Errorf("after %s: %q", before, end.Message.Content)
			}
		}
	})
}

// Requests that a service refuses in their usual form are repeated in its own, and the next one has that at once.
func TestServices_LearnsForms(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		service, model string
		change         func(*model.ChatRequest)
		refusals       int
	}{
		"a reasoning model's parameters": {"openai", "gpt-5.1", func(r *model.ChatRequest) {
			r.Temperature, r.TopP, r.MaxOutputTokens = new(0.5), new(0.5), new(int64(900))
		}, 2},
		"more than the model can":     {"openai", "gpt-4o", func(r *model.ChatRequest) { r.MaxOutputTokens = new(int64(127_992)) }, 1},
		"more than there is room for": {"mistral", "mistral-large-latest", func(r *model.ChatRequest) { r.MaxOutputTokens = new(int64(131_072)) }, 1},
		"a schema where there is none": {"deepseek", "deepseek-chat", func(r *model.ChatRequest) {
			r.ResponseFormat = json.RawMessage(`{"type":"json_schema","json_schema":{"name":"a","schema":{"type":"object"}}}`)
		}, 0},
		"only JSON where a schema is needed": {"lmstudio", "openai/gpt-oss-20b", func(r *model.ChatRequest) { r.ResponseFormat = json.RawMessage(`{"type":"json_object"}`) }, 0},
		"a seed of another name":             {"mistral", "mistral-large-latest", func(r *model.ChatRequest) { r.Seed = new(int64(7)) }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := MustService(t, c.service)
			for range 2 {
				req := modeltest.Say("hello")
				c.change(req)
				resp, err := s.Chat(t.Context(), c.model, req, nil)
				if err != nil {
					t.Fatal(err)
				}
				if req.Stop != nil && resp.Message.Content != "hel" {
					t.Errorf("the answer went on: %q", resp.Message.Content)
				}
			}
			if calls := s.Calls(); len(calls) != c.refusals+2 {
				t.Errorf("%d calls: %+v", len(calls), calls)
			}
		})
	}
}

// An unknown server may stand before a vendor whose rules only show in its refusals.
func TestServices_BehindAnotherAddress(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"deepseek", "gemini", "mistral", "openai", "xai", "openrouter", "vllm"} {
		s := vendors.Start(t, name)
		p := MustProvider(t, openai.Options{Options: transport.Options{BaseURL: s.URL, Key: transport.FixedKey(s.Key)}})
		req := modeltest.Say("/tools")
		req.Tools = twoTools()
		req.Messages = append([]model.Message{
			{Role: "user", Content: "before"},
			{Role: "assistant", ToolCalls: []model.ToolCall{{ID: "call_of_another", Name: "first", Arguments: json.RawMessage(`{`)}}},
			{Role: "tool", Content: "x", ToolCallID: "call_of_another"},
		}, req.Messages...)
		finish(t, req, func(req *model.ChatRequest) (*model.ChatResponse, error) {
			return p.Chat(t.Context(), s.Model, req, nil)
		})
	}
}

// Each class of failures has the same meaning whichever service reports it, and however it does.
func TestServices_Failures(t *testing.T) {
	t.Parallel()
	type meaning struct {
		code  fault.Code
		scope model.Scope
	}
	want := map[string]meaning{
		vendors.BadKey: {fault.Unavailable, model.ScopeBackend}, vendors.NoCredit: {fault.Unavailable, model.ScopeBackend},
		vendors.RateLimit: {fault.RateLimited, model.ScopeModel}, vendors.Overloaded: {fault.Unavailable, model.ScopeModel},
		vendors.TooLong: {fault.InvalidRequest, model.ScopeRequest}, vendors.Filtered: {fault.InvalidRequest, model.ScopeRequest},
	}
	eachService(t, func(t *testing.T, s service, ask func(*model.ChatRequest) (*model.ChatResponse, error)) {
		s.SetWait(7 * time.Second)
		row := s.Service()
		for class, e := range row.Errors {
			if class == vendors.BadKey || class == vendors.NoModel || class == vendors.BadRequest || e.Status == vendors.Silent {
				continue
			}
			want := want[class]
			if e.Status == 429 && class == vendors.Overloaded {
				want.code = fault.RateLimited // these services say the same in both cases
			}
			resp, err := ask(modeltest.Say("/fail " + class))
			if resp != nil || (meaning{fault.CodeOf(err), model.ScopeOf(err)}) != want {
				t.Errorf("%s became %v with scope %d", class, err, model.ScopeOf(err))
			}
			if wait := fault.Of(err).RetryAfter; e.Wait && !row.Stream.ErrorsInside && wait != 7*time.Second {
				t.Errorf("%s: wait %s", class, wait)
			}
			if calls := s.Calls(); want.scope == model.ScopeRequest && !strings.Contains(fault.Of(err).Message, calls[len(calls)-1].Refused) {
				t.Errorf("%s: the reason is missing: %v", class, err)
			}
		}
		if _, err := s.Chat(t.Context(), "no-such-model", modeltest.Say("x"), nil); !fault.Is(err, fault.NotFound) {
			t.Errorf("an unknown model: %v", err)
		}
		if row.Errors[vendors.BadKey].Status == 0 {
			return
		}
		s.SetKey("another")
		if _, err := ask(modeltest.Say("x")); (meaning{fault.CodeOf(err), model.ScopeOf(err)}) != (meaning{fault.Unavailable, model.ScopeBackend}) {
			t.Errorf("a bad key became %v with scope %d", err, model.ScopeOf(err))
		}
	})
}

// Answers that break off or make no sense are failures of this call only, and what had arrived isn't lost.
func TestServices_Broken(t *testing.T) {
	t.Parallel()
	eachService(t, func(t *testing.T, s service, ask func(*model.ChatRequest) (*model.ChatResponse, error)) {
		for _, prompt := range []string{"/cut\nsome words", "/late\nsome words", "/nonsense"} {
			_, err := ask(modeltest.Say(prompt))
			if e := s.Service().Errors[vendors.Overloaded]; prompt[:3] == "/la" && (e.Status == 0 || e.Status == 429) && err != nil {
				continue // reported as another failure
			}
			if !fault.Is(err, fault.Unavailable) || model.ScopeOf(err) == model.ScopeBackend {
				t.Errorf("%q: %v with scope %d", prompt, err, model.ScopeOf(err))
			}
		}
		bounded := modeltest.Say("/words 50")
		bounded.MaxOutputTokens = new(int64(20))
		if resp, err := ask(bounded); err != nil || resp.FinishReason != "length" {
			t.Errorf("a bounded answer: %+v, %v", resp, err)
		}
		if resp, err := ask(modeltest.Say("/filtered")); err != nil || resp.FinishReason != "content_filter" {
			t.Errorf("a filtered answer: %+v, %v", resp, err)
		}
		bad := modeltest.Say("/badcall")
		bad.Tools = twoTools()
		resp, err := ask(bad)
		if err != nil || len(resp.Message.ToolCalls) != 1 || json.Valid(resp.Message.ToolCalls[0].Arguments) {
			t.Fatalf("a call with arguments that are no JSON: %+v, %v", resp, err)
		}
		bad.Messages = append(bad.Messages, resp.Message, model.Message{Role: "tool", Content: "no JSON", ToolCallID: resp.Message.ToolCalls[0].ID})
		if resp, err = ask(bad); err != nil || resp.Message.Content != "done: no JSON" {
			t.Errorf("the turn after: %+v, %v", resp, err)
		}
	})
}
