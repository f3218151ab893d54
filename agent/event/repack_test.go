package event_test

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/event"
)

// deviations are edits that take an envelope out of the canonical form, or out of what a pack reproduces.
var deviations = [][2]string{
	{`Z","type"`, `+02:00","type"`},
	{`Z","type"`, `1Z","type"`},
	{`"sequence":`, `"sequence":0`},
	{`"span_id":"`, `"span_id":"\u0041`},
	{`"span_id":"`, `"span_id":"","x":"`},
	{`"traceparent":"`, `"traceparent":"x`},
	{`"payload":`, `"payload": `},
	{`"payload":`, `"payload":{},"type":"other","x":`},
	{`"payload":`, `"payload":{}},"event":{"a":`},
}

func addEnvelopes(f *testing.F) {
	_, envelopes := packed(3, 3, event.RunCompleted)
	f.Add([]byte(envelopes[0]))
	for _, d := range deviations {
		f.Add([]byte(strings.Replace(envelopes[0], d[0], d[1], 1)))
	}
}

// The one-pass scanner accepts nothing that the general one refuses or reads differently. A leading space
// selects the general one.
func FuzzScan_Canonical(f *testing.F) {
	addEnvelopes(f)
	f.Fuzz(func(t *testing.T, raw []byte) {
		got, err := event.Scan(raw)
		want, wantErr := event.Scan(append([]byte(" "), raw...))
		if (err == nil) != (wantErr == nil) || err == nil && !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v; want %+v, %v", raw, got, err, want, wantErr)
		}
	})
}

// Whatever an executor has sent comes back byte for byte, and its neighbours are still packed.
func FuzzRepack(f *testing.F) {
	addEnvelopes(f)
	f.Fuzz(func(t *testing.T, raw []byte) {
		if !bytes.HasPrefix(raw, []byte("{")) {
			return
		}
		_, texts := packed(2, 100, event.RunCompleted)
		var want, got [][]byte
		for _, text := range texts {
			want = append(want, []byte(text))
		}
		want[1] = raw
		records := 0
		for last, value := range event.Repack(want, 1) {
			records++
			for sequence, envelope := range event.Unpack(event.Key(head.TenantID, head.RunID, last), value) {
				if got = append(got, bytes.Clone(envelope)); sequence != uint64(len(got)+1) {
					t.Fatalf("event %d is stored as %d", len(got)+1, sequence)
				}
			}
		}
		if !slices.EqualFunc(got, want, bytes.Equal) || records > 4 {
			t.Errorf("%d records; %s came back as %s", records, raw, got[1])
		}
	})
}
