package event

import (
	"bytes"
	"fmt"
	"slices"
	"unicode/utf8"
)

// maxDeltaText limits the text of one delta. A peer's relay may drop frames of more than
// 64 KiB, and JSON can need six bytes for one.
const maxDeltaText = 8 << 10

// skipEarlierAnswers makes a new cursor omit the deltas of model calls that have ended, and of a call
// within which it resumes: nobody knows how much of that one the reader has. The caller holds t.mu.
func (c *Cursor) skipEarlierAnswers(t *topic) {
	c.deltasFrom = t.head
	if t.answers.length(c.last) > 0 {
		c.deltasFrom = max(c.deltasFrom, c.last+1)
	}
}

// wantsDeltas reports whether the reader gets the deltas that follow its latest event.
func (c *Cursor) wantsDeltas() bool { return c.last >= c.deltasFrom }

// skipIfFiltered omits the rest of a model call of which the filter has dropped deltas. The filter
// could let later ones pass, because a grant can change at any time.
func (c *Cursor) skipIfFiltered(shown []byte) {
	if c.offset > 0 && !bytes.Contains(shown, []byte(`"type":"`+ModelDelta+`"`)) {
		c.deltasFrom = c.last + 1
	}
}

// withDeltas adds the text that the reader doesn't have yet to frames, which has the events after the
// sequence from, up to c.last. It doesn't modify frames.
func (c *Cursor) withDeltas(frames []byte, from uint64) []byte {
	received := c.offset
	if c.last != from {
		c.offset = 0
	}

	var out []byte
	var room [2]answer
	for _, a := range c.takeAnswers(room[:0], from) {
		position, offset := 0, received
		if a.call.After != from {
			position, offset = endOfEvent(frames, a.call.After), 0
		}
		if position < 0 { // retention has removed the event
			continue
		}

		out = append(out, frames[:position]...)
		out = a.appendDeltas(out, offset)
		frames = frames[position:]

		if a.call.After == c.last {
			c.offset = len(a.text)
		}
	}

	if len(out) == 0 {
		return frames
	}
	return append(out, frames...)
}

// takeAnswers appends copies of the answers that follow the events from the given sequence to c.last.
func (c *Cursor) takeAnswers(copies []answer, from uint64) []answer {
	t := c.topic
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, a := range t.answers.list {
		followsEnd := t.final && a.call.After >= t.head
		if max(from, c.deltasFrom) <= a.call.After && a.call.After <= c.last && !followsEnd {
			copies = append(copies, *a)
		}
	}

	if t.readers == 1 {
		t.answers.dropBefore(c.hub, min(c.last, t.head))
	}
	return copies
}

// endOfEvent returns where the frame of the event with this sequence ends, or -1 if frames lacks it.
func endOfEvent(frames []byte, sequence uint64) int {
	id := fmt.Appendf(nil, "id: %d\n", sequence)

	end := 0
	for frame := range bytes.SplitAfterSeq(frames, []byte("\n\n")) {
		end += len(frame)
		if bytes.HasPrefix(frame, id) {
			return end
		}
	}
	return -1
}

// appendDeltas appends the frames for the text from offset on.
func (a *answer) appendDeltas(b []byte, offset int) []byte {
	const usualEnvelope = 448 // bytes

	first, _ := slices.BinarySearch(a.ends, int32(offset+1))
	ends := a.ends[first:]
	b = slices.Grow(b, len(ends)*usualEnvelope+len(a.text)-offset)

	d := a.call
	for _, end := range ends {
		for offset < int(end) {
			d.Text = string(firstDeltaText(a.text[offset:end]))
			d.Offset = offset
			b = appendDelta(b, &d, a.updated)
			offset += len(d.Text)
		}
	}
	return b
}

// firstDeltaText returns as many whole characters of text as fit into one delta.
func firstDeltaText(text []byte) []byte {
	if len(text) <= maxDeltaText {
		return text
	}

	n := maxDeltaText
	for n > maxDeltaText-utf8.UTFMax && !utf8.RuneStart(text[n]) {
		n--
	}
	return text[:n]
}
