package node_test

import (
	"fmt"
	"net/http"
	"sync"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// A run with this program and this member fails at its step limit.
const (
	twoCalls = "/call tool.echo\n/call tool.echo"
	oneStep  = `"run_options":{"max_steps":1}`
)

func retrying() client.ScheduleEvent {
	return client.ScheduleEvent{Verify: "bearer", RetryFailed: true}
}

// fail sends an event that must start a run, and waits until that has failed.
func (h *hook) fail(body string, header ...string) *client.Run {
	h.Helper()
	return h.wantEnd(h.start(body, header...), "failed")
}

// retry checks that an event is retried until a run completes, but only with the option.
func (d hookDesk) retry() {
	const alert = `{"groupKey":"disk"}`
	h := d.newHook("retry", client.ScheduleEvent{Verify: "bearer", Conversation: "/groupKey"}, twoCalls, oneStep)
	first := h.fail(alert)
	h.wantDuplicate(first.ID, alert)

	h.event.RetryFailed = true
	h.put(twoCalls, oneStep)
	h.fail(alert)

	h.put("/say ok")
	last := d.wantEnd(h.start(alert), "completed")
	if last.ConversationID != first.ConversationID {
		d.Errorf("got the conversation %q, want %q", last.ConversationID, first.ConversationID)
	}
	for range 4 {
		h.wantDuplicate(last.ID, alert)
	}
}

// concurrentRepeats checks that twenty repeats at three nodes start one run, and that the failed run
// can't do the work a second time.
func (d hookDesk) concurrentRepeats() {
	h := d.newHook("concurrent", retrying(), twoCalls, oneStep)
	failed := h.fail(`"concurrent"`)
	h.put(callSQL("DROP TABLE t"))

	responses := make([]delivery, 20)
	var senders sync.WaitGroup
	for i := range responses {
		senders.Go(func() { responses[i] = h.sendTo(d.cluster.Node(i%3), `"concurrent"`) })
	}
	senders.Wait()

	retryID := responses[0].RunID
	started := 0
	for _, got := range responses {
		if got.status != http.StatusAccepted || got.RunID != retryID || got.RunID == failed.ID {
			d.Errorf("got %+v, want 202 with the one run that retries %s", got, failed.ID)
		}
		if !got.Duplicate {
			started++
		}
	}
	if started != 1 {
		d.Errorf("%d repeats have started a run, want 1", started)
	}

	_, err := d.tenant.ResumeRun(d.Context(), failed.ID, nil)
	if !fault.Is(err, fault.Conflict) || fault.Of(err).Details["run_id"] != retryID {
		d.Errorf("resuming the failed run: got %v, want a conflict that names %s", err, retryID)
	}

	d.openCall(retryID)
	d.cancel(retryID)
	h.wantDuplicate(retryID, `"concurrent"`)
}

// retryLimit checks that retries count towards max_per_hour, and that a refused retry isn't reported
// as a duplicate, after which the sender would give up.
func (d hookDesk) retryLimit() {
	event := retrying()
	event.MaxPerHour = 2
	h := d.newHook("limited", event, twoCalls, oneStep)

	h.fail(`"limited"`)
	h.fail(`"limited"`)
	h.wantStatus(http.StatusServiceUnavailable, `"limited"`)
}

// noRetry checks the failed runs that a repeated event leaves alone.
func (d hookDesk) noRetry() {
	h := d.newHook("once", retrying(), twoCalls, oneStep)

	keyed := h.fail(`"keyed"`, "Idempotency-Key", "k1")
	h.wantDuplicate(keyed.ID, `"keyed"`, "Idempotency-Key", "k1")

	resumed := h.fail(`"resumed"`)
	successor, err := d.tenant.ResumeRun(d.Context(), resumed.ID, &client.RunOptions{MaxSteps: 10})
	d.must(err)
	d.wantEnd(successor.ID, "completed")
	h.wantDuplicate(resumed.ID, `"resumed"`)

	const unusual = `{"retried": "<é\u00e9 \n>"}`
	retried := h.fail(unusual)
	again, err := d.tenant.CreateRun(d.Context(), d.agentID, retried.Request())
	d.must(err)
	d.wantEnd(again.ID, "failed")
	h.wantDuplicate(retried.ID, unusual)

	unwanted := h.fail(`{"severity":"info"}`)
	h.event.When = []byte(`{"required":["severity"],"properties":{"severity":{"const":"page"}}}`)
	h.put(twoCalls, oneStep)
	h.wantDuplicate(unwanted.ID, `{"severity":"info"}`)

	h = d.newHook("rejected", retrying(), "/error policy_blocked")
	h.wantDuplicate(h.fail(`"rejected"`).ID, `"rejected"`)
}

// noRetryAfterDenial checks that nobody is asked again after denying a call of a run or of its child.
func (d hookDesk) noRetryAfterDenial() {
	check := func(name, call string, members ...string) {
		h := d.newHook(name, retrying(), call+"\n"+twoCalls, append(members, `"run_options":{"max_steps":3}`)...)
		runID := h.start("{}")
		d.executor.denyCall()

		d.wantEnd(runID, "failed")
		h.wantDuplicate(runID, "{}")
	}

	drop := callSQL("DROP TABLE t")
	check("denied", drop)
	check("required", `/call tool.clerk {"text":"hello"}`, `"tooling":{"require_approval":["tool.clerk"]}`)

	if !d.forwards() { // the origin has no journal of a partner's child runs
		check("child", fmt.Sprintf(`/call tool.clerk {"text":%q}`, drop))
	}
}

// denyCall waits for a call that needs an approval, and denies it.
func (o *organisation) denyCall() {
	o.Helper()
	o.until(func() string {
		calls, _ := o.do("GET", "/v1/calls?needs=approval", "")["calls"].([]any)
		if len(calls) == 0 {
			return "no call needs an approval"
		}

		path := fmt.Sprintf("/v1/runs/%s/calls/%s:resolve", member(calls[0], "run_id"), member(calls[0], "tool_call_id"))
		o.do("POST", path, `{"resolve":{"decision":"deny"}}`)
		return ""
	})
}
