package event

import (
	"iter"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/internal/field"
	"github.com/nexixai/agentos/storage"
)

// MaxPacked is the largest number of events in a Pack.
const MaxPacked = 64

// packFormat is the first byte of an encoded Pack. No envelope begins with it.
const packFormat = 1

// A Pack is the stored form of consecutive events of one run that were appended at the same time.
// It has their common fields once, and is stored under the Key of its last event. A stored envelope
// thus behaves like a pack of one event, and a journal may contain both.
type Pack struct {
	Head   Head
	Time   time.Time
	Events []Draft // at most MaxPacked
}

// Encode returns the value to store.
func (p *Pack) Encode() []byte {
	size := 256
	for i := range p.Events {
		size += 128 + len(p.Events[i].Payload)
	}
	b := field.Uint(make([]byte, 0, size), packFormat)
	b = field.Uint(b, uint64(len(p.Events)))
	b = field.Int(b, p.Time.UnixMilli())
	for _, s := range [...]string{p.Head.TenantID, p.Head.AgentID, p.Head.RunID, p.Head.Traceparent} {
		b = field.String(b, s)
	}
	for i := range p.Events {
		d := &p.Events[i]
		for _, s := range [...]string{d.ID, string(d.Type), d.StepID, d.SpanID} {
			b = field.String(b, s)
		}
		b = field.Bytes(b, d.Payload)
	}
	return field.Uint(b, packFormat) // shows that the value is complete
}

// decodePack decodes a value whose last event has this sequence. The payloads refer to the value.
func decodePack(value []byte, last uint64) (p Pack, ok bool) {
	in := field.Read(value)
	if in.Uint() != packFormat {
		return p, false
	}
	n := in.Uint()
	if n == 0 || n > min(MaxPacked, last) {
		return p, false
	}
	p.Time = time.UnixMilli(in.Int())
	p.Head = Head{TenantID: in.String(), AgentID: in.String(), RunID: in.String(), Traceparent: in.String()}
	p.Events = make([]Draft, n)
	for i := range p.Events {
		p.Events[i] = Draft{
			ID: in.String(), Type: Type(in.String()), StepID: in.String(), SpanID: in.String(), Payload: in.Bytes(),
		}
	}
	return p, in.Uint() == packFormat
}

// Unpack returns the sequences and envelopes of the events in one record of a journal. An envelope
// is valid until the next one is yielded. A damaged pack is yielded as it is, so that readers fail
// on it as they do on a damaged envelope. A key outside of journals has no events.
func Unpack(key string, value []byte) iter.Seq2[uint64, []byte] {
	return func(yield func(uint64, []byte) bool) {
		if _, last, ok := splitKey(key); ok {
			unpack(value, 1, last, yield)
		}
	}
}

// unpack yields the events from sequence from on in a value whose last event has the sequence last.
// It returns false if yield has.
func unpack(value []byte, from, last uint64, yield func(uint64, []byte) bool) bool {
	p, ok := decodePack(value, last)
	if !ok {
		return yield(last, value)
	}
	first := last + 1 - uint64(len(p.Events))
	envelope := make([]byte, 0, 512+len(value))
	for n := max(from, first); n <= last; n++ {
		envelope = AppendEnvelope(envelope[:0], &p.Head, &p.Events[n-first], n, p.Time)
		if !yield(n, envelope) {
			return false
		}
	}
	return true
}

// Get returns the envelope of one event, or nil if the journal doesn't have it. The caller must not
// modify it.
func Get(r storage.Reader, tenantID, runID string, sequence uint64) (envelope []byte, err error) {
	err = Read(r, tenantID, runID, sequence, sequence, func(_ uint64, found []byte) bool {
		envelope = found
		return false
	})
	return envelope, err
}

// Read calls visit for the events with the sequences from to to, in order, until it returns
// false. Missing events are skipped. An envelope is valid until the next call of visit.
//
// Read looks up single keys, because most journals are short, and a scan has to search every table
// of the storage engine.
func Read(r storage.Reader, tenantID, runID string, from, to uint64, visit func(uint64, []byte) bool) error {
	tail, err := readBackwards(r, tenantID, runID, from, to)
	if err != nil || tail != nil {
		for _, one := range slices.Backward(tail) {
			if !unpack(one.value, from, one.last, visit) {
				break
			}
		}
		return err
	}
	next := from
	for last := from; next <= to && last-next < MaxPacked && last <= maxSequence; last++ {
		value, err := r.Get(Key(tenantID, runID, last))
		if err != nil {
			return err
		}
		if value != nil && !unpack(value, next, last, func(sequence uint64, envelope []byte) bool {
			next = sequence + 1
			return sequence <= to && visit(sequence, envelope) && next <= to
		}) {
			break
		}
	}
	return nil
}

// A record is a stored envelope or pack, with the sequence of its last event.
type record struct {
	last  uint64
	value []byte
}

// readBackwards returns the records of a few events, newest first. Each says where the one before it
// ends, so no lookup misses. It returns nil if to isn't the end of a record, or if one is missing.
func readBackwards(r storage.Reader, tenantID, runID string, from, to uint64) (records []record, err error) {
	if from == 0 || to <= from || to-from >= MaxPacked || to > maxSequence {
		return nil, nil
	}
	for last := to; last >= from; {
		value, err := r.Get(Key(tenantID, runID, last))
		if err != nil || value == nil {
			return nil, err
		}
		records = append(records, record{last, value})
		events := uint64(1)
		if in := field.Read(value); in.Uint() == packFormat {
			events = min(max(in.Uint(), 1), last)
		}
		last -= events
	}
	return records, nil
}
