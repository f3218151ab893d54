package faults_test

import (
	"encoding/json"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// TestKill_DuringToolCall kills a node while it calls a tool that must not be repeated, and reads what the model is told after the
// restart: that the outcome is unknown, and that it has to check before it calls again. If the error were retryable, a model would
// pay a refund twice.
//
// Requirements: A2, Q3.
func TestKill_DuringToolCall(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 2*time.Minute) {
		return
	}
	calls := make(chan struct{}, 16)
	listener, err := net.Listen("tcp", harness.OutsideAddress+":80")
	must(t, err)
	server := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		calls <- struct{}{}
		<-r.Context().Done() // until the node is dead
	})}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })

	d := harness.Up(t, suite.Binary(t))
	tn := harness.NewTenant(t, d.Admin(t), quotas())
	(&counter{}).tools(t, tn)
	created := tn.Want(t, 201, "POST", "/v1/agents/"+tn.Agent+"/runs", map[string]any{
		"input": map[string]any{"type": "text", "text": "/call tool.once {}"}, // the built-in model then answers with what it was told
	})
	<-calls
	d.Kill(t)
	d.Up(t)
	tn.Client = d.Client(tn.Key)
	var run harness.Answer
	if !harness.Poll(time.Minute, 100*time.Millisecond, func() bool {
		run = tn.Want(t, 200, "GET", "/v1/runs/"+created.Str("run.run_id"), nil)
		return run.Str("run.status") != "running" && run.Str("run.status") != "queued"
	}) {
		t.Fatalf("the run does not end: %s", run.Body)
	}
	var told struct {
		Error struct {
			Code, Message string
			Retryable     *bool
			Details       map[string]any
		}
	}
	if err := json.Unmarshal([]byte(run.Str("run.output.text")), &told); err != nil {
		t.Fatalf("%v: %s", err, run.Body)
	}
	t.Logf("the model was told: %s", run.Str("run.output.text"))
	if e := told.Error; e.Code != "dependency_unavailable" || e.Retryable == nil || *e.Retryable || e.Details["outcome"] != "unknown" {
		t.Errorf("the model was told %+v", e)
	}
	if len(calls) > 0 {
		t.Error("the call was repeated")
	}
}
