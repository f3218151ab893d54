package loop_test

import (
	"errors"
	"testing"

	"pgregory.net/rapid"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/loop"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// TestState_Step_moves makes calls at once, of which any may be unreachable, while workers die and drain.
// No call arrives twice, and without a death each arrives once.
func TestState_Step_moves(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		calls := []model.ToolCall{call("tool.mail", `1`), call("tool.mail", `2`), call("tool.mail", `3`)}
		w := newWorld(t, turn{calls: calls}, turn{text: "done"})
		w.overlapping(rapid.IntRange(1, 3).Draw(rt, "parallel"))

		moves, deaths := 0, 0
		w.called = func(a *loop.Action) {
			if !a.MayMove {
				rt.Fatalf("got a call that may have arrived before: %+v", a.Requested)
			}
		}
		w.during = func(w *world, verb loop.ActionKind, in *loop.Outcome) {
			if verb != loop.CallTool || moves == run.MaxMoves || !rapid.Bool().Draw(rt, "unreachable") {
				return
			}

			result := &w.results[len(w.results)-1]
			result.Output, result.Err, result.Moves = nil, tool.MarkUnsent(fault.New(fault.Unavailable, "down")), true
			w.ran[result.CallID]--
		}
		w.await = func(w *world, _ *loop.Action) loop.Outcome {
			in := w.next(rapid.IntRange(0, len(w.results)-1).Draw(rt, "next"))
			in.Leaving = rapid.IntRange(0, 9).Draw(rt, "drain") == 9
			return in
		}
		w.die = func(string) bool { return deaths < 2 && rapid.IntRange(0, 19).Draw(rt, "death") == 19 }

		for epoch := uint64(1); !w.journal[len(w.journal)-1].Type.Final(); epoch++ {
			last, err := w.live(epoch)
			switch {
			case errors.Is(err, errDied):
				deaths++
			case last.Move:
				moves++
				w.unsent = last.Unsent
			}
		}

		w.whole()
		for callID, times := range w.ran {
			if lost := times == 0 && deaths == 0; lost || times > 1 {
				rt.Fatalf("got %d arrivals of %s after %d deaths, want 1: %v", times, callID, deaths, w.types())
			}
		}
	})
}

// TestState_Step_movedAndDenied checks that a moved call obeys the rights that the run has at the next member.
func TestState_Step_movedAndDenied(t *testing.T) {
	w := newWorld(t, turn{calls: []model.ToolCall{call("tool.mail", `1`)}}, turn{text: "done"})
	w.during = func(_ *world, verb loop.ActionKind, in *loop.Outcome) { in.Moves = verb == loop.CallTool }

	last, err := w.live(1)
	if err != nil || !last.Move || len(last.Unsent) != 1 {
		t.Fatalf("got %+v (%v), want a move with one call", last, err)
	}

	w.unsent, w.during = last.Unsent, nil
	w.plan.MayInvoke = false
	w.called = func(a *loop.Action) { t.Errorf("got the call %+v, want none", a.Requested) }
	if _, err := w.live(2); err != nil {
		t.Fatal(err)
	}

	w.whole()
	if got := w.payload(event.ToolCallCompleted, 0)["status"]; got != "denied" {
		t.Errorf("got the status %v, want denied", got)
	}
}
