package models_test

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

var cacheMark = regexp.MustCompile(`"cache_control"|"cachePoint"`)

// TestCacheMarks checks that Claude gets cache marks at each service that offers it: for agents with
// and without tools, and where a client puts them, also if policy changes the text before them.
//
// Requirements: B2.
func TestCacheMarks(t *testing.T) {
	t.Parallel()
	each(t, func(s vendors.Service) bool { return strings.Contains(s.Models[0].ID, "claude") }, func(t *testing.T, b *backend) {
		want := func(what string, marks int) string {
			t.Helper()
			calls := b.Calls()
			last := calls[len(calls)-1]
			if got := len(cacheMark.FindAll(last.Body, -1)); got != marks || last.Status != 200 {
				t.Errorf("%s: status %d with %d marks, want %d: %s", what, last.Status, got, marks, last.Body)
			}
			return string(last.Body)
		}
		b.agent(t)
		b.Complete(t, "/tools", nil)
		if body := want("an agent with tools", 2); b.Service().Name == "bedrock" && !strings.Contains(body, `"maxTokens":64000`) {
			t.Errorf("the model's own bound was not sent: %s", body)
		}
		b.Want(t, 200, "PUT", "/v1/agents/"+b.Agent, harness.JSON(
			`{"agent":{"name":"talker","version":"3","status":"active","model_ref":%q,"instructions":"Talk.","tool_ids":[]}}`, b.ref()))
		for turn := 1; turn <= 2; turn++ {
			b.Journal(t, b.Ask(t, b.Agent, "hello", `"conversation":{"id":"talk"}`))
			want("a conversation without tools", turn)
		}
		b.Want(t, 200, "POST", "/v1/chat/completions", b.ask("", map[string]any{"messages": json.RawMessage(`[{"role":"user","content":[
			{"type":"text","text":"A book by ann@example.com. ","cache_control":{"type":"ephemeral","ttl":"1h"}},
			{"type":"text","text":"Who wrote it?","cache_control":"nonsense"}]}]`)}))
		body := want("a client's mark", 1)
		if at := cacheMark.FindStringIndex(body); at == nil || !strings.Contains(body[at[1]:], `"text":"Who wrote it?"`) ||
			!strings.Contains(body, `"ttl":"1h"`) || strings.Contains(body, "ann@") {
			t.Errorf("a client's mark: %s", body)
		}
	})
}
