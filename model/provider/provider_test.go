package provider_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/anthropic"
	"github.com/nexixai/agentos/model/provider/bedrock"
	"github.com/nexixai/agentos/model/provider/ollama"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/tests/fake/vendors"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// services lists the models to talk to, by the names of their services.
var services = []struct{ service, model string }{
	{"anthropic", "claude-sonnet-4-5"},
	{"anthropic", "claude-opus-5"},
	{"bedrock", "anthropic.claude-sonnet-4-5-20250929-v1:0"},
	{"bedrock", "amazon.nova-pro-v1:0"},
	{"ollama", "llama3.2:latest"},
	{"ollama", "qwen3:8b"},
}

// each runs a test with every model.
func each(t *testing.T, test func(t *testing.T, s *vendors.Server, p model.Provider, name string)) {
	for _, c := range services {
		t.Run(c.service+"/"+strings.ReplaceAll(c.model, "/", "_"), func(t *testing.T) {
			s := vendors.Start(t, c.service)
			test(t, s, MustAdapter(t, s), c.model)
		})
	}
}

// MustAdapter returns the adapter for a fake service.
func MustAdapter(tb testing.TB, s *vendors.Server) model.Provider {
	tb.Helper()
	o := transport.Options{BaseURL: s.URL, Key: transport.FixedKey(s.Key)}
	var p interface {
		model.Provider
		Close()
	}
	var err error
	switch s.Service().Kind {
	case "anthropic":
		p, err = anthropic.New(anthropic.Options{Options: o})
	case "bedrock":
		p, err = bedrock.New(bedrock.Options{Options: o})
	case "ollama":
		p, err = ollama.New(ollama.Options{Options: o})
	default:
		err = fmt.Errorf("no adapter for %s", s.Service().Kind)
	}
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(p.Close)
	return p
}

var tools = []model.Tool{
	{Name: "weather", InputSchema: json.RawMessage(`{"type":"object","properties":{"place":{"type":"string","maxLength":50}},"required":["place"]}`)},
	{Name: "files.read"},
}

func ask(text string) *model.ChatRequest {
	half := 0.5
	return &model.ChatRequest{
		RequestID: "req_test", Tools: tools, Temperature: &half, TopP: &half,
		Messages: []model.Message{{Role: "system", Content: "Be brief."}, {Role: "user", Content: text}},
	}
}

// converse carries out tool calls until the model answers, and returns the whole conversation.
func converse(t *testing.T, p model.Provider, name string, req *model.ChatRequest) []model.Message {
	t.Helper()
	sinks := []func(model.Delta) error{nil, func(model.Delta) error { return nil }}
	for i := range 5 {
		resp, err := p.Chat(t.Context(), name, req, sinks[i%2])
		if err != nil {
			t.Fatalf("call %d: %v", i, err)
		}
		req.Messages = append(req.Messages, resp.Message)
		if len(resp.Message.ToolCalls) == 0 {
			return req.Messages
		}
		for _, c := range resp.Message.ToolCalls {
			req.Messages = append(req.Messages, model.Message{Role: "tool", ToolCallID: c.ID, Name: c.Name, Content: "result of " + c.Name})
		}
	}
	t.Fatal("the model calls tools without end")
	return nil
}

func TestTools(t *testing.T) {
	each(t, func(t *testing.T, s *vendors.Server, p model.Provider, name string) {
		for directive, calls := range map[string]int{"/tools": 3, "/parallel": 2} {
			before := len(s.Calls())
			said := converse(t, p, name, ask(directive))
			if last := said[len(said)-1]; !strings.Contains(last.Content, "result of weather") || !strings.Contains(last.Content, "result of files.read") {
				t.Errorf("%s ended with %+v", directive, last)
			}
			if n := len(s.Calls()) - before; n < calls || n > calls+3 { // refused parameters cost a call once
				t.Errorf("%s took %d calls", directive, n)
			}
		}
	})
}

