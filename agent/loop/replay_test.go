package loop_test

import (
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/loop"
	"github.com/nexixai/agentos/agent/run/replay"
	"github.com/nexixai/agentos/model"
)

// A replay sends the prompts of its source, with the dates of that time, and calls no tool, wherever
// its worker dies.
func TestState_Step_replay(t *testing.T) {
	mail := turn{calls: []model.ToolCall{call("tool.mail", `{"to":"ann"}`)}}
	start := func(later time.Duration) (w *world, prompts *[]string) {
		w, prompts = newWorld(t, mail, mail, said("done")), new([]string)
		w.now = w.now.Add(later)
		w.plan.Deadline, w.plan.Parameters.Zone = w.now.Add(48*time.Hour), time.UTC
		w.during = func(w *world, kind loop.ActionKind, _ *loop.Outcome) {
			if kind == loop.CallModel {
				last := w.request.Messages[len(w.request.Messages)-1]
				*prompts = append(*prompts, w.request.Messages[0].Content+last.Content)
			}
		}
		return w, prompts
	}
	source, want := start(0)
	source.called = func(*loop.Action) { source.now = source.now.Add(8 * time.Hour) } // the second ends after midnight
	if _, err := source.live(1); err != nil {
		t.Fatal(err)
	}
	for deadly, died := 1, true; died; deadly++ {
		w, prompts := start(30 * 24 * time.Hour)
		points := 0
		w.die = func(string) bool { points++; return points == deadly }
		for epoch, err := uint64(1), errDied; err != nil; epoch++ {
			if w.plan.Recording, err = replay.NewRecording(source.journal); err != nil {
				t.Fatal(err)
			}
			_, err = w.live(epoch)
		}
		if died = points >= deadly; len(w.ran) > 0 || !slices.Equal(slices.Compact(*prompts), *want) {
			t.Errorf("death at point %d: tool calls %v, prompts %q, want %q", deadly, w.ran, *prompts, *want)
		}
	}
}
