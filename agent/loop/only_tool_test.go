package loop_test

import (
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/loop"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
)

// An only_tool run asks no model, and makes its call at most once wherever its worker is lost. It
// completes with the tool's output, or fails if the outcome is unknown.
func TestState_Step_onlyTool(t *testing.T) {
	ends := map[event.Type]int{}
	for point := 0; point <= 6; point++ {
		w := newWorld(t)
		w.plan.OnlyCall = &payload.ToolCall{CallID: "tcall_only", ToolID: "tool.mail", Arguments: json.RawMessage(`{"to":"ann"}`)}
		passed := 0
		w.die = func(string) bool { passed++; return passed == point }
		if _, err := w.live(1); err != nil {
			if _, err := w.live(2); err != nil {
				t.Fatal(err)
			}
		}
		if w.request != nil || w.ran["tcall_only"] > 1 {
			t.Errorf("lost at %d: the model was asked %v, and the tool ran %d times", point, w.request, w.ran["tcall_only"])
		}
		last := w.journal[len(w.journal)-1].Type
		if ends[last]++; last != event.RunCompleted {
			continue
		}
		output := w.payload(event.RunCompleted, 0)["output"].(map[string]any)
		if !cmp.Equal(output["value"], map[string]any{"to": "ann"}) {
			t.Errorf("lost at %d: the output is %v", point, output)
		}
	}
	if len(ends) != 2 || ends[event.RunCompleted] == 0 || ends[event.RunFailed] == 0 {
		t.Errorf("the runs ended with %v", ends)
	}
}

// The deadline passes before the outcome of a sold tool's call is recorded. The buyer pays for a
// timeout, so that must not replace the tool's own failure.
func TestState_Step_soldToolFailsAtDeadline(t *testing.T) {
	for want, interrupted := range map[fault.Code]bool{fault.Unavailable: false, fault.Timeout: true} {
		w := newWorld(t)
		w.plan.ForPartner = true
		w.plan.OnlyCall = &payload.ToolCall{CallID: "tcall_only", ToolID: "tool.mail", Arguments: json.RawMessage(`{}`)}
		w.during = func(_ *world, _ loop.ActionKind, in *loop.Outcome) {
			if in.Kind == loop.ToolReturned {
				in.Err = fault.New(fault.Unavailable, "status 500").Unknown()
				in.Interrupted = interrupted
				in.Expired = true
			}
		}
		if _, err := w.live(1); err != nil {
			t.Fatal(err)
		}

		w.whole()
		if got := w.payload(event.RunFailed, 0)["error"].(map[string]any); got["code"] != string(want) {
			t.Errorf("interrupted %t: got the error %v, want the code %s", interrupted, got, want)
		}
	}
}
