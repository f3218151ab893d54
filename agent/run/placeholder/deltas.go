package placeholder

import (
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/model/policy"
)

// Deltas restores values in the partial answers that one relay passes on. The zero value is ready.
type Deltas struct {
	stream *policy.PeerStream
	// open is set from the start of a model call to the next event. Outside of that, it isn't known
	// what readers have before a piece, so pieces are dropped.
	open bool
	last event.Delta // the latest piece of the answer
	sent int         // bytes of the answer

	// BySchema says that the run's request has an output schema.
	BySchema bool
}

// Push passes on what can be released after a piece.
func (d *Deltas) Push(piece event.Delta, send func(event.Delta)) {
	if d.open {
		d.last = piece
		d.release(d.stream.Push(piece.Text, false), send)
	}
}

// Follow takes note of the next event of the journal, before that is appended. t is the run's table.
func (d *Deltas) Follow(next event.Type, t *Table, send func(event.Delta)) {
	if d.open && next == event.ModelCompleted {
		d.release(d.stream.Push("", true), send)
	}

	d.open = next == event.ModelRequested
	if !d.open {
		return
	}

	if d.stream == nil {
		d.stream = policy.NewPeerStream()
	}
	d.stream.Begin(policy.NewPeerAnswers(t.Key, t.Values()).BySchema(d.BySchema).Within(state.MaxPayload))
	d.sent = 0
}

func (d *Deltas) release(text string, send func(event.Delta)) {
	d.sent += len(text)
	if d.sent+d.stream.Waiting() > state.MaxPayload { // no answer in the journal is that long
		d.open = false
		return
	}

	if text != "" {
		d.last.Text = text
		send(d.last)
	}
}
