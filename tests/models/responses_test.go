package models_test

import (
	"path"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// TestResponses runs agents and chats on models that need the Responses API, without any setting.
//
// Requirements: A2, B2.
func TestResponses(t *testing.T) {
	t.Parallel()
	each(t, func(s vendors.Service) bool { return s.Responses }, func(t *testing.T, b *backend) {
		for name, needs := range map[string]string{"gpt-5.6-sol": vendors.ForTools, "our-coder": vendors.Always} {
			b.Add(vendors.Model{ID: name, Context: 400_000, Thinks: true, Responses: needs})
			b.Model = name
			b.agent(t)
			if run, _ := b.Complete(t, "/tools", nil); !strings.HasPrefix(run.Str("run.output.text"), "done: ") {
				t.Errorf("%s: %s", name, run.Body)
			}
			messages := converse(t, b, say("/parallel"))
			if end := harness.At(messages[len(messages)-1], "content"); end != "done: sunny; sunny" {
				t.Errorf("%s: the chat ended with %v", name, end)
			}
		}
		for _, c := range b.Calls() {
			if refused := c.Refused != ""; refused != (path.Base(c.Path) != "responses") {
				t.Errorf("%s answered %d: %s", c.Path, c.Status, c.Refused)
			}
		}
	})
}

// TestFallbacks_Tenants checks that a value which a model refuses one tenant changes nothing for another.
//
// Requirements: B2.
func TestFallbacks_Tenants(t *testing.T) {
	t.Parallel()
	b, other := connect(t, "openai"), suite.Tenant(t, nil)
	b.Add(vendors.Model{ID: "picky", Context: 1000, Efforts: []string{"high"}})
	b.share(t, other)
	for i, c := range []struct {
		tenant *harness.Tenant
		effort string
		calls  int
	}{{b.Tenant, "minimal", 2}, {b.Tenant, "minimal", 1}, {other, "high", 1}, {b.Tenant, "high", 1}, {other, "minimal", 2}} {
		before := len(b.Calls())
		c.tenant.Want(t, 200, "POST", "/v1/chat/completions", harness.JSON(
			`{"model": "%s/picky", "reasoning_effort": %q, "messages": [{"role": "user", "content": "hi"}]}`, b.name, c.effort))
		calls := b.Calls()[before:]
		if last := calls[len(calls)-1].Body; len(calls) != c.calls || strings.Contains(string(last), c.effort) != (c.effort == "high") {
			t.Errorf("chat %d: %d calls, the last with %s", i, len(calls), last)
		}
	}
}
