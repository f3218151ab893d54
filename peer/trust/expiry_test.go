package trust_test

import (
	"testing"
	"time"

	"github.com/nexixai/agentos/peer/trust"
)

func TestExpiry(t *testing.T) {
	second := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	now := second.Add(999 * time.Millisecond)
	for lifetime, want := range map[time.Duration]time.Duration{
		time.Millisecond: 2 * time.Second, time.Second: 2 * time.Second, time.Hour: time.Hour, -time.Hour: -time.Hour,
	} {
		if got := trust.Expiry(now, lifetime).Sub(second); got != want {
			t.Errorf("a lifetime of %v ends %v after the current second, want %v", lifetime, got, want)
		}
	}
}
