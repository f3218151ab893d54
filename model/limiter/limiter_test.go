package limiter_test

import (
	"math"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/model/limiter"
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

// TestRecovery checks that a brief refusal doesn't hold back a later burst.
func TestRecovery(t *testing.T) {
	for _, pause := range []time.Duration{0, 2 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			set := limiter.New(limiter.Options{})
			for range 8 {
				ticket := set.Enqueue(limiter.Caller{}, key)
				<-ticket.Ready()
				ticket.Done(limiter.Result{Outcome: limiter.Refused, RetryAfter: pause})
			}
			time.Sleep(7 * pause)
			set.Try(key)
			began := time.Now()
			for range 30 {
				<-set.Enqueue(limiter.Caller{}, key).Ready()
			}
			if got := time.Since(began); got > 5*time.Second {
				t.Errorf("Retry-After %v: got 30 calls in %v, want at most 5s", pause, got)
			}
		})
	}
}

// TestRecall checks that shed calls aren't recalled while several models fill the queue.
func TestRecall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := limiter.New(limiter.Options{Workers: func() int { return 20 }})
		running := set.Try(key)
		for _, k := range []limiter.Key{key, {Server: "b"}, {Server: "c"}} {
			set.Try(k).Done(limiter.Result{Outcome: limiter.Refused, RetryAfter: time.Minute})
			for range 10 {
				set.Enqueue(limiter.Caller{}, k)
			}
		}
		if got := running.Done(limiter.Result{Outcome: limiter.Served}); got.Recall {
			t.Errorf("got %+v, want no recall", got)
		}
	})
}

// TestNoticesDontCompound checks that the end of one batch raises another node's rate once.
func TestNoticesDontCompound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := limiter.New(limiter.Options{})
		set.Try(key).Done(limiter.Result{Outcome: limiter.Refused, RetryAfter: time.Minute, Header: http.Header{
			"X-Ratelimit-Limit-Requests": {"60"}, "X-Ratelimit-Remaining-Requests": {"0"},
		}})
		set.Enqueue(limiter.Caller{}, key)
		before := set.List()[0].Rate
		for range 20 {
			set.Receive(limiter.Notice{Key: key, Kind: "vacated"})
		}
		if got := set.List()[0].Rate / before; got <= 1 || got > 1.5 {
			t.Errorf("got %.1f times the rate, want between 1 and 1.5", got)
		}
	})
}
