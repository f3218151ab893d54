package forward_test

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/peer/forward"
)

func checkValue(schema, value json.RawMessage) error {
	return tool.New(tool.Options{}).CheckInput(&agent.Tool{InputSchema: schema}, value)
}

// An executor's answer counts only if it fits the run's schema, whether it is streamed or pushed.
//
// Requirements: P6.
func TestForwarder_ChecksOutput(t *testing.T) {
	for name, c := range map[string]struct {
		output string
		fits   bool
	}{
		"fits":         {`{"type":"json","text":"{\"total\":1}","value":{"total":1}}`, true},
		"wrong value":  {`{"type":"json","text":"{\"total\":1}","value":{"sum":1}}`, false},
		"wrong text":   {`{"type":"json","text":"{\"sum\":1}","value":{"total":1}}`, false},
		"only as text": {`{"type":"text","text":"{\"total\":1}"}`, false},
	} {
		for _, pushed := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", pushed ", pushed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					p := newPair(t, toGlobex{})
					r, events := p.createWithSchema(t, c.output)
					if pushed {
						p.wantAccepted(t, r.ID, events, c.fits)
						return
					}
					p.wire.frames = func(uint64) io.Reader {
						return strings.NewReader(fmt.Sprintf("id: 3\ndata: %s\n\nid: 4\ndata: %s\n\n", events[0], events[1]))
					}
					p.node(t, "stk_acme_1")
					got := p.ended(t, r.ID)
					if completed := got.Status == run.Completed; completed != c.fits || !completed && got.Error.Details["reason"] != "output_schema" {
						t.Errorf("ended as %s: %+v", got.Status, got.Error)
					}
				})
			})
		}
	}
}

// createWithSchema creates a run whose answer needs a total, and returns the events that complete it with output.
func (p *pair) createWithSchema(t *testing.T, output string) (*run.Run, []json.RawMessage) {
	t.Helper()
	request := run.Request{Input: run.Input{Text: "hi"}, OutputSchema: json.RawMessage(`{"type":"object","required":["total"]}`)}
	r, _, _, err := p.acme.runs.Service.Create(t.Context(), actor(), agentID, request, run.Meta{Traceparent: traceparent})
	if err != nil {
		t.Fatal(err)
	}
	head := event.Head{TenantID: tenantID, AgentID: agentID, RunID: r.ID, Traceparent: traceparent}
	started := event.Draft{ID: "evt_3", Type: event.RunStarted, Payload: []byte(`{"status":"running","stack_id":"stk_globex_1","attempt":1}`)}
	completed := event.Draft{ID: "evt_4", Type: event.RunCompleted, Payload: []byte(`{"status":"completed","output":` + output + `}`)}
	return r, []json.RawMessage{
		event.AppendEnvelope(nil, &head, &started, 3, time.Now()), event.AppendEnvelope(nil, &head, &completed, 4, time.Now()),
	}
}

// wantAccepted pushes a run's first and last event, and checks whether the last is accepted too.
func (p *pair) wantAccepted(t *testing.T, runID string, events []json.RawMessage, last bool) {
	t.Helper()
	p.acme.keep(t, &globexPeering)
	p.node(t, "stk_acme_1")
	until(t, func() bool { return len(p.acme.journal(t, runID)) == 2 })
	done, _, err := p.acme.executor.Ingest(t.Context(), pusher(), tenantID, forward.Ingest{SourceStackID: "stk_globex_1"}, events)
	if err != nil || done.Accepted == 0 || (done.Accepted == 2) != last {
		t.Errorf("pushed: %+v, %v", done, err)
	}
}
