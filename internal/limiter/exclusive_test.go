package limiter_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/limiter"
	"github.com/nexixai/agentos/internal/ratelimit"
)

// sharedContext is a server with room for one call. A second one ends both.
type sharedContext struct {
	mu      sync.Mutex
	running chan struct{} // closed to end the call in progress; nil if there is none
}

// call reports whether a call of this length was served.
func (s *sharedContext) call(length time.Duration) bool {
	s.mu.Lock()
	if s.running != nil {
		close(s.running)
		s.running = nil
		s.mu.Unlock()
		time.Sleep(time.Second)
		return false
	}
	ended := make(chan struct{})
	s.running = ended
	s.mu.Unlock()

	select {
	case <-ended:
		time.Sleep(time.Second)
		return false
	case <-time.After(length):
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running != ended {
		return false
	}
	s.running = nil
	return true
}

// newCluster returns limiters whose notices reach each other after a millisecond.
func newCluster(t *testing.T, nodes int) []*limiter.Set {
	sets := make([]*limiter.Set, nodes)
	for i := range sets {
		notices := make(chan limiter.Notice, 100)
		sets[i] = limiter.New(limiter.Options{Notify: func(n limiter.Notice) { notices <- n }})
		go func() {
			for {
				select {
				case n := <-notices:
					time.Sleep(time.Millisecond)
					for other := range sets {
						if other != i {
							sets[other].Receive(n)
						}
					}
				case <-t.Context().Done():
					return
				}
			}
		}()
	}
	return sets
}

// TestTurns checks that long calls finish at a server where a probe would end them.
func TestTurns(t *testing.T) {
	const calls, length = 8, 90 * time.Second
	collision := limiter.Result{Outcome: limiter.Refused, Concurrent: true, Limit: ratelimit.Limit{Unit: ratelimit.Capacity, Shared: true}}

	for _, nodes := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			sets, server := newCluster(t, nodes), new(sharedContext)
			deadline := time.Now().Add((calls + 2) * length)

			var all sync.WaitGroup
			for n := range calls {
				all.Go(func() {
					for served := false; !served; {
						ticket := sets[n%nodes].Enqueue(limiter.Caller{}, key)
						<-ticket.Ready()
						if time.Now().After(deadline) {
							ticket.Done(limiter.Result{})
							t.Errorf("%d nodes: got no answer to call %d, want one in about %d times its length", nodes, n, calls)
							return
						}

						result := collision
						if served = server.call(length); served {
							result = limiter.Result{Outcome: limiter.Served}
						}
						ticket.Done(result)
					}
				})
			}
			all.Wait()
			time.Sleep(time.Minute) // for the last notices
		})
	}
}

// TestTurns_lostNode checks that a node which stops during its turn doesn't keep it.
func TestTurns_lostNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := limiter.New(limiter.Options{})
		set.Try(key).Done(limiter.Result{Outcome: limiter.Served})
		set.Receive(limiter.Notice{Key: key, Kind: "occupied"})

		began := time.Now()
		ticket := set.Enqueue(limiter.Caller{}, key)
		<-ticket.Ready()
		ticket.Done(limiter.Result{})
		if waited := time.Since(began); waited < 15*time.Second || waited > 16*time.Second {
			t.Errorf("got a wait of %v, want 15 to 16 s", waited)
		}
	})
}
