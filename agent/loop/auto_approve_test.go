package loop_test

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/loop"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/model"
)

// ruledWorld has a run that makes one idempotent call, which a rule approves while matches is set.
type ruledWorld struct {
	*world
	matches bool
	sent    int
}

func newRuledWorld(t *testing.T, matches bool) *ruledWorld {
	w := &ruledWorld{world: newWorld(t, turn{calls: []model.ToolCall{call("tool.echo", `{}`)}}, turn{text: "done"}), matches: matches}
	w.plan.Tools[0].Approval = agent.Always
	w.plan.Tools[0].AutoApprove = json.RawMessage(`{"required":["a"]}`)
	w.plan.Approvals.ByRule = func(*agent.Tool, json.RawMessage) bool { return w.matches }
	w.called = func(*loop.Action) { w.sent++ }
	return w
}

// After a crash or a resume, an approved call is sent again only if the rule still allows it.
func TestAutoApprove_interrupted(t *testing.T) {
	for _, c := range []struct {
		resumed, matches bool
		sent, waiting    int
	}{{false, true, 2, 0}, {false, false, 1, 0}, {true, true, 2, 0}, {true, false, 1, 1}} {
		w := newRuledWorld(t, true)
		w.die = func(string) bool { return w.sent == 1 }
		if _, err := w.live(1); !errors.Is(err, errDied) {
			t.Fatalf("got %v, want the worker's death", err)
		}

		w.die = nil
		w.matches = c.matches
		if c.resumed {
			w.failAndResume()
		}

		if _, err := w.live(2); err != nil || w.sent != c.sent || len(w.open) != c.waiting {
			t.Errorf("got %d sent and %d waiting calls (%v), want %+v", w.sent, len(w.open), err, c)
		}
	}
}

// A wider rule doesn't approve a call that was put before a person.
func TestAutoApprove_widened(t *testing.T) {
	for name, next := range map[string]func(*ruledWorld){
		"woken":  func(*ruledWorld) {},
		"denied": func(w *ruledWorld) { w.resolve(0, run.Deny) },
		"resumed": func(w *ruledWorld) {
			w.open = nil
			w.failAndResume()
		},
	} {
		w := newRuledWorld(t, false)
		if _, err := w.live(1); err != nil || len(w.open) != 1 {
			t.Fatalf("got %d waiting calls (%v), want 1", len(w.open), err)
		}

		w.matches = true
		next(w)

		if _, err := w.live(2); err != nil || w.sent != 0 {
			t.Errorf("%s: got %d sent calls (%v), want 0", name, w.sent, err)
		}
	}
}
