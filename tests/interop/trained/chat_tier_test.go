package trained_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestChat_TierWithTools checks that a tier's first model, which can't call tools, gets only the runs
// without tools. That holds for an organisation's own runs and for bought ones.
//
// Requirements: B2, P8.
func TestChat_TierWithTools(t *testing.T) {
	form.RequireLong(t)
	model := smolLM().gguf(t)
	if !harness.InNamespace(t, suite.Binary(t), 10*time.Minute) {
		return
	}

	template, err := filepath.Abs("testdata/tools.jinja")
	if err != nil {
		t.Fatal(err)
	}
	plain := newRecorder(t, serveChat(t, model, "-n", "12"))
	capable := newRecorder(t, serveChat(t, model, "-n", "12", "--chat-template-file", template))

	s := newSale(t, 1)
	for _, host := range []string{"acme", "globex"} {
		t.Run(host, func(t *testing.T) {
			s.connect(t, host, "plain", plain.url)
			s.connect(t, host, "capable", capable.url)
			s.command(t, "models", "tier", "fast", "plain/smol,capable/smol", "--org", host)

			withTools := s.agent(t, host, "agt_desk", `"tool_ids":["tool.echo"]`)
			r := s.await(t, s.Ask(t, withTools, "Where is order 4711?"), "completed")
			capable.take(t)
			if got := r.calls[0].At("route.ignored_fields"); got != nil {
				t.Errorf("got the ignored fields %v, want none", got)
			}
			s.wantBillOfAnswer(t, r)

			withoutTools := s.agent(t, host, "agt_plain")
			s.await(t, s.Ask(t, withoutTools, "What is the capital of France?"), "completed")
			if got := len(plain.take(t)); got != 1 {
				t.Errorf("the first model got %d calls, want only that without tools", got)
			}
		})
	}
}
