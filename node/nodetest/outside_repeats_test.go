package nodetest_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/tests/fake/a2aserver"
)

// travelDesk is a node whose agent agt_travel is an a2aserver.Agent, behind an idempotent tool.
type travelDesk struct {
	trader
	node   *nodetest.Node
	remote *a2aserver.Agent
}

// newTravelDesk starts a desk. The agent gets a request only if admit, which may be nil, lets it pass.
func newTravelDesk(t *testing.T, admit func(ctx context.Context, body string) bool) *travelDesk {
	t.Parallel()
	remote := new(a2aserver.Agent)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the agent refuses a part of one
		if admit != nil && !admit(r.Context(), string(body)) {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}

		r.Body = io.NopCloser(bytes.NewReader(body))
		remote.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)

	c := nodetest.New(t, 1, loopbackTools)
	d := &travelDesk{trader: traderAt(t, c, "acme", tenant), node: c.Node(0), remote: remote}
	d.put(t, outsideTool, fmt.Sprintf(
		`"kind":"a2a","idempotent":true,"config":{"url":%q,"max_data_classification":"internal"}`, server.URL))
	d.put(t, "agt_travel", `"only_tool":"tool.travel","a2a":"tenant"`)
	return d
}

// asks returns a run's call once it asks a question.
func (d *travelDesk) asks(t *testing.T, runID, question string) (call client.OpenCall) {
	t.Helper()
	eventually(t, time.Minute, func(ctx context.Context) error {
		page, err := d.Calls(client.CallFilter{Needs: "answer", RunID: runID}).Page(ctx, "", 10)
		if err != nil {
			return err
		}
		if len(page.Items) != 1 || !strings.Contains(string(page.Items[0].Input), question) {
			return fmt.Errorf("got the calls %s, want %q", jsonOf(t, page.Items), question)
		}

		call = page.Items[0]
		return nil
	})
	return call
}

// rpc makes a request of JSON-RPC, and returns the response.
func (d *travelDesk) rpc(t *testing.T, path, method, params string, args ...any) string {
	t.Helper()
	body := json.RawMessage(fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":%q,"params":%s}`, method, fmt.Sprintf(params, args...)))
	return string(result(d.Do(t.Context(), client.Request{Method: "POST", Path: path, Body: body}))(t).Body)
}

// A "yes" that is sent again must not answer the agent's next question, but a second "yes" must.
//
// Requirements: P10.
func TestOutsideAgent_RepeatedAnswer(t *testing.T) {
	d := newTravelDesk(t, nil)
	message := func(t *testing.T, c client.OpenCall, part string) func() {
		const params = `{"configuration":{"blocking":false},"message":{"taskId":%q,"messageId":"m%d","role":"user","parts":[%s]}}`
		return func() {
			got := d.rpc(t, "/a2a/agt_travel", "message/send", params, c.RunID, c.RequestedAt.UnixMilli(), part)
			wantPart(t, got, `"result"`)
		}
	}

	// Each way returns a function that sends the same answer to the question of c.
	for name, way := range map[string]func(t *testing.T, c client.OpenCall) func(){
		"A2A in words": func(t *testing.T, c client.OpenCall) func() {
			return message(t, c, `{"kind":"text","text":"yes"}`)
		},
		"A2A with the call's id": func(t *testing.T, c client.OpenCall) func() {
			return message(t, c, fmt.Sprintf(`{"kind":"data","data":{"tool_call_id":%q,"output":"yes"}}`, c.ID))
		},
		"an idempotency key": func(t *testing.T, c client.OpenCall) func() {
			keyed := d.With(client.Call{TenantID: tenant, IdempotencyKey: c.RequestedAt.String()})
			return func() {
				result(keyed.ResolveCall(t.Context(), c.RunID, c.ID, client.Resolve{Output: []byte(`"yes"`)}))(t)
			}
		},
		"no idempotency key": func(t *testing.T, c client.OpenCall) func() {
			yes := client.Resolve{Output: []byte(`"yes"`)}
			isFirst := strings.Contains(string(c.Input), "Where to?")
			sent := false

			return func() {
				_, err := d.ResolveCall(t.Context(), c.RunID, c.ID, yes)
				isRefused := err != nil && fault.Of(err).Details["reason"] == "repeated_answer"
				if want := sent || !isFirst; isRefused != want {
					t.Errorf("got %v, want a refusal: %t", err, want)
				}
				sent = true

				if !isFirst {
					keyed := d.With(client.Call{TenantID: tenant, IdempotencyKey: c.RunID})
					result(keyed.ResolveCall(t.Context(), c.RunID, c.ID, yes))(t)
				}
			}
		},
		"MCP": func(t *testing.T, c client.OpenCall) func() {
			asked := d.rpc(t, "/mcp", "tools/call", `{"name":"wait_for_run","arguments":{"run_id":%q}}`, c.RunID)
			questionID := regexp.MustCompile(`tcall_\w+`).FindString(asked)
			const params = `{"name":"answer_question","arguments":{"run_id":%q,"question_id":%q,"answer":"yes"}}`
			return func() { d.rpc(t, "/mcp", "tools/call", params, c.RunID, questionID) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runID := result(d.CreateRun(t.Context(), "agt_travel", input("ask")))(t).ID
			first := way(t, d.asks(t, runID, "Where to?"))
			first()

			next := d.asks(t, runID, "When?")
			first()
			if open := result(d.Calls(client.CallFilter{Needs: "answer", RunID: runID}).Page(t.Context(), "", 10))(t); len(open.Items) != 1 {
				t.Fatal("got no open question after the repetition, want the second one")
			}

			way(t, next)()
			if r := awaitRun(t, d.Client, runID, ended); r.Output == nil || r.Output.Text != "yes yes" {
				t.Errorf("got %s, want both answers", jsonOf(t, r))
			}
		})
	}
}

// A node that stops while an answer is on its way doesn't send it again. It cancels the task instead, and
// goes on trying after another restart.
//
// Requirements: P10.
func TestOutsideAgent_RestartsWithOpenTask(t *testing.T) {
	var answers, refusedCancels atomic.Int32
	var cancelsPass atomic.Bool
	d := newTravelDesk(t, func(ctx context.Context, body string) bool {
		switch {
		case strings.Contains(body, "Oslo"):
			answers.Add(1)
			<-ctx.Done()
		case strings.Contains(body, "CancelTask") && !cancelsPass.Load():
			refusedCancels.Add(1)
		default:
			return true
		}
		return false
	})
	restartWhen := func(count *atomic.Int32, least int32) {
		eventually(t, time.Minute, func(context.Context) error {
			if n := count.Load(); n < least {
				return fmt.Errorf("got %d requests, want %d", n, least)
			}
			return nil
		})
		d.node.Stop()
		cancelsPass.Store(count == &refusedCancels)
		d.node.Restart()
	}

	runID := result(d.CreateRun(t.Context(), "agt_travel", input("ask")))(t).ID
	call := d.asks(t, runID, "Where to?")
	result(d.ResolveCall(t.Context(), runID, call.ID, client.Resolve{Output: []byte(`"Oslo"`)}))(t)
	restartWhen(&answers, 1)
	wantPart(t, jsonOf(t, awaitRun(t, d.Client, runID, ended).Error), "The answer was not sent again")

	restartWhen(&refusedCancels, 2)
	eventually(t, time.Minute, func(context.Context) error {
		if open := d.remote.Open(); slices.Contains(open, call.ID) {
			return fmt.Errorf("got the open tasks %v, want none", open)
		}
		return nil
	})
	if n := answers.Load(); n != 1 {
		t.Errorf("got %d answers, want 1", n)
	}
}
