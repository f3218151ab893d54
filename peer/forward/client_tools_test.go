package forward_test

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/agent/run"
)

// An executor that wasn't offered the client's tools can't call one by guessing its name, whether it
// streams or pushes its answer.
//
// Requirements: P6.
func TestForwarder_RefusesWithheldClientTools(t *testing.T) {
	const output = `{"type":"json","text":"{\"total\":1}","value":{"total":1},` +
		`"tool_calls":[{"tool_call_id":"a","name":"search_notes","arguments":{}}]}`

	for _, withheld := range []bool{false, true} {
		t.Run(fmt.Sprint("pushed, withheld ", withheld), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t, toGlobex{noClientTools: withheld})
				r, events := p.createWithSchema(t, output)
				p.wantAccepted(t, r.ID, events, !withheld)
			})
		})

		t.Run(fmt.Sprint("streamed, withheld ", withheld), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t, toGlobex{noClientTools: withheld})
				r, events := p.createWithSchema(t, output)
				p.wire.frames = func(uint64) io.Reader {
					return strings.NewReader(fmt.Sprintf("id: 3\ndata: %s\n\nid: 4\ndata: %s\n\n", events[0], events[1]))
				}

				p.node(t, "stk_acme_1")
				got := p.ended(t, r.ID)
				if failed := got.Status == run.Failed && got.Output == nil; failed != withheld {
					t.Errorf("got %s with the output %+v, want a failure: %v", got.Status, got.Output, withheld)
				}
			})
		})
	}
}
