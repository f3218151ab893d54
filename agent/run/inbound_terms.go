package run

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/storage"
)

// withTerms returns frames for a run's origin with what it charges by: the terms of this cluster's
// offer in run.started, and FeeDueMember in the final event. In the journal of a run that was passed
// on, the events have those of the next organisation, and withheld ones have none.
func (v *originView) withTerms(ctx context.Context, frames []byte) ([]byte, error) {
	if v.inbound.Terms == nil {
		return frames, nil
	}
	frames, err := withMember(frames, "terms", v.inbound.Terms, event.RunStarted)
	if err != nil || !mentions(frames, event.RunFailed, event.RunCanceled) {
		return frames, err
	}
	var fee *bool
	err = v.s.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) (err error) {
		fee, err = v.StatedFee(r)
		return err
	})
	if err != nil {
		return nil, err
	}
	return withMember(frames, FeeDueMember, fee, event.RunFailed, event.RunCanceled)
}

func mentions(frames []byte, types ...event.Type) bool {
	return slices.ContainsFunc(types, func(t event.Type) bool { return bytes.Contains(frames, []byte(t)) })
}

// withMember sets a member in the payloads of the events of some types, or deletes it if value is nil.
func withMember[T any](frames []byte, name string, value *T, types ...event.Type) ([]byte, error) {
	if !mentions(frames, types...) {
		return frames, nil
	}
	own, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	replace := func(v *event.View) (json.RawMessage, error) {
		if !slices.Contains(types, event.Type(v.Type)) {
			return v.Payload, nil
		}
		members, err := rawjson.Members(v.Payload)
		members = slices.DeleteFunc(members, func(m rawjson.Member) bool { return m.Name == name })
		if value != nil {
			members = append(members, rawjson.Member{Name: name, Value: own})
		}
		return rawjson.Object(members), err
	}
	var out []byte
	for frame := range bytes.SplitAfterSeq(frames, []byte("\n\n")) { // ReplacePayloads would drop the deltas
		if bytes.HasPrefix(frame, []byte("id: ")) && mentions(frame, types...) {
			if frame, err = event.ReplacePayloads(frame, replace); err != nil {
				return nil, err
			}
		}
		out = append(out, frame...)
	}
	return out, nil
}
