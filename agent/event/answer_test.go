package event_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/tests/seed"
)

// modelCall writes the fragments of one answer of run_1.
type modelCall struct {
	hub  *event.Hub
	next event.Delta
}

func (s *stage) modelCall(after uint64) *modelCall {
	return &modelCall{s.hub, event.Delta{TenantID: head.TenantID, RunID: "run_1", After: after}}
}

func (c *modelCall) write(text string) {
	c.next.Text = text
	c.hub.Delta(c.next)
	c.next.Offset += len(text)
}

// texts are streamed answers, by the sequence of the event before them.
type texts map[uint64]string

// textReader joins the deltas that a cursor returns.
type textReader struct {
	*event.Cursor
	got texts
}

func (s *stage) textReader(t *testing.T, after uint64) *textReader {
	r := &textReader{s.mustFollow(t, "run_1", after), texts{}}
	t.Cleanup(r.Close)
	return r
}

// catchUp reads everything that is available.
func (r *textReader) catchUp(t *testing.T) {
	t.Helper()
	for {
		last := r.Last()
		b, err := r.Poll(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if len(b.Frames) == 0 {
			return
		}

		for line := range bytes.Lines(b.Frames) {
			if data, isData := bytes.CutPrefix(line, []byte("data: ")); isData {
				last = r.add(t, last, data)
			}
		}
	}
}

// add takes the frame that follows the event last, and returns the sequence of the latest event.
func (r *textReader) add(t *testing.T, last uint64, data []byte) uint64 {
	t.Helper()
	var frame struct {
		Event struct {
			Sequence uint64
			Payload  payload.ModelDelta
		}
	}
	if err := json.Unmarshal(data, &frame); err != nil || len(data) > 64<<10 {
		t.Fatalf("got a frame of %d bytes and %v, want one that an earlier release relays", len(data), err)
	}
	if frame.Event.Sequence > 0 {
		return frame.Event.Sequence
	}

	delta := frame.Event.Payload
	if delta.Offset != len(r.got[last]) {
		t.Fatalf("got the offset %d after event %d, want %d", delta.Offset, last, len(r.got[last]))
	}
	r.got[last] += string(delta.Text)
	return last
}

func (r *textReader) want(t *testing.T, want texts) {
	t.Helper()
	r.catchUp(t)
	if !maps.Equal(r.got, want) {
		t.Errorf("got %.300v, want %.300v", r.got, want)
	}
}

// Readers of any speed get all text in its place, even if the member lags or the window is lost.
func TestDeltas_NoneLost(t *testing.T) {
	random := seed.Rand(t)
	for _, o := range []event.Options{{}, {Window: 1}} {
		s := mustStage(t, o)
		t.Cleanup(s.close)
		s.must(t, "run_1", 1, 1, false)
		readers := []*textReader{s.textReader(t, 0), s.textReader(t, 0), s.textReader(t, 1)}

		want := texts{}
		stored := 1
		for after := 3; after < 60; after += 3 {
			call := s.modelCall(uint64(after))
			for i := range 1 + random.IntN(1000) {
				fragment := fmt.Sprintf("語%d\n\nid: %d\n", i, after)
				call.write(fragment)
				want[uint64(after)] += fragment

				switch n := random.IntN(200); {
				case n < 2 && stored < after:
					stored++
					s.must(t, "run_1", stored, stored, false)
				case n == 2:
					s.Jumped(0)
				case n == 3:
					readers[1].catchUp(t)
				case n > 100:
					readers[0].catchUp(t)
				}
			}
		}

		s.must(t, "run_1", stored+1, 60, true)
		for _, r := range readers {
			r.want(t, want)
			r.Close()
		}
		if held := s.hub.Held(); held != 0 {
			t.Errorf("got %d bytes held without readers, want 0", held)
		}
	}
}

// Whatever happens to a call, a reader has a prefix of its text, and the next call is streamed whole.
func TestDeltas_Prefix(t *testing.T) {
	large := strings.Repeat("語\x01", 50_000)
	for name, c := range map[string]struct {
		disturb func(*modelCall)
		want    string
	}{
		"a lost fragment":      {func(c *modelCall) { c.next.Offset += 4 }, "one "},
		"a repeated beginning": {func(c *modelCall) { c.next.Offset = 0 }, "one "},
		"too much text":        {func(c *modelCall) { c.write(strings.Repeat("a", 1<<20)) }, "one "},
		"a large fragment":     {func(c *modelCall) { c.write(large) }, "one " + large + "two three"},
	} {
		t.Run(name, func(t *testing.T) {
			s := mustStage(t, event.Options{})
			defer s.close()
			s.must(t, "run_1", 1, 2, false)
			r := s.textReader(t, 0)

			call := s.modelCall(2)
			call.write("one ")
			c.disturb(call)
			call.write("two ")
			call.write("three")

			s.must(t, "run_1", 3, 4, false)
			s.modelCall(4).write("next")
			call.write("of a former worker")
			r.want(t, texts{2: c.want, 4: "next"})
		})
	}
}

// A reader that comes during a call gets its beginning, unless it may have had a part already.
func TestDeltas_LateReaders(t *testing.T) {
	s := mustStage(t, event.Options{})
	defer s.close()

	call := s.modelCall(2)
	call.write("one ") // before this member knows the run
	s.must(t, "run_1", 1, 2, false)

	late, resumed, filtered := s.textReader(t, 0), s.textReader(t, 2), s.textReader(t, 0)
	filtered.Filter(func(context.Context, []byte) ([]byte, error) { return nil, nil })
	filtered.catchUp(t)
	filtered.Filter(nil)

	call.write("two")
	s.must(t, "run_1", 3, 4, false)
	afterCall := s.textReader(t, 0)
	s.modelCall(4).write("next")

	late.want(t, texts{2: "one two", 4: "next"})
	for _, r := range []*textReader{resumed, filtered, afterCall} {
		r.want(t, texts{4: "next"})
	}
}

// A reader that gets none of a long call's deltas would otherwise take the stream for dead.
func TestDeltas_HeartbeatWhileSkipping(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mustStage(t, event.Options{Heartbeat: 3 * time.Second})
		defer s.close()
		s.must(t, "run_1", 1, 2, false)
		call := s.modelCall(2)
		call.write("one")

		r := s.textReader(t, 2)
		time.AfterFunc(2*time.Second, func() { call.write("two") })

		began := time.Now()
		b, err := r.Next(t.Context())
		if err != nil || string(b.Frames) != event.Heartbeat || time.Since(began) != 3*time.Second {
			t.Errorf("got %q and %v after %v, want a heartbeat after 3s", b.Frames, err, time.Since(began))
		}
	})
}
