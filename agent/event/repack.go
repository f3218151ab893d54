package event

import (
	"bytes"
	"iter"
	"time"
)

// Repack returns the records in which to store a journal's envelopes, the first of which has the
// sequence after+1, each with the sequence of its last event. Events with the same time share a Pack,
// as they do at their executor. An envelope that a pack wouldn't reproduce byte for byte stays as it is.
func Repack(envelopes [][]byte, after uint64) iter.Seq2[uint64, []byte] {
	return func(yield func(uint64, []byte) bool) {
		var p Pack
		flush := func(end int) bool { // p has the envelopes before this index
			switch len(p.Events) {
			case 0:
				return true
			case 1:
				return yield(after+uint64(end), envelopes[end-1])
			}
			return yield(after+uint64(end), p.Encode())
		}
		rebuilt, open := make([]byte, 0, 1024), false // open: p may take more events
		for i, raw := range envelopes {
			v, _ := scanCanonical(raw) // whatever can't be read isn't reproduced
			at, _ := time.Parse(timeFormat, string(v.Time))
			head := Head{string(v.TenantID), string(v.AgentID), string(v.RunID), string(v.Traceparent)}
			d := Draft{ID: string(v.ID), Type: Type(v.Type), StepID: string(v.StepID), SpanID: string(v.SpanID), Payload: v.Payload}
			rebuilt = AppendEnvelope(rebuilt[:0], &head, &d, after+uint64(i)+1, at)
			exact := bytes.Equal(rebuilt, raw)
			if !open || !exact || head != p.Head || !at.Equal(p.Time) {
				if !flush(i) {
					return
				}
				p = Pack{Head: head, Time: at, Events: p.Events[:0]}
			}
			p.Events = append(p.Events, d)
			open = exact && len(p.Events) < MaxPacked
		}
		flush(len(envelopes))
	}
}
