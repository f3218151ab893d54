package run_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/tenancy"
)

// Runs that were kept past their period must go within an hour of becoming free, whether the search
// remembers each of them or has to walk the index again. They must not delay a run that expires later.
func TestRetention_Kept(t *testing.T) {
	for _, count := range []int{3, 1100} {
		t.Run(fmt.Sprint(count), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := mustWorld(t, tenancy.Quotas{})
				var keyed []string
				for i := range count {
					req := text("kept for a day")
					req.IdempotencyKey = fmt.Sprint("key-", i)
					keyed = append(keyed, w.mustEnded(t, req))
				}
				plain := w.mustEnded(t, text("plain"))

				countLeft := func() (n int) {
					for _, runID := range keyed {
						if w.there(t, runID) {
							n++
						}
					}
					return n
				}

				elapse(13 * time.Hour)
				w.store.Start()
				w.mustKeep(t, 10*time.Hour)
				elapse(11*time.Hour - time.Second)
				if got := countLeft(); got != count || w.there(t, plain) {
					t.Fatalf("got %d kept runs and the other one %t, want %d and false", got, w.there(t, plain), count)
				}

				elapse(time.Hour)
				if got := countLeft(); got != 0 {
					t.Errorf("got %d runs an hour after their keys have expired, want 0", got)
				}
			})
		})
	}
}
