package duration_test

import (
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/duration"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"0": 0, "0d": 0, "90s": 90 * time.Second, "30d": 720 * time.Hour,
		"1.5d": 36 * time.Hour, "1d12h": 36 * time.Hour, "-1d1h": -25 * time.Hour,
	} {
		if got, err := duration.Parse(text); got != want || err != nil {
			t.Errorf("%s: got %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "d", ".d", "30", "1d2", "1d-2h", "1d1d", "1.2.3d", "3days", "1,5d", "106752d"} {
		if got, err := duration.Parse(text); err == nil {
			t.Errorf("%q is accepted as %v", text, got)
		}
	}
}
