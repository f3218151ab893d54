package retention

import (
	"testing"
	"time"
)

// The manual promises these limits. They take more runs than a test can store.
func TestKeptRuns_RestIsLimited(t *testing.T) {
	for cost, want := range map[recheckCost]time.Duration{
		{kept: 10_000, examined: 10_000, took: time.Minute}: time.Hour,
		{kept: 10_000, examined: 1_000_000}:                 time.Hour,
		{kept: 360_000, examined: 360_000}:                  2 * time.Hour,
		{kept: 10_000_000, examined: 10_000_000}:            6 * time.Hour,
	} {
		kept := keptRuns{count: 2 * cost.kept, rechecked: cost}
		if got := kept.again().Sub(kept.since); got != want {
			t.Errorf("%+v: got a rest of %v, want %v", cost, got, want)
		}
	}
}
