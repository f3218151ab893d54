package loop_test

import (
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/loop"
	"github.com/nexixai/agentos/model"
)

// The prompt stays the same within a day of the agent's zone, whichever worker builds it, and has
// the new date after midnight.
func TestState_Step_date(t *testing.T) {
	const (
		sunday = "Today is Sunday, 2026-11-01. The time zone is Asia/Kolkata (UTC+05:30)."
		monday = "Today is Monday, 2026-11-02. The time zone is Asia/Kolkata (UTC+05:30)."
	)
	for instructions, prefix := range map[string]string{"be brief": "be brief\n\n", "": ""} {
		echo := turn{calls: []model.ToolCall{call("tool.echo", `{}`)}}
		w := newWorld(t, echo, echo, said("done"))
		w.plan.Instructions, w.plan.Deadline = instructions, w.now.Add(24*time.Hour)
		w.plan.Parameters.Zone = time.FixedZone("Asia/Kolkata", 5*3600+1800)
		var prompts []string
		w.during = func(w *world, kind loop.ActionKind, _ *loop.Outcome) {
			if kind == loop.CallModel {
				prompts = append(prompts, w.request.Messages[0].Content)
			}
		}
		w.called = func(*loop.Action) { w.now = w.now.Add(4 * time.Hour) } // from 17:30 local time
		w.die = func(point string) bool { return point == "after effect" && len(w.ran) == 1 && len(prompts) == 2 }
		for epoch := uint64(1); ; epoch++ {
			if _, err := w.live(epoch); err == nil {
				break
			}
		}
		if want := []string{prefix + sunday, prefix + sunday, prefix + sunday, prefix + monday}; !slices.Equal(prompts, want) {
			t.Errorf("prompts %q", prompts)
		}
	}
}
