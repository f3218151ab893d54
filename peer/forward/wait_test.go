package forward_test

import (
	"encoding/json"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/storage"
)

// ask leaves a question to others and parks the run, in its first attempt; in the next one it finishes.
func (w *worker) ask() { w.leave(run.NeedsAnswer) }

// leave is ask for a call that needs something else.
func (w *worker) leave(needs run.Needs) {
	if w.lease.Epoch > 1 {
		w.finish()
		return
	}
	w.add(event.RunStarted, `{"status":"running","stack_id":"stk_globex_1","attempt":1}`)
	call := service.OpenCall{ID: id.New(id.ToolCall), ToolID: "tool.ask", Needs: needs, Input: json.RawMessage(`{}`)}
	_, err := w.c.runs.Service.Append(w.t.Context(), service.Append{Lease: w.lease, After: w.last, Open: []service.OpenCall{call}, Park: true, Events: []event.Draft{{
		ID: id.New(id.Event), Type: event.RunWaiting, Payload: json.RawMessage(`{"calls":[{"tool_call_id":"` + call.ID + `","tool_id":"tool.ask","needs":"` + string(needs) + `"}]}`),
	}}})
	if err != nil {
		w.t.Error(err)
	}
}

// waits waits until a run waits at globex and acme holds no lease for it, and returns the call.
func (p *pair) waits(t *testing.T, runID string) string {
	t.Helper()
	until(t, func() bool {
		w := p.acme.get(t, runID).Waiting
		return w != nil && w.For == run.ForCall && p.relays(t) == 0
	})
	return p.acme.get(t, runID).Waiting.Calls[0].ID
}

// relays returns how many relays acme's sessions have.
func (p *pair) relays(t *testing.T) (n int) {
	t.Helper()
	err := p.acme.store.View(t.Context(), storage.Read{}, func(s storage.Snapshot) error {
		return s.Scan(storage.Prefix("lease/"), func(string, []byte) bool { n++; return true })
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// A run that waits at its executor has no relay, and an answer from home lets it go on once, although the peer is away when it is given and its
// first acknowledgement is lost.
//
// Requirements: P5.
func TestForwarder_Waiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{waiting: true, lostAfterMS: 400})
		p.acme.keep(t, &globexPeering)
		p.execute(t, (*worker).ask)
		var away atomic.Bool
		var tries, resolved atomic.Int64
		p.wire.before = func(forward.Call) error {
			if away.Load() {
				tries.Add(1)
				return errUnsent
			}
			return nil
		}
		p.wire.after = func(c forward.Call) error {
			if strings.HasSuffix(c.Path, ":resolve") && resolved.Add(1) == 1 {
				return errLost
			}
			return nil
		}
		stop := p.node(t, "stk_acme_1")
		r := p.create(t, "")
		callID := p.waits(t, r.ID)
		away.Store(true)
		answer := run.Resolve{Output: json.RawMessage(`"yes"`)}
		for range 2 {
			if _, _, err := p.acme.runs.Service.ResolveCall(t.Context(), actor(), r.ID, callID, answer); err != nil {
				t.Fatal(err)
			}
		}
		if _, _, err := p.acme.runs.Service.ResolveCall(t.Context(), actor(), r.ID, callID, run.Resolve{Output: json.RawMessage(`"no"`)}); !fault.Is(err, fault.Conflict) {
			t.Errorf("another answer: %v", err)
		}
		until(t, func() bool { return tries.Load() > 20 }) // longer than the route lets a peer be silent
		stop()
		p.node(t, "stk_acme_2")
		away.Store(false)
		if got := p.ended(t, r.ID); got.Status != run.Completed {
			t.Errorf("ended as %s: %+v", got.Status, got.Error)
		}
		ours, theirs := p.acme.journal(t, r.ID), p.globex.journal(t, r.ID)
		if !slices.Equal(ours, theirs) {
			t.Errorf("the journals differ:\n%s\n%s", strings.Join(ours, "\n"), strings.Join(theirs, "\n"))
		}
		if n := strings.Count(strings.Join(ours, "\n"), `"type":"agentos.tool.call.completed"`); n != 1 {
			t.Errorf("the call has %d outcomes", n)
		}
	})
}

// The executor tells when a run goes on; nobody has to look. A cancel at home reaches a run that waits.
func TestForwarder_WaitingElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{waiting: true})
		p.acme.keep(t, &globexPeering)
		p.execute(t, (*worker).ask)
		p.node(t, "stk_acme_1")
		first, second := p.create(t, ""), p.create(t, "")
		p.waits(t, first.ID)
		p.waits(t, second.ID)
		if _, _, _, err := p.globex.runs.Service.Cancel(t.Context(), actor(), first.ID); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		if got := p.ended(t, first.ID); got.Status != run.Canceled || time.Since(began) > 10*time.Second {
			t.Errorf("ended as %s after %v", got.Status, time.Since(began))
		}
		if _, _, _, err := p.acme.runs.Service.Cancel(t.Context(), actor(), second.ID); err != nil {
			t.Fatal(err)
		}
		if got := p.ended(t, second.ID); got.Status != run.Canceled || p.globex.get(t, second.ID).Status != run.Canceled {
			t.Errorf("ended as %s", got.Status)
		}
	})
}

// An organisation that passes a run on acknowledges an approval before the next one has it. If that one
// refuses it, or another decision that came first, the call waits again at the origin too.
func TestForwarder_ApprovalRefusedFurtherOn(t *testing.T) {
	denied := fault.New(fault.Conflict, "The call was denied already.")
	for name, response := range map[string]error{"ours": nil, "another": denied} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { refusedFurtherOn(t, response) })
		})
	}
}

// refusedFurtherOn has the peer respond to an approval with response, and leave the call open.
func refusedFurtherOn(t *testing.T, response error) {
	p := newPair(t, toGlobex{waiting: true, multiHop: true})
	p.acme.keep(t, &globexPeering)
	p.execute(t, func(w *worker) { w.leave(run.NeedsApproval) })
	p.wire.instead = func(c forward.Call) *http.Response {
		switch runID := path.Base(c.Path); {
		case strings.HasSuffix(c.Path, ":resolve"):
			return answer(struct{}{}, response)
		case c.Method == http.MethodGet && id.Valid(runID):
			r, _, err := p.globex.runs.Query.Get(t.Context(), storage.Read{}, tenantID, runID)
			return answer(map[string]*run.Run{"run": r}, err)
		}
		return nil
	}
	p.node(t, "stk_acme_1")
	r := p.create(t, "")
	callID := p.waits(t, r.ID)
	if _, _, err := p.acme.runs.Service.ResolveCall(t.Context(), actor(), r.ID, callID, run.Resolve{Decision: run.Approve}); err != nil {
		t.Fatal(err)
	}
	until(t, func() bool { return p.acme.get(t, r.ID).Waiting.For == run.ForCall })
}
