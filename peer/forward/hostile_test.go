package forward_test

import (
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/policy"
)

// TestForwarder_Hostile sends events that can't be part of the run.
//
// Requirements: P6.
func TestForwarder_Hostile(t *testing.T) {
	frame := func(sequence uint64, kind event.Type, change ...string) string {
		head := event.Head{TenantID: tenantID, AgentID: agentID, RunID: "RUN", Traceparent: traceparent}
		d := event.Draft{ID: fmt.Sprint("evt_", sequence), Type: kind, Payload: []byte(`{"status":"completed","stack_id":"stk_globex_1","attempt":1,"duration_ms":1,"output":{"type":"text","text":"x"}}`)}
		data := string(event.AppendEnvelope(nil, &head, &d, sequence, time.Now()))
		return fmt.Sprintf("id: %d\nevent: agentos.event\ndata: %s\n\n", sequence, strings.NewReplacer(change...).Replace(data))
	}
	for name, c := range map[string]struct {
		frames string
		last   int
	}{
		"another tenant": {frame(3, event.RunStarted, tenantID, "tnt_else"), 2},
		"another run":    {frame(3, event.RunStarted, "RUN", "run_else"), 2},
		"repeated":       {frame(3, event.RunStarted) + frame(3, event.RunStarted, "evt_3", "evt_other"), 3},
		"skipped":        {frame(4, event.RunStarted), 2},
		"forged type":    {frame(3, event.RunCreated), 2},
		"after the end":  {frame(3, event.RunStarted) + frame(4, event.StepCompleted) + frame(5, event.RunCreated), 4},
		"10 MB":          {"id: 3\ndata: " + strings.Repeat("x", 10<<20) + "\n\n", 2},
		"a gap":          {"event: agentos.gap\nid: 3\ndata: {}\n\n", 2},
		"not JSON":       {"id: 3\ndata: {\n\n", 2},
		"an empty one":   {frame(3, event.RunForwarded), 2},
		"out of order":   {frame(3, event.RunCompleted), 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t, toGlobex{})
				var runID atomic.Value
				p.wire.frames = func(after uint64) io.Reader {
					if after > 2 {
						return strings.NewReader("")
					}
					return strings.NewReader(strings.ReplaceAll(c.frames, "RUN", runID.Load().(string)))
				}
				r := p.create(t, "")
				other := p.create(t, "other")
				runID.Store(r.ID)
				p.node(t, "stk_acme_1")
				got := p.ended(t, r.ID)
				if got.Status != run.Failed || got.Error.Code != string(fault.Unavailable) || got.Error.Details["peer"] != "globex" {
					t.Errorf("ended as %s: %+v", got.Status, got.Error)
				}
				if n := len(p.acme.journal(t, r.ID)); n != c.last+1 {
					t.Errorf("%d events are kept, not %d and the end", n, c.last)
				}
				if o := p.acme.get(t, other.ID); o.TenantID != tenantID {
					t.Errorf("the other run is %+v", o)
				}
			})
		})
	}
}

// Events that may have placeholders are stored in parts. If a later part is invalid, the run's error
// names the last event of the parts before it.
func TestForwarder_InvalidEventAfterStoredParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{redact: new(policy.Default().ID), noClientTools: true})

		request := run.Request{Input: run.Input{Type: "text", Text: "Write to ann@example.com"}}
		r, _, _, err := p.acme.runs.Service.Create(t.Context(), actor(), agentID, request, run.Meta{Traceparent: traceparent})
		if err != nil {
			t.Fatal(err)
		}

		started := `{"status":"running","stack_id":"stk_globex_1","attempt":1}`
		answer := `{"model_ref":"m","operation":"chat","status":"ok","usage":{},"latency_ms":1,` +
			`"policy_outcome":null,"route":null,"output":{"message":{"content":"Done."}}}`
		drafts := []event.Draft{{Type: event.RunStarted, Payload: []byte(started)}}
		for range 8 {
			drafts = append(drafts, event.Draft{Type: event.ModelCompleted, Payload: []byte(answer)})
		}

		// Only the store refuses this event: the run has no client tools.
		calls := `{"status":"completed","duration_ms":1,"output":{"type":"text","text":"",` +
			`"tool_calls":[{"id":"call_1","name":"pay","arguments":"{}"}]}}`
		drafts = append(drafts, event.Draft{Type: event.RunCompleted, Payload: []byte(calls)})

		p.wire.frames = func(after uint64) io.Reader {
			head := event.Head{TenantID: tenantID, AgentID: agentID, RunID: r.ID, Traceparent: traceparent}

			var frames strings.Builder
			for i, draft := range drafts {
				sequence := after + 1 + uint64(i)
				draft.ID = fmt.Sprint("evt_", sequence)
				envelope := event.AppendEnvelope(nil, &head, &draft, sequence, time.Now())
				fmt.Fprintf(&frames, "id: %d\nevent: agentos.event\ndata: %s\n\n", sequence, envelope)
			}
			return strings.NewReader(frames.String())
		}

		p.node(t, "stk_acme_1")
		got := p.ended(t, r.ID)

		kept := len(p.acme.journal(t, r.ID)) - 1 // without the final event
		want := fmt.Sprintf("ended the run after event %d.", kept)
		if got.Error == nil || !strings.Contains(got.Error.Message, want) {
			t.Errorf("got the error %+v, want one that says %q", got.Error, want)
		}
	})
}
