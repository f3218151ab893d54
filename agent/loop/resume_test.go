package loop_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/loop"
	"github.com/nexixai/agentos/model"
)

// failAndResume ends the run as the leader does when its worker is lost, and begins its successor.
func (w *world) failAndResume() {
	w.outside(event.RunFailed, `{"status":"failed","error":{"code":"timeout"}}`)
	w.inherited = append(w.inherited, w.journal...)
	w.journal, w.reserved = slices.Clone(w.journal[:1]), nil
}

// A run is lost at every point, and its successor at every point. No answer is asked for twice, a tool
// that isn't idempotent is never called twice, and another one keeps its effect id.
//
// Requirements: A1.
func TestState_Inherit(t *testing.T) {
	const points = 20
	for at := range points * points {
		w := newWorld(t,
			turn{calls: []model.ToolCall{call("tool.echo", `{}`), call("tool.mail", `{}`), call("tool.forbidden", `{}`)}},
			turn{fails: []error{unavailable()}, calls: []model.ToolCall{call("tool.echo", `{}`)}},
			turn{text: "done"})
		mails, effects := 0, map[string]bool{}
		w.called = func(a *loop.Action) {
			if a.Tool.ID == "tool.mail" {
				mails++
			} else {
				effects[a.EffectID] = true
			}
		}
		for _, left := range []int{at / points, at % points, -1} {
			w.die = func(string) bool { left--; return left == -1 }
			if _, err := w.live(1); !errors.Is(err, errDied) || w.finished() {
				break
			}
			w.failAndResume()
		}
		if end := w.types()[len(w.journal)-1]; end != event.RunCompleted || mails > 1 || len(effects) != 2 {
			t.Errorf("case %d: got %s, %d mails and the effects %v, want a completed run, at most 1 and 2", at, end, mails, effects)
		}
	}
}
