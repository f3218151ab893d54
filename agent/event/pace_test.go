package event_test

import (
	"encoding/json"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
)

// A paced reader gets steps together, and no deltas. A question or the end must never wait for the interval.
func TestCursor_Pace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mustStage(t, event.Options{})
		defer s.close()
		s.must(t, "run_1", 1, 1, false)
		c := s.mustFollow(t, "run_1", 1)
		defer c.Close()
		c.Pace(10 * time.Second)

		began := time.Now()
		run := head
		run.RunID = "run_1"
		step, waiting := event.StepStarted, event.RunWaiting
		schedule := []struct {
			second time.Duration
			kind   event.Type
		}{{1, step}, {2, step}, {25, step}, {26, step}, {27, waiting}, {28, step}, {29, event.RunCompleted}}
		for i, e := range schedule {
			sequence := uint64(i + 2)
			envelope := event.AppendEnvelope(nil, &run, &event.Draft{ID: "evt_1", Type: e.kind, Payload: json.RawMessage(`{}`)}, sequence, at)
			time.AfterFunc(e.second*time.Second, func() {
				changes := []write{{event.Key(run.TenantID, run.RunID, sequence), string(envelope)}}
				if _, _, err := s.write.Do(t.Context(), s.Store, "", changes); err != nil {
					t.Error(err)
				}
				s.hub.Delta(event.Delta{TenantID: run.TenantID, RunID: run.RunID, Text: "piece", After: sequence})
			})
		}

		for _, want := range []struct {
			second    time.Duration
			sequences []uint64
		}{{10, []uint64{2, 3}}, {25, []uint64{4}}, {27, []uint64{5, 6}}, {29, []uint64{7, 8}}} {
			b, err := c.Next(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if got := sequences(t, b.Frames); time.Since(began) != want.second*time.Second || !slices.Equal(got, want.sequences) {
				t.Errorf("got %v after %v, want %v after %d s", got, time.Since(began), want.sequences, want.second)
			}
		}
		synctest.Wait()
	})
}
