package event

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"slices"
	"strconv"
	"time"

	"github.com/nexixai/agentos/agent/payload"
)

// Head holds what all events of one run have in common.
type Head struct {
	TenantID, AgentID, RunID string
	// Traceparent is that of the run (W3C Trace Context, version 00).
	Traceparent string
}

// AppendEnvelope appends the envelope of d, with the given sequence, on a single line. d.Payload must be a JSON object without
// line breaks. A delta has neither an id nor a sequence.
func AppendEnvelope(b []byte, h *Head, d *Draft, sequence uint64, at time.Time) []byte {
	e := Envelope{
		ID: d.ID, Sequence: sequence, Time: at.UTC().Format(timeFormat), Type: d.Type, TenantID: h.TenantID, AgentID: h.AgentID, RunID: h.RunID,
		Trace: Trace{Traceparent: h.Traceparent, SpanID: d.SpanID}, Payload: d.Payload,
	}
	if d.StepID != "" {
		e.StepID = &d.StepID
	}
	if d.SpanID == "" {
		e.Trace.SpanID = SpanOf(h.Traceparent)
	}
	return e.append(b)
}

// append appends e in the form that journals and streams have. It is written by hand because the payload of an event from another
// organisation stays as it is, byte for byte.
func (e *Envelope) append(b []byte) []byte {
	member := func(name, value string) {
		b = payload.AppendString(append(b, name...), value)
	}
	if e.ID == "" {
		b = append(b, `{"event":{"sequence":null`...)
	} else {
		member(`{"event":{"event_id":`, e.ID)
		b = strconv.AppendUint(append(b, `,"sequence":`...), e.Sequence, 10)
	}
	member(`,"time":`, e.Time)
	member(`,"type":`, string(e.Type))
	member(`,"tenant_id":`, e.TenantID)
	member(`,"agent_id":`, e.AgentID)
	member(`,"run_id":`, e.RunID)
	if e.StepID == nil {
		b = append(b, `,"step_id":null`...)
	} else {
		member(`,"step_id":`, *e.StepID)
	}
	member(`,"trace":{"traceparent":`, e.Trace.Traceparent)
	member(`,"span_id":`, e.Trace.SpanID)
	b = append(b, `},"payload":`...)
	if len(e.Payload) == 0 {
		b = append(b, "{}"...)
	}
	return append(append(b, e.Payload...), "}}"...)
}

// SpanOf returns the parent id in a traceparent, or "" if there is none.
func SpanOf(traceparent string) string {
	const at = len("00-") + 32 + len("-")
	if len(traceparent) < at+16 {
		return ""
	}
	return traceparent[at : at+16]
}

// NewTraceparent returns a traceparent of a new trace (W3C Trace Context).
func NewTraceparent() string {
	var b [24]byte
	_, _ = rand.Read(b[:])        // never fails: it crashes the process instead
	b[0], b[16] = b[0]|1, b[16]|1 // neither the trace nor the span may be all zero
	return "00-" + hex.EncodeToString(b[:16]) + "-" + hex.EncodeToString(b[16:]) + "-01"
}

// WithSpan returns a traceparent of the same trace whose parent is the given span.
func WithSpan(traceparent, span string) string {
	former := SpanOf(traceparent)
	if former == "" {
		return traceparent
	}
	at := len("00-") + 32 + len("-")
	return traceparent[:at] + span + traceparent[at+len(former):]
}

// timeFormat is RFC 3339 with milliseconds. Times are in UTC.
const timeFormat = "2006-01-02T15:04:05.000Z"

// Heartbeat is the SSE comment that keeps an idle stream open.
const Heartbeat = ": heartbeat\n\n"

// appendFrame appends one event as an SSE frame. data is a stored envelope, on a single line.
func appendFrame(b []byte, sequence uint64, data []byte) []byte {
	b = append(b, "id: "...)
	b = strconv.AppendUint(b, sequence, 10)
	b = append(b, "\nevent: agentos.event\ndata: "...)
	b = append(b, data...)
	return append(b, "\n\n"...)
}

// appendGap appends the frame that tells a reader which events are no longer available.
func appendGap(b []byte, runID string, from, to uint64) []byte {
	b = append(b, `event: agentos.gap`+"\n"+`data: {"gap":{"run_id":`...)
	b = payload.AppendString(b, runID)
	b = append(b, `,"from_sequence":`...)
	b = strconv.AppendUint(b, from, 10)
	b = append(b, `,"to_sequence":`...)
	b = strconv.AppendUint(b, to, 10)
	return append(b, `,"reason":"retention"}}`+"\n\n"...)
}

// appendDelta appends d as a frame without an id.
func appendDelta(b []byte, d *Delta, at time.Time) []byte {
	head := Head{TenantID: d.TenantID, AgentID: d.AgentID, RunID: d.RunID, Traceparent: d.Traceparent}
	text := make([]byte, 0, 64+len(d.ModelRef)+len(d.Text)) // a payload.ModelDelta, without reflection
	text = payload.AppendString(append(text, `{"model_ref":`...), d.ModelRef)
	text = payload.AppendString(append(text, `,"text":`...), d.Text)
	text = strconv.AppendInt(append(text, `,"offset":`...), int64(d.Offset), 10)
	text = append(text, '}')

	b = append(b, "event: agentos.event\ndata: "...)
	b = AppendEnvelope(b, &head, &Draft{Type: ModelDelta, StepID: d.StepID, SpanID: d.SpanID, Payload: text}, 0, at)
	return append(b, "\n\n"...)
}

// RenameDelta returns a frame that appendDelta has written with another model_ref. ok is false for
// any other frame. The two separators can't occur inside a JSON string, where quotes are escaped.
func RenameDelta(frame []byte, modelRef string) (renamed []byte, ok bool) {
	const begin, end = `{"model_ref":`, `,"text":`
	head, rest, _ := bytes.Cut(frame, []byte(begin))
	_, tail, ok := bytes.Cut(rest, []byte(end))
	if !ok || !bytes.HasPrefix(frame, []byte("event: agentos.event\n")) {
		return nil, false
	}
	return slices.Concat(head, payload.AppendString([]byte(begin), modelRef), []byte(end), tail), true
}
