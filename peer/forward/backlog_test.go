package forward_test

import (
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/storage"
)

// A seller without a free worker refuses a buyer's ordinary run, and says how long to wait. It must
// accept the runs that are never refused for overload.
func TestForwarder_Backlog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 4 * time.Second
		p := newPair(t, toGlobex{})
		var withWait, withoutWait atomic.Int64
		p.wire.instead = func(c forward.Call) *http.Response {
			response := p.wire.serve(t.Context(), c)
			switch {
			case response.StatusCode != http.StatusTooManyRequests:
			case response.Header.Get("Retry-After") == "":
				withoutWait.Add(1)
			default:
				withWait.Add(1)
			}
			return response
		}
		p.node(t, "stk_acme_1")
		atSeller := func(runID string) bool {
			_, _, err := p.globex.runs.Query.Get(t.Context(), storage.Read{}, tenantID, runID)
			return err == nil
		}

		first := p.createWithin(t, "", time.Hour)
		until(t, func() bool { return atSeller(first.ID) })
		time.Sleep(timeout)

		refused := p.ended(t, p.createWithin(t, "", timeout).ID)
		if refused.Error.Code != string(fault.Unavailable) || atSeller(refused.ID) {
			t.Fatalf("an ordinary run: got %+v, want it refused until its deadline", refused.Error)
		}
		if withWait.Load() == 0 || withoutWait.Load() > 0 {
			t.Errorf("got %d refusals with Retry-After and %d without, want all with it", withWait.Load(), withoutWait.Load())
		}

		time.Sleep(time.Minute) // the origin backs off from a seller that has refused
		for name, meta := range map[string]run.Meta{"a schedule's run": {BacklogExempt: true}, "a resume": {ResumeOf: refused.ID}} {
			meta.Traceparent = traceparent
			req := run.Request{Input: run.Input{Type: "text", Text: "hi"}, Options: run.RunOptions{TimeoutMS: timeout.Milliseconds()}}
			r, _, _, err := p.acme.runs.Service.Create(t.Context(), actor(), agentID, req, meta)
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}

			ended := p.ended(t, r.ID)
			if !atSeller(r.ID) {
				t.Errorf("%s: got %+v, want the seller to accept it", name, ended.Error)
			}
		}
	})
}
