package event

import (
	"bytes"
	"context"
	"encoding/json"
)

// Filter turns a batch of frames into those that a reader gets. It must not modify frames.
type Filter func(ctx context.Context, frames []byte) ([]byte, error)

// Filter makes f the last step for everything that the cursor returns from now on.
func (c *Cursor) Filter(f Filter) { c.filter = f }

// ReplacePayloads returns frames in which each stored event has the payload that replace returns
// for it. Deltas are dropped. If nothing else is left, the result is a heartbeat, so that the reader
// doesn't take a long answer for silence.
func ReplacePayloads(frames []byte, replace func(*View) (json.RawMessage, error)) ([]byte, error) {
	var out []byte
	for frame := range bytes.SplitAfterSeq(frames, []byte("\n\n")) {
		_, data, isEvent := bytes.Cut(frame, []byte("event: agentos.event\ndata: "))
		if !isEvent {
			out = append(out, frame...)
			continue
		}
		if !bytes.HasPrefix(frame, []byte("id: ")) {
			continue
		}
		v, err := ScanOwn(bytes.TrimSuffix(data, []byte("\n\n")))
		if err != nil {
			return nil, err
		}
		e := v.Envelope()
		if e.Payload, err = replace(&v); err != nil {
			return nil, err
		}
		out = appendFrame(out, v.Sequence, e.append(nil))
	}
	if len(out) == 0 {
		return []byte(Heartbeat), nil
	}
	return out, nil
}
