package limiter_test

import (
	"math"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/limiter"
)

// TestQueue checks the order of admission, and which call a full queue sheds.
func TestQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := limiter.New(limiter.Options{Workers: func() int { return 10 }})
		set.Try(key).Done(limiter.Result{Outcome: limiter.Refused, RetryAfter: time.Minute})
		set.Enqueue(limiter.Caller{}, key).Done(limiter.Result{}) // a canceled call leaves no trace
		admitted := make(chan string, 10)
		var all sync.WaitGroup
		for _, name := range []string{"a1 first", "a1 second", "a1 third", "a1 fourth", "b1 other", "a0 urgent"} {
			time.Sleep(time.Second)
			ticket := set.Enqueue(limiter.Caller{TenantID: name[:1], Priority: int(name[1]), Since: time.Now()}, key)
			all.Go(func() {
				if <-ticket.Ready(); ticket.Admits(key) {
					admitted <- name[3:]
				}
				ticket.Done(limiter.Result{Outcome: limiter.Served})
			})
		}
		if fallback := (limiter.Key{Server: "other"}); !set.Try(key, fallback).Admits(fallback) {
			t.Error("got no admission, want one for the fallback")
		}
		all.Wait()
		var got []string
		for len(admitted) > 0 {
			got = append(got, <-admitted)
		}
		if want := []string{"urgent", "other", "first", "second", "third"}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		if time.Sleep(2 * time.Minute); len(set.List()) > 0 {
			t.Errorf("got %v, want no limit after two quiet minutes", set.List())
		}
	})
}

// FuzzHeaders checks that no header stops all calls, or makes the rate meaningless.
func FuzzHeaders(f *testing.F) {
	f.Add("-1", "-1", "0")
	f.Add("1", "0", "9999-01-01T00:00:00Z")
	f.Add("18446744073709551615", "0", "1ns")
	f.Fuzz(func(t *testing.T, limit, remaining, reset string) {
		set := limiter.New(limiter.Options{})
		set.Try(key).Done(limiter.Result{Outcome: limiter.Refused, Header: http.Header{
			"X-Ratelimit-Limit-Requests": {limit}, "X-Ratelimit-Remaining-Requests": {remaining}, "X-Ratelimit-Reset-Requests": {reset},
		}})
		for _, s := range set.List() {
			if !(s.Rate >= 0.05) || math.IsInf(s.Rate, 0) {
				t.Errorf("got the rate %v, want a finite one of at least 0.05", s.Rate)
			}
		}
	})
}
