package models_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestOutage stops the model server in the middle of 20 runs: for a minute in the long form, else for some seconds. All runs have to
// complete once it is back.
//
// Requirements: A2, B3.
func TestOutage(t *testing.T) {
	t.Parallel()
	away := form.Pick(2*time.Second, time.Minute)
	b := connect(t, "vllm")
	b.agent(t)
	b.SetDelay(300 * time.Millisecond) // a run then takes a second
	ids := make([]string, 20)
	for i := range ids {
		ids[i] = b.Create(t, "/tools", nil)
	}
	if !harness.Poll(soon, 10*time.Millisecond, func() bool { return len(b.Calls()) >= 5 }) {
		t.Fatal("the runs call no model")
	}
	b.Stop()
	<-time.After(away)
	if err := b.Resume(); err != nil {
		t.Fatal(err)
	}
	for _, id := range ids {
		if _, err := b.TryJournal(id, away+time.Minute); err != nil {
			t.Error(err)
		}
		if run := b.Want(t, 200, "GET", "/v1/runs/"+id, nil); run.Str("run.status") != "completed" {
			t.Errorf("%s", run.Body)
		}
	}
}

// TestPatience waits for a model that thinks silently, for as long as the operator allows for its backend.
//
// Requirements: B2.
func TestPatience(t *testing.T) {
	t.Parallel()
	b := connect(t, "vllm")
	b.Want(t, 200, "POST", "/v1/chat/completions", b.ask("/slow 1500ms", nil))
	b.Root.Want(t, 200, "PUT", "/v1/admin/backends/"+b.name, map[string]any{"backend": map[string]any{"kind": "vllm", "url": b.URL, "idle_timeout_ms": 1000}})
	for _, streamed := range []bool{false, true} {
		a := b.Do(t, "POST", "/v1/chat/completions", b.ask("/slow 20s", map[string]any{"stream": streamed}))
		if !strings.Contains(string(a.Body), `"code":"timeout"`) {
			t.Errorf("streamed %v: %d %s", streamed, a.Status, a.Body)
		}
	}
}
