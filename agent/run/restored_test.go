package run_test

import (
	"slices"
	"testing"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

const restoredAnswer = `{"status":"ok","output":{"type":"chat","message":{"role":"assistant","content":"4155550123",` +
	`"restored":[{"placeholder":"[PHONE_aaaaaaaaaaaa]","value":"4155550123"}]}}}`

// An answer keeps its list of restored values when the steps before it are no longer read. Without
// the list, a model would get the values that detectors find only in their original context.
func TestHistory_RestoredWithoutSteps(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	w.mustEnd(t, w.mustLease(t, turnOf("her number?", run.Reject)),
		draft(event.ToolCallRequested, `{"tool_call_id":"a"}`), draft(event.ToolCallCompleted, `{"tool_call_id":"a","output":1}`),
		draft(event.ModelRequested, `{}`), draft(event.ModelCompleted, restoredAnswer), draft(event.StepCompleted, `{}`),
		completed("4155550123"))
	w.mustEnd(t, w.first(w.mustCreate(t, turnOf("thanks", run.Reject)).ID),
		draft(event.ModelRequested, `{}`), draft(event.ModelCompleted, `{"status":"ok","context":{"steps":{"run":1}}}`),
		completed("welcome"))
	work, err := w.runs.Load(t.Context(), w.first(w.mustCreate(t, turnOf("bye", run.Reject)).ID))
	if err != nil {
		t.Fatal(err)
	}
	if got := talk(work.History); got != "user her number?, assistant 4155550123, user thanks, assistant welcome" {
		t.Fatalf("the history is %q", got)
	}
	if got := work.History.Messages[1].Restored; len(got) != 1 {
		t.Errorf("the answer's restored values are %v", got)
	}
}

// A peer's list of restored values has no effect on the conversation at the origin.
func TestHistory_RestoredByPeer(t *testing.T) {
	r := mustWaitThere(t, "answer", globex, run.RunOptions{})
	r.relay(r.began, draft(event.RunStarted, `{"status":"running","stack_id":"stk_g1","attempt":2}`),
		draft(event.ModelCompleted, restoredAnswer))
	c, _, err := r.runs.Context(t.Context(), storage.Read{}, tenantID, r.runID)
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(c.Messages, func(m model.Message) bool { return m.Content == "4155550123" })
	if i < 0 || len(c.Messages[i].Restored) > 0 {
		t.Errorf("the messages are %+v", c.Messages)
	}
}
