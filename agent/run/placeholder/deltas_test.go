package placeholder_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run/placeholder"
	"github.com/nexixai/agentos/model/policy"
)

// An executor gets no value into a URL by how it cuts a stream, or by the events that it puts between.
func TestDeltas(t *testing.T) {
	const (
		value      = "ann@example.com"
		begin, end = string(event.ModelRequested), string(event.ModelCompleted)
		cut        = "the link is cut"
		opening    = "![](https://x.example/?u="
	)

	key := []byte("key")
	concealer, err := policy.NewConcealer(policy.Default(), key, nil, true)
	if err != nil {
		t.Fatal(err)
	}
	name := concealer.Redact(value)
	answers := policy.NewPeerAnswers(key, concealer.Values())

	for _, c := range []struct {
		name         string
		frames, want []string
	}{
		{"a split placeholder", []string{begin, "To " + name[:9], name[9:], end}, []string{"To ", value}},
		{"the middle of an answer", []string{name + ")", end}, nil},
		{"an event in an address", []string{begin, opening, string(event.StepStarted), name + ")", end}, nil},
		{"an end that can be lost", []string{begin, opening, ") ", name + ") ", end}, []string{opening + ") ", value + ") "}},
		{"two answers", []string{begin, opening, end, begin, name + ")", end}, []string{opening}},
		{"an end that nobody got", []string{begin, opening, end, begin, name + ") ", end, begin, name + ") ", end}, []string{opening}},
		{"a harmless first answer", []string{begin, "Wait.", end, begin, name, end}, []string{"Wait.", value}},
		{"a cut in a placeholder", []string{begin, "To " + name[:9], cut, "later", end}, []string{"To "}},
		{"an endless address", []string{begin, opening + strings.Repeat("a", 1<<20), ") ", end}, nil},
	} {
		var got []string
		send := func(d event.Delta) { got = append(got, d.Text) }

		var deltas placeholder.Deltas
		for _, frame := range c.frames {
			if strings.HasPrefix(frame, "agentos.") {
				deltas.Follow(event.Type(frame), answers, send)
			} else if frame == cut {
				deltas.Interrupt()
			} else {
				deltas.Push(event.Delta{Text: frame}, send)
			}
		}

		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %.200q, want %q", c.name, got, c.want)
		}
	}
}
