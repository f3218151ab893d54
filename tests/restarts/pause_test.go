package restarts_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// shortTimeout is that of the calls and runs which a pause outlasts. A busy machine still begins a
// call and sends a signal within it.
const shortTimeout = 30 * time.Second

// TestPause_OutlastsTimeouts lets tools respond in time while the only node is paused beyond the
// timeout of the call, or of its run. The journal must have each result, although the node finds the
// response and the expired timer at the same moment.
//
// Requirements: N6.
func TestPause_OutlastsTimeouts(t *testing.T) {
	t.Parallel()
	o := newOffice(t)
	acme := newCompany(t, o, "acme", 1)

	const schema = `{"type":"object","required":["order"],"properties":{"order":{"type":"string"}}}`
	acme.tenant.Want(t, 201, "PUT", "/v1/tools/tool.pay_quickly", harness.JSON(`{"tool":{"kind":"http","input_schema":%s,
		"config":{"timeout_ms":%d,"url":"%s/acme/pay"}}}`, schema, shortTimeout.Milliseconds(), o.URL))
	acme.tenant.Want(t, 201, "PUT", "/v1/tools/tool.pay_by_worker", harness.JSON(`{"tool":{"kind":"worker","input_schema":%s,
		"config":{"timeout_ms":%d,"queue":"payments"}}}`, schema, shortTimeout.Milliseconds()))
	acme.putAgent(t, "agt_quick", "tool.pay_quickly")
	acme.putAgent(t, "agt_worker", "tool.pay_by_worker")

	byWorker := acme.begin(t, 0, "agt_worker", "")
	var fetched harness.Answer
	eventually(t, "the worker's call", func() bool {
		fetched = acme.tenant.Want(t, 200, "POST", "/v1/tools:fetch",
			`{"fetch":{"worker_id":"wrk_a","queue":"payments","wait_ms":1000}}`)
		return fetched.At("calls.0") != nil
	})

	quick := acme.begin(t, 0, "agt_quick", payment)
	hasty := acme.begin(t, 0, clerk, payment, fmt.Sprintf(`"run_options":{"timeout_ms":%d}`, shortTimeout.Milliseconds()))

	acme.Nodes[0].Freeze(t)
	quick.hold.release()
	hasty.hold.release()

	worker := acme.at(t, 0)
	resolved := make(chan error, 1)
	go func() {
		path := fmt.Sprintf("/v1/runs/%s/calls/%s:resolve", byWorker.runID, fetched.Str("calls.0.tool_call_id"))
		_, err := worker.Try(context.Background(), "POST", path, harness.JSON(`{"resolve":{"output":{"paid":%q}}}`, byWorker.order))
		resolved <- err
	}()

	pass(shortTimeout + time.Second)
	acme.Nodes[0].Signal(t, syscall.SIGCONT)
	if err := <-resolved; err != nil {
		t.Errorf("the worker's result: %v", err)
	}

	for _, c := range []struct {
		job
		end string
	}{{quick, "run.completed"}, {byWorker, "run.completed"}, {hasty, "run.failed"}} {
		var got []string
		for _, e := range acme.at(t, 0).Journal(t, c.runID) {
			if e.Type == "agentos.tool.call.completed" {
				got = append(got, e.Str("status"), e.Str("output.paid"))
			}
			if e.Final() {
				got = append(got, strings.TrimPrefix(e.Type, "agentos."))
			}
		}

		if want := []string{"ok", c.order, c.end}; !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", c.agentID, got, want)
		}
	}
}
