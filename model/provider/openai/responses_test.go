package openai_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/provider/openai"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// currentModels starts the fake of a service with models that need the Responses API.
func currentModels(t *testing.T, service string) *vendors.Server {
	s := vendors.Start(t, service)
	efforts := []string{"none", "low", "medium", "high"}
	for name, needs := range map[string]string{
		"gpt-5.6-sol": vendors.ForTools, "gpt-6-luna": vendors.ForTools, "gpt-5.4": vendors.ForTools,
		"gpt-5.1-codex": vendors.Always, "our-coder": vendors.Always, "gpt-5.2": "",
	} {
		s.Add(vendors.Model{ID: name, Context: 400_000, Thinks: true, Responses: needs, Efforts: efforts})
	}
	return s
}

func providerOf(t *testing.T, s *vendors.Server, o openai.Options) *openai.Provider {
	if o.Key = transport.FixedKey(s.Key); o.BaseURL == "" {
		o.BaseURL = s.URL
	}
	return MustProvider(t, o)
}

// trace describes calls by their API and effort, with "!" for those that were refused.
func trace(t *testing.T, calls []vendors.Call) string {
	var words []string
	for _, c := range calls {
		var body struct {
			Effort    string `json:"reasoning_effort"`
			Reasoning struct{ Effort string }
		}
		if err := json.Unmarshal(c.Body, &body); err != nil {
			t.Fatal(err)
		}
		word := strings.Replace(path.Base(c.Path), "completions", "chat", 1)
		if effort := body.Effort + body.Reasoning.Effort; effort != "" {
			word += ":" + effort
		}
		if c.Refused != "" {
			word += "!"
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

func toolRequest(prompt, effort string) *model.ChatRequest {
	req := modeltest.Say(prompt)
	req.Tools, req.ReasoningEffort = twoTools(), effort
	return req
}

// A tool loop runs through the API that its model needs, and a refusal costs one round trip once.
func TestProvider_ChoosesTheAPI(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ service, dialect, model, effort, api, want string }{
		"known for tools":        {"openai", "openai", "gpt-5.6-sol", "", "", "responses responses"},
		"known, with an effort":  {"openai", "openai", "gpt-6-luna", "high", "", "responses:high responses:high"},
		"known for all calls":    {"azure", "azure", "gpt-5.1-codex", "", "", "responses responses"},
		"not needed":             {"openai", "openai", "gpt-5.2", "high", "", "chat:high chat:high"},
		"not without reasoning":  {"openai", "openai", "gpt-5.6-sol", "none", "", "chat:none chat:none"},
		"learned from a refusal": {"openai", "openai", "gpt-5.4", "high", "", "chat:high! responses:high responses:high"},
		"learned from 404":       {"openai", "", "gpt-5.1-codex", "", "", "chat! responses responses"},
		"learned from Azure":     {"azure", "azure", "our-coder", "", "", "chat! responses responses"},
		"set to responses":       {"azure", "azure", "gpt-5.2", "", "responses", "responses responses"},
		"set, no reasoning":      {"openai", "", "gpt-4o", "", "responses", "responses! responses responses"},
		"set to chat":            {"openai", "openai", "gpt-5.6-sol", "", "chat", "chat! chat:none chat:none"},
		"a refused effort":       {"openai", "openai", "gpt-6-luna", "minimal", "", "responses:minimal! responses responses"},
	} {
		t.Run(name, func(t *testing.T) {
			s := currentModels(t, c.service)
			p := providerOf(t, s, openai.Options{Dialect: c.dialect, APIs: map[string]string{c.model: c.api}})
			end := finish(t, toolRequest("/parallel", c.effort), func(req *model.ChatRequest) (*model.ChatResponse, error) {
				return p.Chat(t.Context(), c.model, req, nil)
			})
			if got := trace(t, s.Calls()); got != c.want || end.Message.Content != "done: sunny; sunny" {
				t.Errorf("calls %q, want %q; answer %q", got, c.want, end.Message.Content)
			}
		})
	}
}

// A proxy without the Responses API, or a key without the right to it, must not fail the model.
func TestProvider_WithoutResponses(t *testing.T) {
	t.Parallel()
	for _, status := range []int{http.StatusNotFound, http.StatusUnauthorized} {
		for _, dialect := range []string{"", "openai"} {
			s := currentModels(t, "openai")
			target, err := url.Parse(strings.TrimSuffix(s.URL, "/v1"))
			if err != nil {
				t.Fatal(err)
			}
			mux := http.NewServeMux()
			mux.Handle("/", harness.ReverseProxy(func(r *httputil.ProxyRequest) { r.SetURL(target) }))
			mux.HandleFunc("/v1/responses", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })
			proxy := httptest.NewServer(mux)
			t.Cleanup(proxy.Close)
			p := providerOf(t, s, openai.Options{Options: transport.Options{BaseURL: proxy.URL + "/v1"}, Dialect: dialect})
			finish(t, toolRequest("/parallel", ""), func(req *model.ChatRequest) (*model.ChatResponse, error) {
				return p.Chat(t.Context(), "gpt-6-luna", req, nil)
			})
			if got := trace(t, s.Calls()); got != "chat! chat:none chat:none" {
				t.Errorf("status %d, dialect %q: %s", status, dialect, got)
			}
		}
	}
}

// What one call was refused must not change calls with other values, or those of another tenant.
func TestProvider_FallbacksAreNarrow(t *testing.T) {
	t.Parallel()
	s := currentModels(t, "openai")
	p := providerOf(t, s, openai.Options{Dialect: "openai"})
	for _, c := range []struct {
		tenant, model, prompt, effort string
		tools                         bool
		want                          string
	}{
		{"a", "gpt-5.2", "/fail overload", "minimal", false, "chat:minimal! chat!"},
		{"a", "gpt-5.2", "a failure taught nothing", "minimal", false, "chat:minimal! chat"},
		{"a", "gpt-5.2", "a success did", "minimal", false, "chat"},
		{"a", "gpt-5.2", "another value", "high", false, "chat:high"},
		{"b", "gpt-5.2", "another tenant", "minimal", false, "chat:minimal! chat"},
		{"a", "gpt-5.4", "a combination", "high", true, "chat:high! responses:high"},
		{"a", "gpt-5.4", "the value alone", "high", false, "chat:high"},
		{"a", "gpt-5.4", "the tools alone", "none", true, "chat:none"},
	} {
		req := toolRequest(c.prompt, c.effort)
		if !c.tools {
			req.Tools = nil
		}
		before := len(s.Calls())
		_, err := p.Chat(model.WithTenant(t.Context(), c.tenant), c.model, req, nil)
		if got := trace(t, s.Calls()[before:]); got != c.want || (err != nil) != strings.HasSuffix(c.want, "!") {
			t.Errorf("%s: calls %q, want %q; %v", c.prompt, got, c.want, err)
		}
	}
}

// eachResponses runs a test through the Responses API, with whole and with streamed answers.
func eachResponses(t *testing.T, test func(*testing.T, *vendors.Server, func(*model.ChatRequest) (*model.ChatResponse, error))) {
	for name, streamed := range map[string]bool{"whole": false, "streamed": true} {
		t.Run(name, func(t *testing.T) {
			s := vendors.Start(t, "openai")
			p := providerOf(t, s, openai.Options{APIs: map[string]string{"gpt-5.1": openai.ResponsesAPI}})
			test(t, s, func(req *model.ChatRequest) (*model.ChatResponse, error) {
				if !streamed {
					return p.Chat(t.Context(), "gpt-5.1", req, nil)
				}
				text := ""
				resp, err := p.Chat(t.Context(), "gpt-5.1", req, func(d model.Delta) error { text += d.Text; return nil })
				if err == nil && resp.Message.Content != text {
					t.Errorf("the pieces are %q, the answer is %q", text, resp.Message.Content)
				}
				return resp, err
			})
		})
	}
}

// Without its reasoning a model starts over at each step, and foreign reasoning is refused.
func TestResponses_CarriesReasoning(t *testing.T) {
	t.Parallel()
	eachResponses(t, func(t *testing.T, s *vendors.Server, ask func(*model.ChatRequest) (*model.ChatResponse, error)) {
		var sum vendors.Usage
		req := toolRequest("/tools", "")
		finish(t, req, func(req *model.ChatRequest) (*model.ChatResponse, error) {
			resp, err := ask(req)
			if err == nil {
				sum.Input, sum.Output = sum.Input+resp.Usage.InputTokens, sum.Output+resp.Usage.OutputTokens
				sum.Cached, sum.Thoughts = sum.Cached+resp.Usage.CachedInputTokens, sum.Thoughts+resp.Usage.ReasoningTokens
			}
			return resp, err
		})
		if sum != s.Spent() || sum.Thoughts == 0 || sum.Cached == 0 {
			t.Errorf("counted %+v, the service %+v", sum, s.Spent())
		}
		carried := func() int {
			calls := s.Calls()
			return strings.Count(string(calls[len(calls)-1].Body), `"encrypted_content":"sig+`)
		}
		if got := trace(t, s.Calls()); got != "responses responses responses" || carried() != 2 {
			t.Errorf("calls %q; the last has %d reasoning items", got, carried())
		}

		req.Messages = append(req.Messages, model.Message{Role: "user", Content: "again"})
		foreign := *req
		foreign.Messages = slices.Clone(req.Messages)
		state := *req.Messages[1].Vendor
		state.Data = json.RawMessage(strings.Replace(string(state.Data), "sig+", "sig+0", 1))
		foreign.Messages[1].Vendor = &state
		if _, err := ask(&foreign); err != nil || carried() != 0 {
			t.Errorf("with another account's reasoning: %d items, %v", carried(), err)
		}
		if _, err := ask(req); err != nil || carried() != 2 {
			t.Errorf("the next conversation: %d items, %v", carried(), err)
		}
	})
}

func TestResponses_Parameters(t *testing.T) {
	t.Parallel()
	const schema = `{"type":"object","properties":{"n":{"type":"integer"}},"required":["n"]}`
	eachResponses(t, func(t *testing.T, s *vendors.Server, ask func(*model.ChatRequest) (*model.ChatResponse, error)) {
		for _, c := range []struct {
			prompt       string
			change       func(*model.ChatRequest)
			want, finish string
		}{
			{"warm", func(r *model.ChatRequest) { r.Temperature, r.TopP = new(0.5), new(0.5) }, "warm", "stop"},
			{"one END two", func(r *model.ChatRequest) { r.Stop = []string{"END"} }, "one ", "stop"},
			{"one EN", func(r *model.ChatRequest) { r.Stop = []string{"END"} }, "one EN", "stop"},
			{"/words 50", func(r *model.ChatRequest) { r.MaxOutputTokens = new(int64(1)) }, strings.Repeat("word ", 13)[:64], "length"},
			{"/filtered", func(*model.ChatRequest) {}, "I", "content_filter"},
			{"named", func(r *model.ChatRequest) { r.ToolChoice = "second" }, "second", "tool_calls"},
			{"required", func(r *model.ChatRequest) { r.ToolChoice = "required" }, "first", "tool_calls"},
			{"/tools", func(r *model.ChatRequest) { r.ToolChoice = "none" }, "done: ", "stop"},
			{"/parallel", func(r *model.ChatRequest) { r.ParallelToolCalls = new(false) }, "first", "tool_calls"},
			{"schema", func(r *model.ChatRequest) {
				r.ResponseFormat = json.RawMessage(`{"type":"json_schema","json_schema":{"name":"a","schema":` + schema + `}}`)
			}, `{"n":1}`, "stop"},
			{"any JSON", func(r *model.ChatRequest) { r.ResponseFormat = json.RawMessage(`{"type":"json_object"}`) }, `{}`, "stop"},
		} {
			req := toolRequest(c.prompt, "")
			c.change(req)
			resp, err := ask(req)
			if err != nil {
				t.Errorf("%s: %v", c.prompt, err)
				continue
			}
			got := resp.Message.Content
			for _, call := range resp.Message.ToolCalls {
				got += call.Name
			}
			if got != c.want || resp.FinishReason != c.finish {
				t.Errorf("%s: %q, ended with %s", c.prompt, got, resp.FinishReason)
			}
		}

		req := modeltest.Say("see")
		req.Messages[0].Files = []model.File{
			{MediaType: "image/png", Data: []byte("\x89PNG")}, {MediaType: "application/pdf", Name: "a.pdf", Data: []byte("%PDF")},
		}
		_, err := ask(req)
		if calls := s.Calls(); err != nil || len(calls[len(calls)-1].Files) != 2 {
			t.Errorf("files: %v, %+v", err, calls[len(calls)-1].Files)
		}
		req.ResponseFormat = json.RawMessage(`{"type":"json_schema","json_schema":{"strict":true,"schema":` + schema + `}}`)
		if _, err := ask(req); err == nil || fault.Of(err).Details["field"] != "response_format" {
			t.Errorf("a refused schema: %v", err)
		}
	})
}

func TestResponses_Failures(t *testing.T) {
	t.Parallel()
	eachResponses(t, func(t *testing.T, _ *vendors.Server, ask func(*model.ChatRequest) (*model.ChatResponse, error)) {
		for prompt, want := range map[string]struct {
			code  fault.Code
			scope model.Scope
		}{
			"/fail credit":      {fault.Unavailable, model.ScopeBackend},
			"/fail rate":        {fault.RateLimited, model.ScopeModel},
			"/fail long":        {fault.InvalidRequest, model.ScopeRequest},
			"/late\nsome words": {fault.Unavailable, model.ScopeModel},
			"/cut\nsome words":  {fault.Unavailable, model.ScopeRequest},
			"/nonsense":         {fault.Unavailable, model.ScopeRequest},
		} {
			if _, err := ask(modeltest.Say(prompt)); fault.CodeOf(err) != want.code || model.ScopeOf(err) != want.scope {
				t.Errorf("%q: %v with scope %d", prompt, err, model.ScopeOf(err))
			}
		}
	})
}
