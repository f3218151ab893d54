package event_test

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
)

// Deltas that closely follow others are delivered together. Nothing else is delayed.
func TestCursor_CoalescesDeltas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mustStage(t, event.Options{})
		defer s.close()
		s.must(t, "run_1", 1, 1, false)
		c := s.mustFollow(t, "run_1", 1)
		defer c.Close()
		call := s.modelCall(1)
		send := func(texts ...string) {
			for _, text := range texts {
				call.write(text)
				synctest.Wait()
			}
		}
		check := func(name string, deltas int, delay time.Duration, produce func()) {
			began, batches := time.Now(), make(chan event.Batch, 1)
			go func() {
				b, _ := c.Next(t.Context())
				batches <- b
			}()
			synctest.Wait()
			produce()
			got := bytes.Count((<-batches).Frames, []byte(event.ModelDelta))
			if got != deltas || time.Since(began) != delay {
				t.Errorf("%s: %d deltas after %v, want %d after %v", name, got, time.Since(began), deltas, delay)
			}
		}
		check("the first", 1, 0, func() { send("a") })
		check("a burst", 3, time.Millisecond, func() { send("b", "c", "d") })
		check("an event", 1, 0, func() { send("g"); s.must(t, "run_1", 2, 2, false) })
		call = s.modelCall(2)
		check("the first after an event", 1, 0, func() { send("h") })
		for range 2000 {
			defer s.mustFollow(t, "run_1", 2).Close()
		}
		check("the last of a quiet node", 1, time.Millisecond, func() { send("i") })
		check("a busy node", 2, 50*time.Millisecond, func() { send("j", "k") })
	})
}

func TestHub_DeltaAllocations(t *testing.T) {
	s := mustStage(t, event.Options{})
	defer s.close()
	s.must(t, "run_1", 1, 1, false)
	defer s.mustFollow(t, "run_1", 1).Close()
	call := s.modelCall(1)
	if n := testing.AllocsPerRun(1000, func() { call.write(" word") }); n > 3 {
		t.Errorf("a delta takes %v allocations", n)
	}
}
