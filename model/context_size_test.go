package model_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/model"
)

// A result that a run has capped at 256 KiB was longer, so its note states no exact size.
func TestMessage_ElidedSize(t *testing.T) {
	for size, want := range map[int]string{5000: "has 5000 bytes", 256 << 10: "has at least 262144 bytes"} {
		m := model.Message{Role: "tool", Content: strings.Repeat("x", size)}
		if got := m.Elided().Content; !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
