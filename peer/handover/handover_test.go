package handover_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/peer/handover"
)

// A thousand waiting runs must cause one search, which doesn't wait for a dead member.
func TestFinder(t *testing.T) {
	for name, c := range map[string]struct {
		reaches bool
		want    string
	}{
		"this node is cut off":           {false, "ses_c"},
		"this node reaches the peer too": {true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var asked atomic.Int64
				finder := handover.New(handover.Options{
					Others:  func() []string { return []string{"dead", "cut off", "connected"} },
					Reaches: func(context.Context, string) bool { return c.reaches },
					Ask: func(ctx context.Context, member, _ string) string {
						asked.Add(1)
						switch member {
						case "dead":
							<-ctx.Done()
						case "connected":
							time.Sleep(time.Second)
							return "ses_c"
						}
						return ""
					},
				})

				var runs sync.WaitGroup
				for range 1000 {
					runs.Go(func() {
						if got := finder.Find(t.Context(), "prg_1"); got != c.want {
							t.Errorf("got the session %q, want %q", got, c.want)
						}
					})
				}
				runs.Wait()

				if got := asked.Load(); got != 3 {
					t.Errorf("got %d requests, want one for each of the 3 members", got)
				}
			})
		})
	}
}