// A conversation of another vendor's model is understood, whatever its ids and its reasoning look like.
func TestMoved(t *testing.T) {
	each(t, func(t *testing.T, _ *vendors.Server, p model.Provider, name string) {
		for _, from := range services {
			other := vendors.Start(t, from.service)
			req := ask("/parallel")
			converse(t, MustAdapter(t, other), from.model, req)
			req.Messages = append(req.Messages, model.Message{Role: "user", Content: "and now?"})
			if resp, err := p.Chat(t.Context(), name, req, nil); err != nil || resp.Message.Content != "and now?" {
				t.Errorf("after %s: %+v, %v", from.model, resp, err)
			}
		}
	})
}

// A wish for long thinking is heard by the models that can think, and does no harm at the others.
func TestEffort(t *testing.T) {
	each(t, func(t *testing.T, s *vendors.Server, p model.Provider, name string) {
		for i, effort := range []string{"high", "high", "none"} {
			req := ask("hello")
			req.ReasoningEffort, req.Temperature, req.TopP = effort, nil, nil
			before := len(s.Calls())
			if resp, err := p.Chat(t.Context(), name, req, nil); err != nil || resp.Message.Content != "hello" {
				t.Errorf("effort %s: %+v, %v", effort, resp, err)
			}
			if n := len(s.Calls()) - before; i > 0 && n != 1 {
				t.Errorf("effort %s took %d calls", effort, n)
			}
		}
	})
}

func TestStructured(t *testing.T) {
	each(t, func(t *testing.T, _ *vendors.Server, p model.Provider, name string) {
		req := ask("/json")
		req.Tools = nil
		req.ResponseFormat = json.RawMessage(`{"type":"json_schema","json_schema":{"name":"n","schema":{"type":"object","properties":{"stars":{"type":"integer","minimum":1}},"required":["stars"]}}}`)
		resp, err := p.Chat(t.Context(), name, req, nil)
		if err != nil || resp.Message.Content != `{"stars":1}` {
			t.Errorf("%+v, %v", resp, err)
		}
	})
}

// What the gateway charges is what the service has produced.
func TestUsage(t *testing.T) {
	each(t, func(t *testing.T, s *vendors.Server, p model.Provider, name string) {
		resp, err := p.Chat(t.Context(), name, ask("/think about "+strings.Repeat("everything ", 100)), nil)
		if err != nil || resp.Usage == nil {
			t.Fatalf("%+v, %v", resp, err)
		}
		want, got := s.Spent(), resp.Usage
		if got.InputTokens != want.Input || got.OutputTokens != want.Output || got.CachedInputTokens != want.Cached || got.CacheWriteTokens != want.Written {
			t.Errorf("usage %+v, spent %+v", got, want)
		}
	})
}

func TestFailures(t *testing.T) {
	each(t, func(t *testing.T, s *vendors.Server, p model.Provider, name string) {
		for class, want := range map[string]struct {
			code  fault.Code
			scope model.Scope
		}{
			vendors.BadKey: {fault.Unavailable, model.ScopeBackend}, vendors.NoCredit: {fault.Unavailable, model.ScopeBackend},
			vendors.RateLimit: {fault.RateLimited, model.ScopeModel}, vendors.Overloaded: {fault.Unavailable, model.ScopeModel},
			vendors.TooLong: {fault.InvalidRequest, model.ScopeRequest}, vendors.NoModel: {fault.NotFound, model.ScopeModel},
		} {
			e, reported := s.Service().Errors[class]
			if !reported || e.Status == vendors.Silent {
				continue
			}
			resp, err := p.Chat(t.Context(), name, ask("/fail "+class), nil)
			if fault.CodeOf(err) != want.code || model.ScopeOf(err) != want.scope || resp != nil {
				t.Errorf("%s: %v with scope %d, want %s and %d", class, err, model.ScopeOf(err), want.code, want.scope)
			}
		}
		for _, directive := range []string{"/cut", "/late", "/nonsense"} {
			if _, err := p.Chat(t.Context(), name, ask(directive), nil); !fault.Is(err, fault.Unavailable) {
				t.Errorf("%s: %v", directive, err)
			}
		}
		if resp, err := p.Chat(t.Context(), name, ask("/filtered"), nil); s.Service().Ends["content_filter"] != "stop" && (err != nil || resp.FinishReason != "content_filter") {
			t.Errorf("filtered: %+v, %v", resp, err)
		}
	})
}
