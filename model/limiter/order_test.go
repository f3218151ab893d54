package limiter_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/model/limiter"
)

// Parties take turns within their tenant's turns, and a full queue sheds a call of the largest batch.
func TestQueue_Parties(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := limiter.New(limiter.Options{Workers: func() int { return 14 }})
		set.Try(key).Done(limiter.Result{Outcome: limiter.Refused, RetryAfter: time.Minute})

		calls := strings.Fields("Aa1 Aa2 Aa3 Aa4 Ba1 Ba2 Ab1 Ac1") // tenant, party and number
		admitted := make(chan string, len(calls))
		var all sync.WaitGroup
		for _, name := range calls {
			time.Sleep(time.Second)
			ticket := set.Enqueue(limiter.Caller{TenantID: name[:1], Party: name[1:2], Since: time.Now()}, key)
			all.Go(func() {
				<-ticket.Ready()
				if ticket.Admits(key) {
					admitted <- name
				}
				ticket.Done(limiter.Result{Outcome: limiter.Served})
			})
		}
		all.Wait()

		var got []string
		for len(admitted) > 0 {
			got = append(got, <-admitted)
		}
		if want := strings.Fields("Aa1 Ba1 Ab1 Ba2 Ac1 Aa2 Aa3"); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}
