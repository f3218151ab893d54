package models

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Readers share the probes, a hung backend delays only the first reader, and it never counts as healthy.
func TestRecentProbes_HungBackend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 3 * time.Second
		var probes atomic.Int64
		hang := func(context.Context) map[string]error {
			probes.Add(1)
			time.Sleep(timeout)
			return map[string]error{"hung": context.DeadlineExceeded}
		}

		var recent recentProbes
		for _, step := range []struct {
			after, waits time.Duration
			probes       int64
		}{{0, timeout, 1}, {time.Second, 0, 1}, {10 * time.Second, 0, 2}, {time.Second, 0, 2}, {time.Hour, timeout, 3}} {
			time.Sleep(step.after)
			began := time.Now()
			results := recent.get(t.Context(), hang)
			synctest.Wait()

			if results["hung"] == nil || time.Since(began) != step.waits || probes.Load() != step.probes {
				t.Errorf("got %v after %v and %d probes, want a failure and %+v", results, time.Since(began), probes.Load(), step)
			}
		}
	})
}
