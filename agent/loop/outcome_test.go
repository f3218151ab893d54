package loop_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/loop"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// warns checks that an error tells of an unknown outcome and doesn't invite to a repetition.
func warns(t *testing.T, about string, e map[string]any) {
	t.Helper()
	details, _ := e["details"].(map[string]any)
	message, _ := e["message"].(string)
	if details["outcome"] != "unknown" || e["retryable"] != false || !strings.Contains(message, tool.CheckFirst) {
		t.Errorf("%s: %v", about, e)
	}
}

// TestState_Step_uncertain: when a worker dies during a call that must not be repeated, the model is told to check first, not to try
// again. A refund was paid twice.
//
// Requirements: A2.
func TestState_Step_uncertain(t *testing.T) {
	w := newWorld(t, turn{calls: []model.ToolCall{call("tool.mail", `{}`)}}, turn{text: "done"})
	var told string
	w.during = func(w *world, verb loop.ActionKind, _ *loop.Outcome) {
		if verb == loop.PrepareModel && len(w.request.Messages) > 3 {
			told = w.request.Messages[len(w.request.Messages)-1].Content
		}
	}
	effects := 0
	w.die = func(point string) bool {
		if point == "after effect" {
			effects++
		}
		return point == "after effect" && effects == 2
	}
	if _, err := w.live(1); err != errDied {
		t.Fatal("did not die")
	}
	if _, err := w.live(2); err != nil {
		t.Fatal(err)
	}
	w.whole()
	e := w.payload(event.ToolCallCompleted, 0)["error"].(map[string]any)
	warns(t, "the journal", e)
	if e["code"] != "dependency_unavailable" {
		t.Errorf("code %v", e["code"])
	}
	var heard struct{ Error map[string]any }
	if err := json.Unmarshal([]byte(told), &heard); err != nil {
		t.Fatalf("the model was told %q: %v", told, err)
	}
	warns(t, "the model", heard.Error)
}

// TestState_Step_unheard: if a run fails before its model has heard of a call with an unknown outcome, the run's own error says so.
// Otherwise whoever repeats the run repeats the call.
func TestState_Step_unheard(t *testing.T) {
	for _, c := range []struct {
		toolID string
		during loop.ActionKind // when the deadline passes
		marked bool
	}{{"tool.mail", loop.CallTool, true}, {"tool.echo", loop.CallTool, false}, {"tool.mail", loop.CallModel, false}} {
		t.Run(fmt.Sprint(c.toolID, c.during), func(t *testing.T) {
			w := newWorld(t, turn{calls: []model.ToolCall{call(c.toolID, `{}`)}}, turn{text: "never"})
			w.during = func(w *world, verb loop.ActionKind, in *loop.Outcome) {
				if verb == c.during && (verb == loop.CallTool || len(w.ran) > 0) {
					w.now = w.plan.Deadline
					in.Now, in.Expired, in.Interrupted, in.Err = w.now, true, true, fmt.Errorf("cut off")
				}
			}
			if _, err := w.live(1); err != nil {
				t.Fatal(err)
			}
			w.whole()
			ended := w.payload(event.RunFailed, 0)["error"].(map[string]any)
			if ended["code"] != "timeout" || ended["details"].(map[string]any)["timeout_ms"] != 60_000.0 {
				t.Errorf("error %v", ended)
			}
			if c.marked {
				warns(t, "the run", ended)
				warns(t, "the call", w.payload(event.ToolCallCompleted, 0)["error"].(map[string]any))
			} else if ended["retryable"] != true {
				t.Errorf("error %v", ended)
			}
		})
	}
}

// TestState_Step_repeated: a call that failed and that the model makes again has the effect id of the first, also at another worker, so
// that the tool can recognise it. A refund whose answer was lost was paid twice. The next such call has an effect of its own.
func TestState_Step_repeated(t *testing.T) {
	refund := turn{calls: []model.ToolCall{call("tool.echo", `{"order":7,"usd":20}`)}}
	again := turn{calls: []model.ToolCall{call("tool.echo", `{"usd":20, "order":7}`)}}
	other := turn{calls: []model.ToolCall{call("tool.echo", `{"order":8,"usd":20}`)}}
	w := newWorld(t, refund, other, again, again, again, turn{text: "done"})
	var effects []string
	w.during = func(_ *world, verb loop.ActionKind, in *loop.Outcome) {
		if verb == loop.CallTool && (len(effects) == 1 || len(effects) == 3) { // the first and the third
			in.Output, in.Err = nil, fault.New(fault.Timeout, "no answer")
		}
	}
	w.called = func(e *loop.Action) { effects = append(effects, e.EffectID) }
	w.die = func(point string) bool { return point == "after append" && len(effects) == 2 && len(w.ran) == 2 }
	for epoch := uint64(1); ; epoch++ {
		if _, err := w.live(epoch); err == nil {
			break
		}
		w.die = nil
	}
	w.whole()
	if len(effects) != 5 {
		t.Fatalf("effects %q", effects)
	}
	first, unlike, second, third, fourth := effects[0], effects[1], effects[2], effects[3], effects[4]
	if first != second || second != third || fourth == third || unlike == first {
		t.Errorf("effects %q", effects)
	}
}

// TestState_Step_formerly: what an earlier version has journaled as both unknown and retryable is not passed on as retryable.
func TestState_Step_formerly(t *testing.T) {
	w := newWorld(t)
	s := loop.NewState(&w.plan)
	s.Fold(2, &loop.Entry{Type: event.ModelCompleted, Body: &payload.ModelCompleted{Status: loop.StatusOK, Output: &payload.ModelOutput{
		ToolCalls: []payload.ToolCall{{CallID: "tcall_a", ToolID: "tool.mail"}},
	}}})
	s.Fold(3, &loop.Entry{Type: event.ToolCallCompleted, Body: &payload.ToolCallCompleted{CallID: "tcall_a", Status: loop.StatusError, Error: &payload.Error{
		Code: fault.Unavailable, Message: "The call was begun.", Retryable: true, Details: map[string]any{"outcome": "unknown"},
	}}})
	action := s.Step(loop.Outcome{Kind: loop.Loaded, Now: w.now})
	if action.Kind != loop.PrepareModel {
		t.Fatalf("action %d", action.Kind)
	}
	said := action.Request.Messages[len(action.Request.Messages)-1].Content
	if !strings.Contains(said, "The call was begun.") || !strings.Contains(said, `"retryable":false`) {
		t.Error(said)
	}
}

// A call that is interrupted before it was ever sent has a known outcome.
func TestState_Step_neverSent(t *testing.T) {
	for _, cause := range []string{"cancel", "drain", "timeout"} {
		w := newWorld(t, turn{calls: []model.ToolCall{call("tool.mail", `{}`)}}, turn{text: "done"})
		w.during = func(w *world, verb loop.ActionKind, in *loop.Outcome) {
			if verb == loop.CallTool {
				in.Interrupted, in.Err = true, tool.MarkUnsent(fmt.Errorf("cut off"))
				if in.Signaled, in.Leaving, in.Expired = cause == "cancel", cause == "drain", cause == "timeout"; in.Signaled {
					w.outside(event.CancelRequested, `{"by":"usr_a"}`)
				}
			}
		}
		if _, err := w.live(1); err != nil {
			t.Fatal(err)
		}
		got := fmt.Sprint(w.payload(event.ToolCallCompleted, 0))
		if strings.Contains(got, "unknown") || !strings.Contains(got, payload.DetailUndelivered+":true") {
			t.Errorf("%s: got %s, want an undelivered call with a known outcome", cause, got)
		}
	}
}
