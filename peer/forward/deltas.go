package forward

import (
	"encoding/json"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/placeholder"
)

// deltaRelay passes on the partial answers of one run, each with its offset in the model call's text. It
// stops for the rest of a call wherever it may have missed a part.
type deltaRelay struct {
	send func(event.Delta) // nil if nobody wants deltas
	// received and sent are bytes of the present model call. They differ if values are restored.
	received, sent int
	// hadText says that a delta of any of the run's model calls has arrived.
	hadText bool
	// justAccepted says that the next stream is opened as the run begins.
	justAccepted bool
	// joining says that the stream was opened later, and has had no delta yet. An executor without
	// offsets then replays the stored events, and continues with whichever delta is the next.
	joining bool
	// interrupted says that a part of the present model call may be missing.
	interrupted bool
	// values restores the answers of a run that was offered with placeholders. It outlasts a stream,
	// because the executor can cut one in the middle of a URL.
	values placeholder.Deltas
}

// deltaFrame is what a relay reads of a frame that has no event of the journal.
type deltaFrame struct {
	Event struct {
		Type     event.Type  `json:"type"`
		TenantID string      `json:"tenant_id"`
		RunID    string      `json:"run_id"`
		StepID   string      `json:"step_id"`
		Trace    event.Trace `json:"trace"`
		Payload  struct {
			ModelRef string `json:"model_ref"`
			Text     string `json:"text"`
			Offset   *int   `json:"offset"` // optional in the contract
		} `json:"payload"`
	} `json:"event"`
}

// beginStream must be called before each attempt to open a stream.
func (d *deltaRelay) beginStream(send func(event.Delta)) {
	d.send = send
	d.joining = !d.justAccepted
	d.justAccepted = false

	if d.received > 0 {
		d.interrupt()
	}
}

func (d *deltaRelay) interrupt() {
	d.interrupted = true
	d.values.Interrupt()
}

// follow takes note of the next event of the journal, before that is appended.
func (d *deltaRelay) follow(fwd *outbound.Forward, next event.Type) {
	if fwd.Values != nil && d.send != nil {
		d.values.Follow(next, fwd.Answers.PeerAnswers, d.pass)
	}

	if next == event.ModelRequested {
		d.received, d.sent = 0, 0
		d.interrupted = false
	}
}

// add passes on the delta in data, which follows the event with the sequence after. theirs names the run
// as the executor does. Deltas aren't part of the journal, so a malformed one doesn't end the run.
func (d *deltaRelay) add(fwd *outbound.Forward, theirs *event.Head, after uint64, data []byte) {
	if d.send == nil {
		return
	}

	var frame deltaFrame
	err := json.Unmarshal(data, &frame)
	e := &frame.Event
	if e.Type != event.ModelDelta { // the protocol may gain other kinds of frames
		return
	}

	d.hadText = true

	wellFormed := err == nil && e.TenantID == theirs.TenantID && e.RunID == theirs.RunID
	continues := d.continuesAt(e.Payload.Offset)
	d.joining = false
	if !wellFormed || !continues {
		d.interrupt()
		return
	}

	d.received += len(e.Payload.Text)
	piece := event.Delta{
		TenantID: fwd.TenantID, AgentID: fwd.AgentID, RunID: fwd.RunID, Traceparent: fwd.Traceparent,
		StepID: clip(e.StepID), SpanID: clip(e.Trace.SpanID),
		ModelRef: clip(e.Payload.ModelRef), Text: e.Payload.Text, After: after,
	}
	if fwd.Values != nil {
		d.values.Push(piece, d.pass)
		return
	}
	d.pass(piece)
}

// continuesAt reports whether a delta with this offset directly follows those that were passed on.
func (d *deltaRelay) continuesAt(offset *int) bool {
	switch {
	case d.interrupted:
		return false
	case offset == nil:
		return !d.joining
	}
	return *offset == d.received
}

func (d *deltaRelay) pass(piece event.Delta) {
	piece.Offset = d.sent
	d.sent += len(piece.Text)
	d.send(piece)
}
