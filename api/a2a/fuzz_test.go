package a2a_test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/api/a2a"
	"github.com/nexixai/agentos/api/internal/runs"
)

// node answers the calls of /v1: each run waits for an answer until it gets one.
type node struct{ resolved bool }

// RoundTrip implements http.RoundTripper.
func (n *node) RoundTrip(r *http.Request) (*http.Response, error) {
	body := `{"run":{"run_id":"run_a","agent_id":"agt_a","status":"running","conversation_id":"cnv_a","waiting":{"for":"call","calls":[{"tool_call_id":"tcall_a","needs":"answer"}]}}}`
	switch {
	case strings.HasPrefix(r.URL.Path, "/v1/files"):
		body = `{"file":{"file_id":"file_a"}}`
	case r.URL.Path == "/v1/runs":
		body = `{"runs":[]}`
	case r.URL.Path == "/v1/calls":
		body = `{"calls":[{"tool_call_id":"tcall_a","run_id":"run_a","needs":"answer","input":{"question":"Well?"}}],"next_cursor":null}`
	case strings.HasSuffix(r.URL.Path, ":resolve"):
		n.resolved = true
		body = `{"call":{}}`
	case strings.HasSuffix(r.URL.Path, "/events"):
		return &http.Response{StatusCode: http.StatusNoContent, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
	case n.resolved:
		body = `{"run":{"run_id":"run_a","agent_id":"agt_a","status":"completed","output":{"text":"done"}}}`
	}
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(strings.NewReader(body)), Request: r}, nil
}

// Whatever a client sends, it gets a response of JSON-RPC with its own id, and each event is one.
func FuzzProtocol(f *testing.F) {
	for _, version := range []string{"1.0", "0.3", "", "1", "2.0", "x.y"} {
		for method, params := range map[string]string{
			"SendMessage":          `{"message":{"messageId":"m","role":"ROLE_USER","parts":[{"text":"x"},{"data":[1]},{"raw":"eA==","filename":"a.txt"}]}}`,
			"SendStreamingMessage": `{"message":{"messageId":"m","taskId":"run_a","role":"ROLE_USER","parts":[{"data":{"tool_call_id":"tcall_a","output":1}}]}}`,
			"message/stream":       `{"message":{"kind":"message","messageId":"m","taskId":"run_a","role":"user","parts":[{"kind":"file","file":{"bytes":"eA=="}},{"kind":"text","text":"x"}]},"configuration":{"blocking":false}}`,
			"message/send":         `{"message":{"messageId":"m","role":"user","parts":[{"kind":"file","file":{"uri":"file:///x"}}]},"configuration":{"pushNotificationConfig":{}}}`,
			"SubscribeToTask":      `{"id":"run_a"}`, "tasks/get": `{"id":"../x"}`, "GetTask": `{"id":"run_a","tenant":"tnt_b"}`, "ListTasks": `{"pageSize":1,"historyLength":2,"contextId":"cnv_a"}`, "CancelTask": `null`, "": ``,
		} {
			f.Add(version, method, `"1"`, params)
		}
	}
	f.Fuzz(func(t *testing.T, version, method, id, params string) {
		if id != "" && !json.Valid([]byte(id)) || params != "" && !json.Valid([]byte(params)) {
			return // the API reads the body, and refuses these
		}
		answer := a2a.Protocol{}.Answer(t.Context(), &runs.A2ARequest{
			Hold:       func(int64) error { return nil },
			RPCRequest: runs.RPCRequest{JSONRPC: "2.0", ID: json.RawMessage(strings.TrimSpace(id)), Method: method, Params: json.RawMessage(params)},
			Answered:   func(context.Context, string) (bool, error) { return false, nil },
			Changed:    func(context.Context, string) (time.Time, error) { return time.Time{}, nil },
			Briefs: func(context.Context, query.Filter, int) ([]query.Brief, error) {
				return []query.Brief{{ID: "run_a"}}, nil
			},
			Version: version, AgentID: "agt_a", TenantID: "tnt_a", PrincipalID: "usr_a", API: &node{}, Release: func() {},
		})
		check := func(raw []byte) error {
			var out struct {
				JSONRPC string
				ID      json.RawMessage
				Result  json.RawMessage
				Error   *struct{ Code int }
			}
			if err := json.Unmarshal(raw, &out); err != nil || out.JSONRPC != "2.0" || len(out.ID) == 0 || (out.Error == nil) == (out.Result == nil) {
				t.Errorf("%v in %s", err, raw)
			}
			return nil
		}
		if answer.Stream == nil {
			_ = check(answer.Body)
			return
		}
		if err := answer.Stream(t.Context(), func(frames []byte) error {
			_, data, _ := strings.Cut(string(frames), "data: ")
			return check([]byte(data))
		}); err != nil {
			t.Error(err)
		}
	})
}
