package nodetest_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
)

// loggingNode is a node whose log is recorded at the default level.
type loggingNode struct {
	*testing.T
	admin *client.Client
	logs  *observer.ObservedLogs
}

func newLoggingNode(t *testing.T) loggingNode {
	core, logs := observer.New(zap.InfoLevel)
	n := nodetest.New(t, 1, func(o *node.Options) {
		o.Logger = zap.New(core)
		o.ToolKinds = map[string]tool.Kind{"broken": brokenKind{}}
	}).Node(0)
	return loggingNode{t, n.Client().With(client.Call{TenantID: tenant}), logs}
}

func (n loggingNode) try(method, path, body string) error {
	_, err := n.admin.Do(n.Context(), client.Request{Method: method, Path: path, Body: json.RawMessage(body)})
	return err
}

func (n loggingNode) send(method, path, body string) {
	n.Helper()
	if err := n.try(method, path, body); err != nil {
		n.Fatalf("%s %s: %v", method, path, err)
	}
}

// awaitLine waits for a line of the log, and checks that its fields have the texts.
func (n loggingNode) awaitLine(message string, texts ...string) {
	n.Helper()
	eventually(n.T, time.Minute, func(context.Context) error {
		if n.logs.FilterMessageSnippet(message).Len() == 0 {
			return fmt.Errorf("the log lacks %q", message)
		}
		return nil
	})

	got := fmt.Sprint(n.logs.FilterMessageSnippet(message).All()[0].ContextMap())
	for _, text := range texts {
		if !strings.Contains(got, text) {
			n.Errorf("%s: got %s, want %s in it", message, got, text)
		}
	}
}

// brokenKind fails with an error that says whether it has got its secret.
type brokenKind struct{}

func (brokenKind) Check(*agent.Tool) error                      { return nil }
func (brokenKind) Repeatable(*agent.Tool, json.RawMessage) bool { return false }

func (brokenKind) Invoke(_ context.Context, in *tool.Invocation) (json.RawMessage, error) {
	if string(in.Tool.Config) != `{"headers":{"pin":1234}}` {
		return nil, errors.New("the config is not as it was put")
	}
	return nil, errors.New("the drive is jammed")
}

// The tenant is told to ask the operator, who must find the cause. A custom kind gets its secrets opened.
func TestLogs_InternalToolError(t *testing.T) {
	t.Parallel()
	n := newLoggingNode(t)
	n.send("PUT", "/v1/tools/tool.drive", `{"tool":{"kind":"broken","config":{"headers":{"pin":1234}}}}`)
	n.send("PUT", "/v1/agents/agt_a", `{"agent":{"tool_ids":["tool.drive"]}}`)
	n.send("POST", "/v1/agents/agt_a/runs", `{"input":{"type":"text","text":"/call tool.drive {}"}}`)

	n.awaitLine("tool call failed with an internal error", "the drive is jammed", "run_id:run_", "correlation_id:corr_")
}

// A model server's error may quote a prompt, a stored value or a query. Only the caller may get that.
func TestLogs_QuotedRequest(t *testing.T) {
	t.Parallel()
	const private = "diagnosis"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("Content-Type", "application/json")

		switch {
		case r.Method == http.MethodGet:
			fmt.Fprint(w, `{"data":[{"id":"small"},{"id":"text-embedding"}]}`)
		case strings.Contains(string(body), private):
			w.WriteHeader(http.StatusInternalServerError)
			fmt.Fprintf(w, `{"error":{"message":%q}}`, "cannot process "+string(body))
		default:
			fmt.Fprint(w, `{"data":[{"index":0,"embedding":[0.6,0.8]}],"usage":{"prompt_tokens":1}}`)
		}
	}))
	t.Cleanup(server.Close)

	n := newLoggingNode(t)
	n.send("PUT", "/v1/admin/backends/own", `{"backend":{"kind":"vllm","url":"`+server.URL+`/v1"},"tenants":["`+tenant+`"]}`)
	n.send("PUT", "/v1/admin/tiers/fast", `{"tier":{"models":["own/small","own/text-embedding"]}}`)

	err := n.try("POST", "/v1/chat/completions", `{"model":"own/small","messages":[{"role":"user","content":"`+private+`"}]}`)
	if err == nil || !strings.Contains(err.Error(), private) {
		t.Errorf("got %v, want the server's message", err)
	}
	n.awaitLine("model backend is failing", "status 500")

	n.send("PUT", "/v1/memory/notes/one", `{"value":"`+private+`"}`)
	n.awaitLine("failed to compute embeddings", "status 500")

	for _, line := range n.logs.All() {
		if got := fmt.Sprint(line.ContextMap()); strings.Contains(got, private) {
			t.Errorf("%s: got %s, want no text of a request", line.Message, got)
		}
	}
}
