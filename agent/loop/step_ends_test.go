package loop_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/loop"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// TestState_Step_ends covers runs that don't end successfully.
func TestState_Step_ends(t *testing.T) {
	limited := fault.New(fault.RateLimited, "slow down").After(5 * time.Second)
	for _, c := range []struct {
		name   string
		script []turn
		set    func(w *world)
		final  event.Type
		code   string
		check  func(t *testing.T, w *world)
	}{
		{
			name: "a refusal by policy ends the run at once", script: []turn{{fails: []error{fault.New(fault.PolicyBlocked, "no").With("reasons", []string{"pii"})}}},
			final: event.RunFailed, code: "policy_blocked",
			check: func(t *testing.T, w *world) {
				outcome := w.payload(event.ModelCompleted, 0)["policy_outcome"]
				want := map[string]any{"decision": "blocked", "reasons": []any{"pii"}, "redactions": []any{}}
				if diff := cmp.Diff(any(want), outcome); diff != "" {
					t.Error(diff)
				}
				if len(w.waits) > 0 || w.asked[0] != 1 {
					t.Error("tried again what can't succeed")
				}
			},
		},
		{
			name:   "a failure that doesn't fit into one append with its cause follows it",
			script: []turn{{fails: []error{fault.New(fault.PolicyBlocked, "no")}}}, final: event.RunFailed, code: "policy_blocked",
			set: func(w *world) {
				w.refuse = func(_ *world, e *loop.Action) error {
					if n := len(e.Entries); n > 1 && e.Entries[n-1].Type.Final() {
						return fault.New(fault.PayloadTooLarge, "too large")
					}
					return nil
				}
			},
		},
		{
			name: "a model that fails is asked three times", script: []turn{{fails: slices.Repeat([]error{fault.New(fault.Timeout, "too slow")}, 4)}},
			final: event.RunFailed, code: "timeout",
			check: func(t *testing.T, w *world) {
				if w.asked[0] != 3 || !slices.Equal(w.waits, []time.Duration{200 * time.Millisecond, 400 * time.Millisecond}) {
					t.Errorf("asked %d times, waits %v", w.asked[0], w.waits)
				}
			},
		},
		{
			name:   "nor is one asked for longer that needs its operator",
			script: []turn{{fails: slices.Repeat([]error{fault.New(fault.Unavailable, "no key").With("reason", "key")}, 4)}},
			final:  event.RunFailed, code: "dependency_unavailable",
			check: func(t *testing.T, w *world) {
				if w.asked[0] != 3 {
					t.Errorf("asked %d times", w.asked[0])
				}
			},
		},
		{
			name: "a model that is away is asked until it is back", script: []turn{{fails: slices.Repeat([]error{unavailable(), limited}, 5), text: "ok"}},
			set: func(w *world) { w.plan.Deadline = w.now.Add(time.Hour) }, final: event.RunCompleted,
			check: func(t *testing.T, w *world) {
				if w.asked[0] != 11 || w.waits[9] < 9*time.Second {
					t.Errorf("asked %d times, waits %v", w.asked[0], w.waits)
				}
			},
		},
		{
			name: "but not beyond the run's deadline", script: []turn{{fails: slices.Repeat([]error{unavailable()}, 100)}},
			final: event.RunFailed, code: "dependency_unavailable",
			check: func(t *testing.T, w *world) {
				left, all := w.plan.Deadline.Sub(w.now), fmt.Sprint(w.payload(event.RunFailed, 0))
				if left < 0 || left > 3*time.Second || w.asked[0] > 20 || !strings.Contains(all, "run_options.timeout_ms") {
					t.Errorf("asked %d times, waits %v, %s before the deadline: %s", w.asked[0], w.waits, left, all)
				}
			},
		},
		{
			name: "Retry-After is a floor", script: []turn{{fails: []error{limited}, text: "ok"}},
			final: event.RunCompleted,
			check: func(t *testing.T, w *world) {
				if !slices.Equal(w.waits, []time.Duration{5 * time.Second}) {
					t.Errorf("waits %v", w.waits)
				}
			},
		},
		{
			name: "a Retry-After beyond the deadline is not waited for", script: []turn{{fails: []error{fault.New(fault.RateLimited, "later").After(time.Hour)}}},
			final: event.RunFailed, code: "rate_limited",
			check: func(t *testing.T, w *world) {
				if len(w.waits) > 0 {
					t.Errorf("waits %v", w.waits)
				}
			},
		},
		{
			name: "steps are limited", script: []turn{{calls: []model.ToolCall{call("tool.echo", "{}"), call("tool.echo", "{}")}}, {text: "never"}},
			set: func(w *world) { w.plan.MaxSteps = 2 }, final: event.RunFailed, code: "step_limit",
		},
		{
			name: "an exhausted budget ends the run and reserves nothing", script: []turn{{text: "never"}},
			set: func(w *world) {
				w.refuse = func(_ *world, e *loop.Action) error {
					if e.Reserve != nil {
						return fault.New(fault.QuotaExceeded, "spent").With("limit", 1)
					}
					return nil
				}
			},
			final: event.RunFailed, code: "quota_exceeded",
			check: func(t *testing.T, w *world) {
				if len(w.asked) > 0 || len(w.booked) > 0 {
					t.Errorf("asked %v, booked %v", w.asked, w.booked)
				}
			},
		},
		{
			name:   "a tool rate is waited for, and what happened before is kept meanwhile",
			script: []turn{{calls: []model.ToolCall{call("tool.echo", "{}")}}, {text: "ok"}},
			set: func(w *world) {
				tries := 0
				w.refuse = func(_ *world, e *loop.Action) error {
					if tries++; e.ToolCall && tries < 6 {
						return limited
					}
					return nil
				}
			},
			final: event.RunCompleted,
			check: func(t *testing.T, w *world) {
				if len(w.waits) == 0 || w.waits[0] != 5*time.Second {
					t.Errorf("waits %v", w.waits)
				}
				if !slices.Equal(w.appends[1], []event.Type{event.ModelCompleted, event.StepCompleted}) {
					t.Errorf("second append %v", w.appends[1])
				}
			},
		},
		{
			name:   "a tool rate beyond the deadline is the model's to hear",
			script: []turn{{calls: []model.ToolCall{call("tool.echo", "{}")}}, {text: "ok"}},
			set: func(w *world) {
				w.refuse = func(_ *world, e *loop.Action) error {
					if e.ToolCall {
						return fault.New(fault.RateLimited, "much later").After(time.Hour)
					}
					return nil
				}
			},
			final: event.RunCompleted,
			check: func(t *testing.T, w *world) {
				if p := w.payload(event.ToolCallCompleted, 0); p["status"] != "error" || p["error"].(map[string]any)["code"] != "rate_limited" {
					t.Error(p)
				}
				if len(w.ran) > 0 {
					t.Error("the tool ran")
				}
			},
		},
		{
			name: "without the scope every tool is denied", script: []turn{{calls: []model.ToolCall{call("tool.echo", "{}")}}, {text: "ok"}},
			set: func(w *world) { w.plan.MayInvoke = false }, final: event.RunCompleted,
			check: func(t *testing.T, w *world) {
				if p := w.payload(event.ToolCallCompleted, 0); p["status"] != "denied" || p["error"].(map[string]any)["code"] != "forbidden" || p["output"] != nil {
					t.Error(p)
				}
				if len(w.ran) > 0 {
					t.Error("the tool ran")
				}
			},
		},
		{
			name: "the deadline cuts an answer off", script: []turn{{fails: []error{unavailable()}}},
			set: func(w *world) {
				w.during = func(w *world, verb loop.ActionKind, in *loop.Outcome) {
					if verb == loop.CallModel {
						w.now = w.plan.Deadline
						in.Now, in.Expired, in.Interrupted = w.now, true, true
					}
				}
			},
			final: event.RunFailed, code: "timeout",
			check: func(t *testing.T, w *world) {
				if got := w.payload(event.RunFailed, 0)["error"].(map[string]any)["details"].(map[string]any)["timeout_ms"]; got != 60000.0 {
					t.Errorf("timeout_ms = %v", got)
				}
			},
		},
		{
			name: "a cancel during a model call", script: []turn{{fails: []error{unavailable()}}},
			set:   cancelDuring(loop.CallModel),
			final: event.RunCanceled,
			check: func(t *testing.T, w *world) {
				if by := w.payload(event.RunCanceled, 0)["by"]; by != "usr_a" {
					t.Errorf("by = %v", by)
				}
			},
		},
		{
			name: "a cancel during a tool call", script: []turn{{calls: []model.ToolCall{call("tool.mail", "{}")}}},
			set: cancelDuring(loop.CallTool), final: event.RunCanceled,
		},
		{
			name: "an end that the journal refuses is tried barely", script: []turn{{text: "ok"}},
			set: func(w *world) {
				w.refuse = func(_ *world, e *loop.Action) error {
					if e.Entries[len(e.Entries)-1].Type == event.RunCompleted {
						return fault.New(fault.Internal, "command panicked")
					}
					return nil
				}
			},
			final: event.RunFailed, code: "internal_error",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t, c.script...)
			if c.set != nil {
				c.set(w)
			}
			if _, err := w.live(1); err != nil {
				t.Fatal(err)
			}
			if c.code != "internal_error" { // the minimal end leaves open what it could not record
				w.whole()
			}
			if got := w.types()[len(w.journal)-1]; got != c.final {
				t.Fatalf("ended with %s, want %s", got, c.final)
			}
			if c.final == event.RunFailed {
				if got := w.payload(event.RunFailed, 0)["error"].(map[string]any)["code"]; got != c.code {
					t.Errorf("code %v, want %s", got, c.code)
				}
			}
			if c.check != nil {
				c.check(t, w)
			}
		})
	}
}

func cancelDuring(verb loop.ActionKind) func(*world) {
	return func(w *world) {
		w.during = func(w *world, v loop.ActionKind, in *loop.Outcome) {
			if v == verb && !slices.Contains(w.types(), event.CancelRequested) {
				w.outside(event.CancelRequested, `{"by":"usr_a"}`)
				in.Signaled, in.Interrupted, in.Err = true, true, fmt.Errorf("cut off")
			}
		}
	}
}
