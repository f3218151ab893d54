package forward_test

import (
	"encoding/json"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/forward"
)

// askAgain lets the same call ask a question in each attempt, as that of an outside agent does.
func (w *worker) askAgain() {
	w.add(event.RunStarted, `{"status":"running","stack_id":"stk_globex_1","attempt":1}`)
	call := service.OpenCall{ID: "tcall_1", ToolID: "tool.shop", Needs: run.NeedsAnswer, Input: []byte(`{}`), Question: []byte(`{}`)}
	waiting := event.Draft{
		ID: id.New(id.Event), Type: event.RunWaiting,
		Payload: json.RawMessage(`{"calls":[{"tool_call_id":"tcall_1","tool_id":"tool.shop","needs":"answer"}]}`),
	}

	_, err := w.c.runs.Service.Append(w.t.Context(), service.Append{
		Lease: w.lease, After: w.last, Open: []service.OpenCall{call}, Park: true, Events: []event.Draft{waiting},
	})
	if err != nil {
		w.t.Error(err)
	}
}

// The origin sends an answer until the executor acknowledges it. A copy that arrives when the call asks
// its next question must not answer that one, but the same words as a new answer must.
//
// Requirements: P5.
func TestForwarder_RepeatedAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{waiting: true})
		p.acme.keep(t, &globexPeering)
		p.execute(t, (*worker).askAgain)

		var sent atomic.Pointer[forward.Call]
		p.wire.after = func(c forward.Call) error {
			if strings.HasSuffix(c.Path, ":resolve") && sent.CompareAndSwap(nil, &c) {
				return errLost
			}
			return nil
		}
		p.node(t, "stk_acme_1")
		r := p.create(t, "")

		for want := 1; want <= 2; want++ {
			answer := run.Resolve{Output: json.RawMessage(`"yes"`)}
			if _, _, err := p.acme.runs.Service.ResolveCall(t.Context(), actor(), r.ID, p.waits(t, r.ID), answer); err != nil {
				t.Fatal(err)
			}
			until(t, func() bool {
				return strings.Count(strings.Join(p.acme.journal(t, r.ID), ""), string(event.RunWaiting)) > want
			})

			response, err := p.wire.Do(t.Context(), *sent.Load())
			if err != nil {
				t.Fatal(err)
			}
			_ = response.Body.Close()

			if got := strings.Count(strings.Join(p.globex.journal(t, r.ID), ""), string(event.ToolCallAnswered)); got != want {
				t.Fatalf("got %d answers at the executor, want %d", got, want)
			}
		}
	})
}
