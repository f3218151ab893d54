package model_test

import (
	"context"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
)

// A tool can return more than fits the model's context. A run goes on with a part of it, which says that it is one; short results stay
// whole. Whoever calls a model directly learns by how much the input is too long.
//
// Requirements: A2, B2.
func TestGateway_TooLongForContext(t *testing.T) {
	t.Parallel()
	const context4k = 4096
	for name, c := range map[string]struct {
		known   int64 // the context, as far as the gateway knows it
		quota   int64
		results []int // sizes in bytes
		ok      bool
	}{
		"the limit is known":             {known: context4k, results: []int{300, 90_000, 40_000}, ok: true},
		"it isn't":                       {results: []int{300, 90_000, 40_000}, ok: true},
		"the quota is lower":             {quota: 3000, results: []int{90_000}, ok: true},
		"it fits":                        {known: context4k, results: []int{300, 2000}, ok: true},
		"too long without any result":    {known: context4k},
		"too long, and nobody knows why": {},
	} {
		var seen *model.ChatRequest
		far := sized{&fake{name: "far", chat: func(_ context.Context, req *model.ChatRequest, _ func(model.Delta) error) (*model.ChatResponse, error) {
			bytes := 0
			for _, m := range req.Messages {
				bytes += len(m.Content)
			}
			if bytes/4 > context4k { // a token has about four bytes
				return nil, model.TooLong(model.WithScope(fault.New(fault.InvalidRequest, "too long"), model.ScopeRequest))
			}
			seen = req
			return &model.ChatResponse{Message: model.Message{Role: "assistant", Content: "ok"}}, nil
		}}, 0, c.known}
		g := modeltest.MustGateway(t, model.Options{Providers: []model.Provider{far}})
		caller := modeltest.Caller()
		if c.quota > 0 {
			caller.Tenant.Quotas.Models.MaxTokensPerRequest = &c.quota
		}
		req := modeltest.Say("read the files")
		req.ModelRef = "far/m"
		if c.results == nil {
			req = modeltest.Say(strings.Repeat("read the files. ", 5000))
			req.ModelRef = "far/m"
		}
		for _, size := range c.results {
			req.Messages = append(req.Messages,
				model.Message{Role: "assistant", ToolCalls: []model.ToolCall{{ID: "1", Name: "read", Arguments: []byte("{}")}}},
				model.Message{Role: "tool", ToolCallID: "1", Content: strings.Repeat("log line ", size/9)})
		}
		_, err := g.Chat(t.Context(), caller, req, nil)
		if long := len(c.results) != 2; (err != nil) != long || c.known > 0 && long && !strings.Contains(err.Error(), "remove at least") {
			t.Errorf("%s: a direct call: %v", name, err)
		}
		caller.RunID, seen = "run_a", nil
		if _, err := g.Chat(t.Context(), caller, req, nil); (err == nil) != c.ok {
			t.Errorf("%s: in a run: %v", name, err)
		}
		if !c.ok {
			continue
		}
		kept := 0
		for i, m := range seen.Messages {
			whole := req.Messages[i].Content
			kept += len(m.Content)
			if cut := len(m.Content) < len(whole); cut != strings.Contains(m.Content, "cut here: the result has ") || cut && len(whole) < 1000 || strings.Count(m.Content, "cut here") > 1 {
				t.Errorf("%s: message %d of %d bytes was sent with %d: …%s", name, i, len(whole), len(m.Content), m.Content[max(len(m.Content)-150, 0):])
			}
		}
		if c.quota == 0 && len(c.results) > 2 && kept < context4k { // a quarter of what fits
			t.Errorf("%s: only %d bytes were sent", name, kept)
		}
	}
}

// A conversation outgrows the model's context. Its run goes on with the latest turns, each whole, and with the agent's instructions.
func TestGateway_ConversationTooLong(t *testing.T) {
	t.Parallel()
	const context4k = 4096
	for name, known := range map[string]int64{"the limit is known": context4k, "it isn't": 0} {
		var seen *model.ChatRequest
		far := sized{&fake{name: "far", chat: func(_ context.Context, req *model.ChatRequest, _ func(model.Delta) error) (*model.ChatResponse, error) {
			bytes := 0
			for _, m := range req.Messages {
				bytes += len(m.Content)
			}
			if bytes/4 > context4k {
				return nil, model.TooLong(model.WithScope(fault.New(fault.InvalidRequest, "too long"), model.ScopeRequest))
			}
			seen = req
			return &model.ChatResponse{Message: model.Message{Role: "assistant", Content: "ok"}}, nil
		}}, 0, known}
		g := modeltest.MustGateway(t, model.Options{Providers: []model.Provider{far}})
		caller := modeltest.Caller()
		caller.RunID = "run_a"
		req := &model.ChatRequest{ModelRef: "far/m", Messages: []model.Message{{Role: "system", Content: "Be brief."}}}
		for range 60 {
			req.Messages = append(req.Messages,
				model.Message{Role: "user", Content: strings.Repeat("tell me more. ", 50)}, model.Message{Role: "assistant", Content: strings.Repeat("well then. ", 50)})
		}
		req.Messages = append(req.Messages, model.Message{Role: "user", Content: "And now?"})
		if _, err := g.Chat(t.Context(), caller, req, nil); err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		got := seen.Messages
		if len(got) < 6 || got[0].Role != "system" || got[1].Role != "user" || got[len(got)-1].Content != "And now?" || len(got)%2 != 0 {
			t.Errorf("%s: %d messages were sent, from %s on", name, len(got), got[min(1, len(got)-1)].Role)
		}
	}
}
