package models_test

import (
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// TestChat_Moves continues one conversation with tools at every service in turn. Each sees the calls, ids and thoughts of those before it.
//
// Requirements: B2.
func TestChat_Moves(t *testing.T) {
	t.Parallel()
	b := connect(t, "openai")
	var messages []any
	for _, service := range append(vendors.Services(), vendors.Services()[:3]...) {
		b.attach(t, vendors.Start(t, service.Name))
		before := b.Calls()
		messages = converse(t, b, append(messages, say("/parallel")...))
		if end, _ := harness.At(messages[len(messages)-1], "content").(string); end != "done: sunny; sunny" || len(b.Calls())-len(before) != 2 {
			t.Errorf("%s: %q after %d calls", service.Name, end, len(b.Calls())-len(before))
			b.explain(t)
		}
	}
}
