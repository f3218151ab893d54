package loop_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/loop"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// wall records what runs are waiting for.
type wall struct {
	mu    sync.Mutex
	notes []service.Wait
	stuck bool // notes block until it is too late
}

func (w *wall) RecordWait(ctx context.Context, one service.Wait) error {
	if w.stuck {
		<-ctx.Done()
		return ctx.Err()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.notes = append(w.notes, one)
	return nil
}

// limitedFor rejects tool calls with the given Retry-After values, one after another.
func limitedFor(after ...time.Duration) func(a *service.Append) error {
	return func(a *service.Append) error {
		if !a.ToolCall || len(after) == 0 {
			return nil
		}
		next := after[0]
		after = after[1:]
		return fault.New(fault.RateLimited, "slow down").With("limit", "tool_calls_per_minute").After(next)
	}
}

// TestRuntime_tellsWaits: long waits are reported, with the limit and the time; short ones cost no write.
func TestRuntime_tellsWaits(t *testing.T) {
	const short, long = 400 * time.Millisecond, 5 * time.Second
	for name, c := range map[string]struct {
		after []time.Duration
		want  []time.Duration // from the start of the run to the end of each reported wait
	}{
		"a short wait":              {after: []time.Duration{short}},
		"a long wait":               {after: []time.Duration{long}, want: []time.Duration{long}},
		"two long waits":            {after: []time.Duration{long, long}, want: []time.Duration{long, 2 * long}},
		"many short ones are long":  {after: []time.Duration{short, short, short, short, short}, want: []time.Duration{3 * short}},
		"a short one after a long ": {after: []time.Duration{long, short}, want: []time.Duration{long}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h, notes := newFakeNode(t), &wall{}
				h.refuse = limitedFor(c.after...)
				h.start(t, func(o *loop.Options) { o.Waits = notes })
				began := time.Now()
				rec := h.create("/call tool.echo {}\n/say ok", run.RunOptions{})
				<-rec.final
				if rec.err != nil {
					t.Fatalf("%+v", rec.err)
				}
				if len(notes.notes) != len(c.want) {
					t.Fatalf("told %+v, want %d", notes.notes, len(c.want))
				}
				for i, one := range notes.notes {
					if got := one.Until.Sub(began).Round(time.Millisecond); got != c.want[i] {
						t.Errorf("until %v, want %v", got, c.want[i])
					}
					// created, started, the model's step and its end
					if one.For != run.ForQuota || one.Limit != "tool_calls_per_minute" || one.After != 6 || one.RunID != rec.work.RunID || one.Epoch != 1 {
						t.Errorf("told %+v", one)
					}
				}
			})
		})
	}
}

// TestRuntime_tellsModelWaits: the wait before a backend is called again is reported too.
func TestRuntime_tellsModelWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, notes := newFakeNode(t), &wall{}
		failed := false
		h.model = func(context.Context, *model.ChatRequest, func(model.Delta) error) (*model.ChatResult, error) {
			if !failed {
				failed = true
				return nil, fault.New(fault.RateLimited, "overloaded").After(7 * time.Second)
			}
			return &model.ChatResult{Message: model.Message{Role: "assistant", Content: "ok"}}, nil
		}
		h.start(t, func(o *loop.Options) { o.Waits = notes })
		began := time.Now()
		rec := h.create("hi", run.RunOptions{})
		<-rec.final
		if len(notes.notes) != 1 || notes.notes[0].For != run.ForModel || notes.notes[0].Limit != "" || notes.notes[0].Until.Sub(began) < 7*time.Second {
			t.Errorf("told %+v", notes.notes)
		}
	})
}

// TestRuntime_tellsWaitsInVain: if reports aren't accepted, the run still continues in time.
func TestRuntime_tellsWaitsInVain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newFakeNode(t)
		h.refuse = limitedFor(5 * time.Second)
		h.start(t, func(o *loop.Options) { o.Waits = &wall{stuck: true} })
		began := time.Now()
		rec := h.create("/call tool.echo {}\n/say ok", run.RunOptions{})
		<-rec.final
		if took := time.Since(began); rec.err != nil || took != 5*time.Second {
			t.Errorf("took %v: %+v", took, rec.err)
		}
	})
}

// TestState_Step_modelBack: the answer of a model that was away is told to the store, which then lets others go on that wait for theirs.
func TestState_Step_modelBack(t *testing.T) {
	for name, fails := range map[string][]error{"away": {unavailable(), unavailable()}, "there": nil} {
		w := newWorld(t, turn{text: "done", fails: fails})
		told := 0
		w.refuse = func(_ *world, a *loop.Action) error {
			if a.ModelBack {
				told++
			}
			return nil
		}
		if _, err := w.live(1); err != nil {
			t.Fatal(err)
		}
		if want := min(len(fails), 1); told != want {
			t.Errorf("a model that was %s is announced %d times, want %d", name, told, want)
		}
	}
}
