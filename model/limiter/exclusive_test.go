package limiter_test

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/model/ratelimit"
)

// collision is the result of a call that a full context has ended.
var collision = limiter.Result{
	Outcome: limiter.Refused, Concurrent: true, Limit: ratelimit.Limit{Unit: ratelimit.Capacity, Shared: true},
}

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

// newCluster returns limiters whose notices reach each other after a millisecond. One more member has
// lost its machine, so that each notice to it times out.
func newCluster(t *testing.T, nodes int) []*limiter.Set {
	const lost = "lost"
	sets := make([]*limiter.Set, nodes)

	members := []string{lost}
	for i := range sets {
		members = append(members, strconv.Itoa(i))
	}

	for i := range sets {
		outbox := limiter.NewOutbox(func() []string { return members }, func(_ context.Context, member string, n limiter.Notice) {
			if member == lost {
				time.Sleep(time.Second)
			} else if other, _ := strconv.Atoi(member); other != i {
				time.Sleep(time.Millisecond)
				sets[other].Receive(n)
			}
		})
		sets[i] = limiter.New(limiter.Options{Notify: outbox.Notify})
		go outbox.Run(t.Context())
	}
	return sets
}

// TestTurns checks that long calls finish at a server where a probe would end them.
func TestTurns(t *testing.T) {
	const calls, length = 8, 90 * time.Second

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

// collide makes a call of each set fail at the same moment, as a full context does.
func collide(sets ...*limiter.Set) {
	var all sync.WaitGroup
	for _, set := range sets {
		all.Go(func() {
			ticket := set.Enqueue(limiter.Caller{}, key)
			<-ticket.Ready()
			ticket.Done(collision)
		})
	}
	all.Wait()
}

// TestTurns_backlog checks that a node with a long queue lets in one that has not collided with it.
func TestTurns_backlog(t *testing.T) {
	const length, rounds = 30 * time.Second, 20
	var turns time.Duration

	for range rounds {
		synctest.Test(t, func(t *testing.T) {
			sets := newCluster(t, 2)
			sets[1].Try(key).Done(limiter.Result{Outcome: limiter.Served})
			collide(sets[0])

			call := func(set *limiter.Set) {
				ticket := set.Enqueue(limiter.Caller{}, key)
				<-ticket.Ready()
				time.Sleep(length)
				ticket.Done(limiter.Result{Outcome: limiter.Served})
			}
			var all sync.WaitGroup
			for range 15 {
				all.Go(func() { call(sets[0]) })
			}

			time.Sleep(length / 2)
			began := time.Now()
			call(sets[1])
			turns += time.Since(began)/length - 1

			all.Wait()
			time.Sleep(time.Minute)
		})
	}

	if got := int(turns) / rounds; got > 4 {
		t.Errorf("got a mean wait of %d calls of the other node, want about 1", got)
	}
}

// TestTurns_afterBackoff checks that nodes don't begin together once many refusals, such as those that
// direct calls cause, have given them the same long backoff.
func TestTurns_afterBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sets := []*limiter.Set{limiter.New(limiter.Options{}), limiter.New(limiter.Options{})}
		for range 12 {
			tickets := []*limiter.Ticket{sets[0].Enqueue(limiter.Caller{}, key), sets[1].Enqueue(limiter.Caller{}, key)}
			<-tickets[0].Ready()
			<-tickets[1].Ready()
			tickets[0].Done(collision)
			tickets[1].Done(collision)
		}

		began := make(chan time.Time)
		for _, set := range sets {
			go func() {
				collide(set)
				began <- time.Now()
			}()
		}
		if first, second := <-began, <-began; first.Equal(second) {
			t.Error("got two calls at the same moment, want one of them first")
		}
	})
}
