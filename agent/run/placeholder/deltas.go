package placeholder

import (
	"bytes"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/model/policy"
)

// Deltas restores values in the partial answers that one relay passes on. The zero value is ready.
type Deltas struct {
	// joined restores an answer as the continuation of the earlier ones, because a reader may join
	// them. alone restores it as the journal does, and is nil for the first answer.
	joined, alone *policy.PeerStream
	// stored is what alone has released, and joined hasn't yet.
	stored []byte
	// open is set from the start of a model call to the next event. Outside of that, it isn't known
	// what readers have before a piece, so pieces are dropped.
	open bool
	last event.Delta // the latest piece of the answer
	sent int         // bytes of the answer
}

// Push passes on what can be released after a piece.
func (d *Deltas) Push(piece event.Delta, send func(event.Delta)) {
	if d.open {
		d.last = piece
		d.release(piece.Text, false, send)
	}
}

// Interrupt drops the rest of the present answer, of which a piece may be missing. That includes what
// is held back, which could be half a placeholder.
func (d *Deltas) Interrupt() { d.open = false }

// Follow takes note of the next event of the journal, before that is appended.
func (d *Deltas) Follow(next event.Type, answers *policy.PeerAnswers, send func(event.Delta)) {
	if d.open && next == event.ModelCompleted {
		d.release("", true, send)
	}

	d.open = next == event.ModelRequested
	if !d.open {
		return
	}

	answers = answers.Within(state.MaxPayload)
	if d.joined == nil {
		d.joined = policy.NewPeerStream()
	} else {
		d.alone = policy.NewPeerStream()
		d.alone.Begin(answers)
	}

	d.joined.Begin(answers)
	d.stored = nil
	d.sent = 0
}

func (d *Deltas) release(piece string, final bool, send func(event.Delta)) {
	text := d.joined.Push(piece, final)
	d.sent += len(text)

	tooLong := d.sent+d.joined.Waiting() > state.MaxPayload // for any answer in the journal
	if tooLong || !d.matchesJournal(piece, final, text) {
		d.joined.Withdraw()
		d.open = false
		return
	}

	if text != "" {
		d.last.Text = text
		send(d.last)
	}
}

// matchesJournal reports whether the journal's answer will continue with text, which was released
// after piece. It won't if an address of an earlier answer has kept a value from being restored.
func (d *Deltas) matchesJournal(piece string, final bool, text string) (matches bool) {
	if d.alone == nil {
		return true
	}

	d.stored = append(d.stored, d.alone.Push(piece, final)...)
	d.stored, matches = bytes.CutPrefix(d.stored, []byte(text))
	return matches
}
