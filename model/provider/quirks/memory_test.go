package quirks_test

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/quirks"
)

// A fallback that applied to other values, models or tenants would change their answers.
func TestCache_AppliesOnlyToTheRefusedRequest(t *testing.T) {
	request := func() *model.ChatRequest {
		return &model.ChatRequest{
			ReasoningEffort: "minimal", Temperature: new(0.5), Stop: []string{"a"},
			Tools:          []model.Tool{{Name: "f", Strict: true, InputSchema: json.RawMessage(`{"a":1}`)}},
			ResponseFormat: json.RawMessage(`{"b":1}`),
		}
	}
	var cache quirks.Cache[bool]
	ctx := model.WithTenant(t.Context(), "tnt_a")
	cache.Keep(ctx, "m", request(), true)

	same := request()
	same.Messages, same.MaxOutputTokens = []model.Message{{Role: "user", Content: "other"}}, new(int64(9))
	if !cache.Of(ctx, "m", same) {
		t.Error("the same parameters with other messages miss the cache")
	}
	if cache.Of(ctx, "other", request()) || cache.Of(model.WithTenant(ctx, "tnt_b"), "m", request()) {
		t.Error("the entry applies to another model or tenant")
	}
	for name, change := range map[string]func(*model.ChatRequest){
		"effort":        func(r *model.ChatRequest) { r.ReasoningEffort = "high" },
		"effort only":   func(r *model.ChatRequest) { r.EffortOnly = true },
		"temperature":   func(r *model.ChatRequest) { r.Temperature = new(1.0) },
		"top_p":         func(r *model.ChatRequest) { r.TopP = new(0.0) },
		"seed":          func(r *model.ChatRequest) { r.Seed = new(int64(0)) },
		"stop":          func(r *model.ChatRequest) { r.Stop = []string{"b"} },
		"tools":         func(r *model.ChatRequest) { r.Tools = nil },
		"tool choice":   func(r *model.ChatRequest) { r.ToolChoice = "required" },
		"parallel":      func(r *model.ChatRequest) { r.ParallelToolCalls = new(false) },
		"strict schema": func(r *model.ChatRequest) { r.Tools[0].InputSchema = json.RawMessage(`{"a":2}`) },
		"final format":  func(r *model.ChatRequest) { r.FinalFormat = json.RawMessage(`{}`) },
		"format":        func(r *model.ChatRequest) { r.ResponseFormat = json.RawMessage(`{"b":2}`) },
	} {
		other := request()
		if change(other); cache.Of(ctx, "m", other) {
			t.Errorf("the entry applies to another %s", name)
		}
	}
}

// Without expiry, a model that gains a parameter would not get it until the node restarts.
func TestCache_Expires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cache quirks.Cache[bool]
		req := &model.ChatRequest{}
		cache.Keep(t.Context(), "m", req, true)
		<-time.After(59 * time.Minute)
		if !cache.Of(t.Context(), "m", req) {
			t.Error("expired early")
		}
		<-time.After(2 * time.Minute)
		if cache.Of(t.Context(), "m", req) {
			t.Error("still in use after an hour")
		}
	})
}
