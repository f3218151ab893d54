package run

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/negotiation"
)

// withTerms returns frames for a run's origin, with the terms of this cluster's offer in run.started.
// The origin charges by them. In the journal of a run that was passed on, the event has those of the
// next organisation, and a withheld one has none. terms may be nil.
func withTerms(frames []byte, terms *negotiation.Terms) ([]byte, error) {
	if terms == nil || !bytes.Contains(frames, []byte(event.RunStarted)) {
		return frames, nil
	}
	own, err := json.Marshal(terms)
	if err != nil {
		return nil, err
	}
	replace := func(v *event.View) (json.RawMessage, error) {
		if event.Type(v.Type) != event.RunStarted {
			return v.Payload, nil
		}
		members, err := rawjson.Members(v.Payload)
		members = slices.DeleteFunc(members, func(m rawjson.Member) bool { return m.Name == "terms" })
		return rawjson.Object(append(members, rawjson.Member{Name: "terms", Value: own})), err
	}
	var out []byte
	for frame := range bytes.SplitAfterSeq(frames, []byte("\n\n")) { // ReplacePayloads would drop the deltas
		if bytes.HasPrefix(frame, []byte("id: ")) && bytes.Contains(frame, []byte(event.RunStarted)) {
			if frame, err = event.ReplacePayloads(frame, replace); err != nil {
				return nil, err
			}
		}
		out = append(out, frame...)
	}
	return out, nil
}
