package main

import (
	"fmt"
	"slices"
	"testing"
)

// A stream with a gap is cheaper than a right one, so it must not be counted.
func TestStreamText(t *testing.T) {
	const frame = "data: {\"type\":\"agentos.%s\",\"payload\":{\"text\":%q}}\n\n"
	for _, lost := range []int{-1, 0, 50} {
		var stream []byte
		for i := range streamTokens {
			if i != lost {
				stream = fmt.Appendf(stream, frame, "model.delta", streamToken(i))
			}
		}
		stream = fmt.Appendf(stream, frame, "run.completed", streamAnswer())

		var text streamText
		for data := range slices.Chunk(stream, 7) {
			text.feed(data)
		}

		whole, err := text.check(false)
		if want := lost < 0; whole != want || (err == nil) != want {
			t.Errorf("without token %d: got whole %t and the error %v, want whole %t", lost, whole, err, want)
		}
	}
}
