package refusal_test

import (
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/refusal"
)

// A peer must neither flood the audit log nor use up the allowance of another.
func TestLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l refusal.Limiter
		for _, peering := range []string{"a", "b"} {
			got := 0
			for i := range 500 {
				if _, ok := l.Allow(peering, strconv.Itoa(i/2), fault.Conflict); ok {
					got++
				}
			}
			if got != 200 {
				t.Errorf("%s: got %d records, want 200", peering, got)
			}
		}
		time.Sleep(time.Second)
		if omitted, ok := l.Allow("a", "next", fault.Conflict); !ok || omitted != 100 {
			t.Errorf("a second later: got %d, %v, want 100, true", omitted, ok)
		}
	})
}

// Validation errors quote the request, which must stay out of the audit log.
func TestReason(t *testing.T) {
	got := refusal.Reason(fault.Invalid("forward.run_request.input.secret", "secret is no number."))
	if strings.Contains(got, "secret") || !strings.Contains(got, "run_request.input") {
		t.Errorf("got %q, want the field without the input", got)
	}
}
